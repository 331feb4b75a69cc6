"""The standard Prometheus ``process_*`` metrics, read from ``/proc``.

Components in the same process report the same values. Without ``/proc``, none are reported.
"""

import os
from collections.abc import Iterator
from pathlib import Path

from kube_actors.host import descriptors_max

MEANINGS = {
    "process_cpu_seconds_total": "Total user and system CPU time spent in seconds.",
    "process_max_fds": "Maximum number of open file descriptors.",
    "process_open_fds": "Number of open file descriptors.",
    "process_resident_memory_bytes": "Resident memory size in bytes.",
    "process_start_time_seconds": "Start time of the process since unix epoch in seconds.",
    "process_virtual_memory_bytes": "Virtual memory size in bytes.",
}
# Field indexes in /proc/self/stat after the program name, see proc_pid_stat(5).
_USER, _SYSTEM, _STARTED, _VIRTUAL, _RESIDENT = 11, 12, 19, 20, 21


def process_numbers() -> Iterator[tuple[str, float]]:
    """Yield the name and value of each process metric."""
    if (most := descriptors_max()) is None or not hasattr(os, "sysconf"):
        return
    try:
        stat = Path("/proc/self/stat").read_text(encoding="ascii", errors="replace")
        open_fds = len(os.listdir("/proc/self/fd"))
        booted = Path("/proc/stat").read_text(encoding="ascii").partition("\nbtime ")[2].split()[0]
    except (OSError, IndexError):
        return
    told = stat.rpartition(")")[2].split()
    ticks = os.sysconf("SC_CLK_TCK")
    yield "process_cpu_seconds_total", (int(told[_USER]) + int(told[_SYSTEM])) / ticks
    yield "process_max_fds", most
    yield "process_open_fds", open_fds
    yield "process_resident_memory_bytes", int(told[_RESIDENT]) * os.sysconf("SC_PAGE_SIZE")
    yield "process_start_time_seconds", int(booted) + int(told[_STARTED]) / ticks
    yield "process_virtual_memory_bytes", int(told[_VIRTUAL])
