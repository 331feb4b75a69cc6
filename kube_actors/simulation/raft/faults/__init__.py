"""Faults of a Raft group. It has the verbs, sequences of them, and the injector."""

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
from kube_actors.simulation.raft.faults.verbs import (
    CLOCK,
    LEADERSHIP,
    MEMBERSHIP,
    NETWORK,
    OPERATIONS,
    PROCESS,
    RESIDUAL,
    RULES,
    STORAGE,
    draw_fault,
    draw_schedule,
    targets_of,
)

__all__ = [
    "CLOCK",
    "Injector",
    "LEADERSHIP",
    "MEMBERSHIP",
    "NETWORK",
    "OPERATIONS",
    "PROCESS",
    "RESIDUAL",
    "RULES",
    "STORAGE",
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
    "restarted",
    "silenced",
    "targets_of",
    "unknown_change",
]
