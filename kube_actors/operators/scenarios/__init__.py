"""Scenarios generated from one example object and its CRD, and the search over them.

The scenarios are prefixes of the user's steps, deletions, a valid change of each field (by the
schema and its CEL rules), and unsatisfiable values that are rolled back. Each must reach the same
state as creating its final objects directly, and is then run with faults like any other scenario.
A few more delete or edit an object of the operator, which must repair it.
The runs least like those already made come first, so a short time budget is spent on what is new.
"""

from kube_actors.operators.scenarios.campaign import TIME_S, list_scenarios, search_scenarios
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.scenarios.values import required_of

__all__ = ["TIME_S", "Scenario", "list_scenarios", "required_of", "search_scenarios"]
