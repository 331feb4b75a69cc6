"""Skipped time: processes run on the machine's clock while any works, and jump while all wait.

``skipped_time`` starts a tracer, which follows this process and its descendants with ptrace. It
adds an offset to the clocks in their vDSO, reads from /proc until when each thread waits, and ends
the waits and fires the timers that a jump has made due. What it does not understand holds the
clock. It needs Linux on x86-64, and no root.
"""

from kube_actors.host.time_skipping.session import (
    Status,
    adjust_clock,
    coarse_jumps,
    delayed_by_fault,
    file_server_obstacle,
    is_skipping,
    links_changed,
    real_time_only,
    skipped_time,
    skipping_obstacle,
    skipping_status,
    start_file_server,
)
from kube_actors.host.time_skipping.vdso import ShiftedClocks, can_shift_now, shifting_obstacle

__all__ = [
    "ShiftedClocks",
    "Status",
    "adjust_clock",
    "can_shift_now",
    "coarse_jumps",
    "delayed_by_fault",
    "file_server_obstacle",
    "is_skipping",
    "links_changed",
    "real_time_only",
    "shifting_obstacle",
    "skipped_time",
    "skipping_obstacle",
    "skipping_status",
    "start_file_server",
]
