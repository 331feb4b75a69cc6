"""Faults of a Raft group. It has the generator, fault sequences, and the injector."""

from kube_actors.selftest.raft.faults import sequences
from kube_actors.selftest.raft.faults.generator import (
    CLOCK,
    ISOLATE_LEADER,
    LEADERSHIP,
    MEMBERSHIP,
    NETWORK,
    PATTERNS,
    PROCESS,
    STORAGE,
    draw_fault,
    draw_schedule,
    requests,
)
from kube_actors.selftest.raft.faults.injection import RaftInjector
from kube_actors.selftest.raft.faults.targets import LEADER, check_fault, stores

__all__ = [
    "CLOCK",
    "ISOLATE_LEADER",
    "RaftInjector",
    "LEADER",
    "LEADERSHIP",
    "MEMBERSHIP",
    "NETWORK",
    "PATTERNS",
    "PROCESS",
    "STORAGE",
    "check_fault",
    "draw_fault",
    "draw_schedule",
    "requests",
    "sequences",
    "stores",
]
