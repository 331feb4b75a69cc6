"""Simulation of a store on virtual time, with real members, clients, watches and leases.

A ``StoreWorld`` runs one ``Weather`` and one fault schedule; a ``StoreScenario`` generates both.
Importing this package registers the built-in scenarios. Without Kubernetes it is much faster than
the cluster simulation. Violations of the ``PROMISES`` are recorded, never raised.
"""

from kube_actors.simulation.store.promises import PROMISES
from kube_actors.simulation.store.scenarios import StoreScenario
from kube_actors.simulation.store.weather import Weather
from kube_actors.simulation.store.world import StoreWorld

__all__ = ["PROMISES", "StoreScenario", "StoreWorld", "Weather"]
