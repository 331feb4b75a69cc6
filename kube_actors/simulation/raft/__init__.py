"""Simulation of a Raft group on an event heap, without an event loop.

``RaftWorld`` drives a ``SimulatedGroup`` from a seed and a ``Weather``; a ``RaftScenario``
generates that and the faults. Importing this package registers the built-in scenarios. Subclass
``SimulatedMember`` to simulate a faulty caller of ``Raft``.
"""

from kube_actors.simulation.raft.group import SimulatedGroup
from kube_actors.simulation.raft.member import SimulatedMember
from kube_actors.simulation.raft.scenarios import RaftScenario
from kube_actors.simulation.raft.weather import Weather
from kube_actors.simulation.raft.world import Outcome, RaftWorld

__all__ = [
    "Outcome",
    "RaftScenario",
    "RaftWorld",
    "SimulatedGroup",
    "SimulatedMember",
    "Weather",
]
