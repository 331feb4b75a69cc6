"""Measures the CPU time of a ``kube-actors`` command with all its processes."""

import os
from contextlib import suppress
from pathlib import Path

# Orphans then stay in the command's tree.
AS_SUBREAPER = """
import ctypes, runpy
ctypes.CDLL(None).prctl(36, 1)
runpy.run_module("kube_actors", run_name="__main__")
"""


def tree_cpu_s(root: int) -> float:
    """Add up the CPU time of a process, of its descendants, and of those that they have reaped."""
    parents, ticks = {}, {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            fields = path.read_text().rpartition(")")[2].split()
            parents[int(path.parent.name)] = int(fields[1])
            ticks[int(path.parent.name)] = sum(map(int, fields[11:15]))
    tree = {root}
    while more := {pid for pid, parent in parents.items() if parent in tree} - tree:
        tree |= more
    return sum(ticks.get(pid, 0) for pid in tree) / os.sysconf("SC_CLK_TCK")
