"""Container CPU and memory usage, summed over each process tree from /proc."""

import os
from collections.abc import Mapping
from contextlib import suppress

from kube_actors.node.runtimes.protocol import ContainerStats


def tree_stats(leaders: Mapping[str, int]) -> dict[str, ContainerStats]:
    """Sum CPU time and resident memory for each process tree; ``leaders`` maps names to root PIDs.

    A tree is its leader's session, with all descendants. A process's CPU time includes that of its
    exited children. This runs on the event loop, so it reads no file of any other process.
    """
    sessions = {pid: {pid} for pid in leaders.values()}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):
            if (session := os.getsid(pid)) in sessions:
                sessions[session].add(pid)
    sums = {name: _sum_with_descendants(sessions[pid]) for name, pid in leaders.items()}
    return {name: stats for name, stats in sums.items() if stats.tasks}


def _sum_with_descendants(pids: set[int]) -> ContainerStats:
    ticks = pages = threads = 0
    unread = list(pids)
    for pid in unread:
        # See proc(5): the name, in parentheses, may hold anything.
        if not (fields := _read(f"/proc/{pid}/stat").rpartition(b")")[2].split(None, 22)):
            continue
        ticks += sum(map(int, fields[11:15]))
        pages += int(fields[21])
        threads += int(fields[17])
        with suppress(OSError):
            for thread in [str(pid)] if fields[17] == b"1" else os.listdir(f"/proc/{pid}/task"):
                children = set(map(int, _read(f"/proc/{pid}/task/{thread}/children").split()))
                unread += children - pids
                pids |= children
    cpu_s = ticks / os.sysconf("SC_CLK_TCK")
    return ContainerStats(cpu_s, pages * os.sysconf("SC_PAGE_SIZE"), threads)


def _read(path: str) -> bytes:
    """Read a file of /proc; that of a process which has just ended is empty."""
    with suppress(OSError), open(path, "rb", buffering=0) as file:
        return file.read()
    return b""
