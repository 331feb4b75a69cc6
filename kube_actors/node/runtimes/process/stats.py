"""Container CPU and memory usage, summed over each process tree from /proc."""

import os
from collections.abc import Mapping
from typing import NamedTuple

from kube_actors.node.runtimes.protocol import ContainerStats


class _Process(NamedTuple):
    parent: int
    session: int
    ticks: int
    pages: int
    threads: int


def tree_stats(leaders: Mapping[str, int]) -> dict[str, ContainerStats]:
    """Sum CPU time and resident memory for each process tree; ``leaders`` maps names to root PIDs.

    A process counts for its session leader, or else for its nearest ancestor in ``leaders``. Its
    CPU time includes that of its exited children. /proc is scanned once for all trees.
    """
    processes = _processes()
    names = {pid: name for name, pid in leaders.items() if pid in processes}
    sums = {name: [0, 0, 0] for name in names.values()}
    for pid, process in processes.items():
        above = process.session if process.session in names else pid
        while above not in names and above in processes:
            above = processes[above].parent
        if above in names:
            total = sums[names[above]]
            total[0] += process.ticks
            total[1] += process.pages
            total[2] += process.threads
    tick_s, page_bytes = 1 / os.sysconf("SC_CLK_TCK"), os.sysconf("SC_PAGE_SIZE")
    return {
        name: ContainerStats(ticks * tick_s, pages * page_bytes, threads)
        for name, (ticks, pages, threads) in sums.items()
    }


def _processes() -> dict[int, _Process]:
    found, has_session = {}, os.getsid(0) != 0
    for entry in os.listdir("/proc"):
        if entry.isdigit():
            try:
                if has_session and not os.getsid(int(entry)):
                    continue  # The kernel's threads, which are most entries, have no session.
                with open(f"/proc/{entry}/stat", "rb", buffering=0) as file:
                    text = file.read(4096)
            except OSError:
                continue  # it has just ended
            # See proc(5): the name, in parentheses, may hold anything.
            fields = text.rpartition(b")")[2].split(None, 22)
            ticks = sum(map(int, fields[11:15]))
            found[int(entry)] = _Process(
                int(fields[1]), int(fields[3]), ticks, int(fields[21]), int(fields[17])
            )
    return found
