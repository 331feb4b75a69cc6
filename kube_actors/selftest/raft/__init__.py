"""Raft's campaigns in the protocol simulator: its clients, checkers, fault patterns and mutants.

``RaftSimulation`` drives a ``SimulatedGroup`` from a seed and a ``SwarmConfig``; a ``RaftScenario``
generates that and the faults. Importing this package registers the built-in scenarios. Subclass
``SimulatedMember`` to simulate a faulty caller of ``Raft``.
"""

from kube_actors.selftest.raft.group import SimulatedGroup
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.scenarios import RaftScenario
from kube_actors.selftest.raft.simulator import Outcome, RaftSimulation
from kube_actors.selftest.raft.swarm import SwarmConfig

__all__ = [
    "Outcome",
    "RaftScenario",
    "RaftSimulation",
    "SimulatedGroup",
    "SimulatedMember",
    "SwarmConfig",
]
