"""Skipped time: the clock runs normally while any process works, and jumps ahead while all wait.

``skipped_time`` starts a tracer, which follows this process (the root) and its descendants with
ptrace. The tracer adds an offset to the clocks in their vDSO, and the result is called the shared
clock. The tracer reads each thread's deadline from /proc, and ends the waits and fires the timers
that a jump has made due. Any wait that the tracer does not understand holds the clock, that is,
prevents jumps. The package needs Linux on x86-64, but no root privileges.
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
    tracer_process,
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
    "tracer_process",
]
