"""System calls that read the kernel's clock, which must give the process's own time instead."""

import ctypes
import errno
import struct
from typing import Final

from kube_actors.host.skipping import ptrace, seccomp
from kube_actors.host.skipping.processes import SECOND, Process, packed
from kube_actors.host.skipping.vdso import WALL_CLOCKS

READS: Final = (seccomp.CLOCK_GETTIME, seccomp.GETTIMEOFDAY, seccomp.TIME)
_UTIME_NOW: Final = struct.pack("<q", (1 << 30) - 1)


def read_clock(process: Process, registers: ptrace.Registers) -> None:
    """Answer one of ``READS``, by which a program bypasses the vDSO. Raises OSError."""
    call, (first, second, *_) = registers.words[ptrace.ORIG_RAX], registers.arguments
    clock = ctypes.c_int(first).value if call == seccomp.CLOCK_GETTIME else 0
    now_ns = process.reading(clock, is_wall=clock in WALL_CLOCKS)
    if call == seccomp.CLOCK_GETTIME:
        process.clocks.write(second, packed(now_ns))
    elif first:
        process.clocks.write(first, packed(now_ns, 1000)[: 8 if call == seccomp.TIME else 16])
    if call == seccomp.GETTIMEOFDAY and second:
        process.clocks.write(second, bytes(8))
    registers.finish(now_ns // SECOND if call == seccomp.TIME else 0)


def touch(process: Process, registers: ptrace.Registers) -> bool:
    """Replace "now" in ``utimensat`` by the process's time, as a heartbeat file needs it.

    Only a file's owner may name a time. For anyone else this returns False, and the thread makes
    its call again. Raises OSError or ThreadEnded.
    """
    directory, path, address, *_ = registers.arguments
    times = process.clocks.read(address, 32) if address else (bytes(8) + _UTIME_NOW) * 2
    now = packed(process.reading(0, is_wall=True))
    named = b"".join(now if half[8:] == _UTIME_NOW else half for half in (times[:16], times[16:]))
    if named == times:
        return True
    process.clocks.write(process.clocks.spare_at, named)
    registers.set_arguments(directory, path, process.clocks.spare_at)
    registers = ptrace.run_to_boundary(registers.thread)
    registers.set_arguments(directory, path, address)
    if is_refused := registers.words[ptrace.RAX] == -errno.EPERM:
        registers.repeat()
    return not is_refused
