"""The self-test that says whether this machine can skip time."""

import subprocess
import sys
from contextlib import closing
from functools import cache
from typing import Final

from kube_actors.host import real_time
from kube_actors.machine.skipping import procfs
from kube_actors.machine.skipping.tree import traced
from kube_actors.machine.skipping.vdso import ELAPSED_CLOCKS, ShiftedClocks, shifting_obstacle

_SUBJECT: Final = "import os, time; os.write(1, b'\\n'); os.read(0, 1); print(time.time())"
_OFFSET_S: Final = 1e6


@cache
def skipping_obstacle() -> str:
    """Trace a process, inspect it and shift its clock; return what failed, or "" if nothing did."""
    if obstacle := shifting_obstacle():
        return obstacle
    command, pipe = traced([sys.executable, "-I", "-S", "-c", _SUBJECT]), subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe) as tracer:
        if not (tracer.stdout and tracer.stdout.readline()):
            error = tracer.communicate()[1].decode(errors="replace").strip().rpartition("\n")[2]
            return f"this machine does not let a process trace its child ({error})"
        try:
            for pid in procfs.children(tracer.pid):
                procfs.call_of(pid, pid)
                with closing(ShiftedClocks(pid, ELAPSED_CLOCKS)) as clocks:
                    clocks.shift(_OFFSET_S)
        except OSError as denial:
            return f"this machine does not let a process inspect its child ({denial})"
        ahead_s = float(tracer.communicate()[0] or 0) - real_time()
    return "" if ahead_s > _OFFSET_S / 2 else "the clock of a test process did not move"
