"""Checkers of a cluster's invariants, during the run and after the faults have stopped.

Most read only the store's history. They report violations and never raise them.
"""

from kube_actors.selftest.cluster.checkers.collector import OwnersKeep
from kube_actors.selftest.cluster.checkers.convergence import unfinished
from kube_actors.selftest.cluster.checkers.kinds import DEFINITIONS
from kube_actors.selftest.cluster.checkers.leases import LeaseExclusive
from kube_actors.selftest.cluster.checkers.registry import history_checker
from kube_actors.selftest.cluster.checkers.rights import WithinRights
from kube_actors.selftest.cluster.checkers.watching import WatchChecker

__all__ = [
    "DEFINITIONS",
    "LeaseExclusive",
    "OwnersKeep",
    "WatchChecker",
    "WithinRights",
    "history_checker",
    "unfinished",
]
