"""Simulation of a store on virtual time, with real members, clients, watches and leases.

A ``StoreSimulation`` runs one ``SwarmConfig`` and one fault schedule; a ``StoreScenario`` generates
both. Importing this package registers the built-in scenarios. Without Kubernetes it is much faster
than the cluster simulation. Violations of the ``INVARIANTS`` are recorded, never raised.

Some seeds replay their disk operations on real files, with a random segment size.
"""

from kube_actors.selftest.store.invariants import INVARIANTS
from kube_actors.selftest.store.scenarios import StoreScenario
from kube_actors.selftest.store.simulator import StoreSimulation
from kube_actors.selftest.store.swarm import SwarmConfig

__all__ = ["INVARIANTS", "StoreScenario", "StoreSimulation", "SwarmConfig"]
