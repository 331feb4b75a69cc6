"""Container CPU and memory usage and waits for a processor, for each process tree, from /proc."""

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from kube_actors.node.runtimes.protocol import ContainerStats


def tree_stats(leaders: Mapping[str, int]) -> dict[str, ContainerStats]:
    """Sum CPU time and resident memory for each process tree; ``leaders`` maps names to root PIDs.

    A tree is its leader's session, with all descendants. A process's CPU time includes that of its
    exited children. This runs on the event loop, so it reads no file of any other process.
    """
    sessions = _sessions(leaders.values())
    sums = {name: _sum(sessions[pid]) for name, pid in leaders.items()}
    return {name: stats for name, stats in sums.items() if stats.tasks}


def cpu_waits(leaders: Iterable[int]) -> dict[int, float]:
    """Return the seconds for which each thread of these trees has waited for a processor, by ID.

    A thread is left out if the kernel keeps no scheduler statistics.
    """
    waits = {}
    for session in _sessions(leaders).values():
        for pid, _, threads in _with_descendants(session):
            for thread in threads:
                if fields := _read(f"/proc/{pid}/task/{thread}/schedstat").split():
                    waits[int(thread)] = int(fields[1]) / 1e9
    return waits


def _sessions(leaders: Iterable[int]) -> dict[int, set[int]]:
    sessions = {pid: {pid} for pid in leaders}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc") if sessions else ())):
        with suppress(OSError):
            if (session := os.getsid(pid)) in sessions:
                sessions[session].add(pid)
    return sessions


def _sum(pids: set[int]) -> ContainerStats:
    ticks = pages = threads = 0
    for _, fields, _ in _with_descendants(pids):
        ticks += sum(map(int, fields[11:15]))
        pages += int(fields[21])
        threads += int(fields[17])
    cpu_s = ticks / os.sysconf("SC_CLK_TCK")
    return ContainerStats(cpu_s, pages * os.sysconf("SC_PAGE_SIZE"), threads)


def _with_descendants(pids: set[int]) -> Iterator[tuple[int, list[bytes], list[str]]]:
    """Yield the PID of each process, the fields of its ``stat`` after the name, and its threads."""
    unread = list(pids)
    for pid in unread:
        # See proc(5): the name, in parentheses, may hold anything.
        if not (fields := _read(f"/proc/{pid}/stat").rpartition(b")")[2].split(None, 22)):
            continue
        threads = []
        with suppress(OSError):
            threads = [str(pid)] if fields[17] == b"1" else os.listdir(f"/proc/{pid}/task")
        for thread in threads:
            children = set(map(int, _read(f"/proc/{pid}/task/{thread}/children").split()))
            unread += children - pids
            pids |= children
        yield pid, fields, threads


def _read(path: str) -> bytes:
    """Read a file of /proc; that of a process which has just ended is empty."""
    with suppress(OSError), open(path, "rb", buffering=0) as file:
        return file.read()
    return b""
