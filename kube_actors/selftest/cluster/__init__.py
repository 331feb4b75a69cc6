"""Simulation of a whole cluster on virtual time, from one seed.

A ``ClusterSimulation`` runs one ``SimulationPlan``; a ``ClusterScenario`` is a named plan, and
importing this package registers the built-in ones. A ``Part`` is an async function that a plan adds
to the run, such as a workload. Every component is real; only time, randomness, links, disks and
containers are simulated. Violations of the ``INVARIANTS`` are recorded, never raised.
"""

from kube_actors.selftest.cluster.history import Change
from kube_actors.selftest.cluster.invariants import INVARIANTS
from kube_actors.selftest.cluster.scenarios import ClusterScenario
from kube_actors.selftest.cluster.simulator import ClusterSimulation, Part, SimulationPlan

__all__ = ["Change", "ClusterScenario", "ClusterSimulation", "INVARIANTS", "Part", "SimulationPlan"]
