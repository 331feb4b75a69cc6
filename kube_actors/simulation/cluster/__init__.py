"""Simulation of a whole cluster on virtual time, from one seed.

A ``ClusterWorld`` runs one ``Plan``; a ``ClusterScenario`` is a named plan, and importing this
package registers the built-in ones. A ``Part`` is a test's own task in the run. Every component is
real; only time, randomness, links, disks and containers are simulated. Violations of the
``PROMISES`` are recorded, never raised.
"""

from kube_actors.simulation.cluster.history import Change
from kube_actors.simulation.cluster.promises import PROMISES
from kube_actors.simulation.cluster.scenarios import ClusterScenario
from kube_actors.simulation.cluster.world import ClusterWorld, Part, Plan

__all__ = ["Change", "ClusterScenario", "ClusterWorld", "PROMISES", "Part", "Plan"]
