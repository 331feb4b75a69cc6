"""Emulates the system calls that read the clock, so that their results include skipped time."""

import ctypes
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.processes import SECOND, Process, packed
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.vdso import WALL_CLOCKS

READS: Final = (Syscall.CLOCK_GETTIME, Syscall.GETTIMEOFDAY, Syscall.TIME)


def read_clock(process: Process, registers: ptrace.Registers) -> None:
    """Emulate ``clock_gettime``, ``gettimeofday`` or ``time`` with the process's shifted clock.

    This serves programs that bypass the vDSO. Raises OSError.
    """
    call, (first, second, *_) = registers.words[ptrace.ORIG_RAX], registers.arguments
    clock = ctypes.c_int(first).value if call == Syscall.CLOCK_GETTIME else 0
    now_ns = process.reading(clock, is_wall=clock in WALL_CLOCKS)
    if call == Syscall.CLOCK_GETTIME:
        process.clocks.write(second, packed(now_ns))
    elif first:
        process.clocks.write(first, packed(now_ns, 1000)[: 8 if call == Syscall.TIME else 16])
    if call == Syscall.GETTIMEOFDAY and second:
        process.clocks.write(second, bytes(8))
    registers.finish(now_ns // SECOND if call == Syscall.TIME else 0)
