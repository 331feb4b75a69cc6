"""Faults of a Raft group. It has the generator, fault sequences, and the injector."""

from kube_actors.simulation.raft.faults.generator import (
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
from kube_actors.simulation.raft.faults.injection import Injector
from kube_actors.simulation.raft.faults.leader_sequences import (
    crossing_changes,
    forgotten,
    handed_over,
    late_answers,
    reboots,
    silenced,
    unknown_change,
)
from kube_actors.simulation.raft.faults.sequences import (
    joint_cut,
    late_handover,
    late_word,
    lost_alone,
    overwritten,
    restarted,
)
from kube_actors.simulation.raft.faults.targets import LEADER, SUPPORTED, check_fault, stores

__all__ = [
    "CLOCK",
    "ISOLATE_LEADER",
    "Injector",
    "LEADER",
    "LEADERSHIP",
    "MEMBERSHIP",
    "NETWORK",
    "PATTERNS",
    "PROCESS",
    "STORAGE",
    "SUPPORTED",
    "check_fault",
    "crossing_changes",
    "draw_fault",
    "draw_schedule",
    "forgotten",
    "handed_over",
    "joint_cut",
    "late_answers",
    "late_handover",
    "late_word",
    "lost_alone",
    "overwritten",
    "reboots",
    "requests",
    "restarted",
    "silenced",
    "stores",
    "unknown_change",
]
