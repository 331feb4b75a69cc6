"""Faults of a Raft group. It has the generator, fault sequences, and the injector."""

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
from kube_actors.selftest.raft.faults.leader_sequences import (
    concurrent_changes,
    crash_loop,
    delayed_responses,
    forget_leader,
    isolate_slow_leader,
    transfer_and_isolate,
    unreplicated_change,
)
from kube_actors.selftest.raft.faults.sequences import (
    isolated_disk_loss,
    joint_partition,
    overwrite_unsynced,
    restart_voters,
    stale_timeout_now,
    timeout_now_in_lease,
)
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
    "concurrent_changes",
    "draw_fault",
    "draw_schedule",
    "forget_leader",
    "transfer_and_isolate",
    "joint_partition",
    "delayed_responses",
    "stale_timeout_now",
    "timeout_now_in_lease",
    "isolated_disk_loss",
    "overwrite_unsynced",
    "crash_loop",
    "requests",
    "restart_voters",
    "isolate_slow_leader",
    "stores",
    "unreplicated_change",
]
