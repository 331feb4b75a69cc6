"""Corrects the start time in ``/proc/PID/stat``, which the kernel takes from the machine's clock.

Supervisors such as Patroni compare the start time with the time in a PID file, and disown a server
for which the two differ. Reads are not traced, but Python and stdio call ``fstat`` on a file that
they have opened. The descriptor is then replaced by a descriptor of a corrected copy.
"""

import os
import re
import stat
import struct
import time
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.file_times import STATS, FileTimes
from kube_actors.host.time_skipping.processes import Process, field, read_file
from kube_actors.host.time_skipping.syscalls import Syscall

_FSTATS: Final = (Syscall.FSTAT, Syscall.NEWFSTATAT)
_MODE_AND_SIZE: Final = struct.Struct("<24xI20xq")
_SIZE_AT: Final = 48
_PATH: Final = re.compile(r"/proc/[0-9]+/stat$")
_START_FIELD: Final = 20
"""The index of the start time in /proc/PID/stat, among the fields after the program's name.

The first of those fields is empty.
"""
_TICK_NS: Final = 10_000_000
_KNOWN_MAX: Final = 100_000
_MFD_CLOEXEC: Final = 1  # ``os`` lacks this name if Python was built for an old glibc.


class StartTimes:
    """Shifts the start time in ``/proc/PID/stat`` by the idle time skipped before that start."""

    def __init__(self, history: FileTimes) -> None:
        self._history = history
        self._known: dict[int, int] = {}
        """The corrected start times. They must not change: programs detect PID reuse by them."""

    def correct(
        self, process: Process, thread: int, registers: ptrace.Registers, result: bytes
    ) -> None:
        """Correct the start time in ``/proc/PID/stat`` when a program calls ``fstat`` on it.

        The program's descriptor is replaced by that of a copy, in which the start time includes the
        skipped idle time. ``result`` is the call's ``struct stat``. Raises OSError and ThreadEnded.
        """
        call, (mode, size) = registers.words[ptrace.ORIG_RAX], _MODE_AND_SIZE.unpack_from(result)
        if size or mode != stat.S_IFREG | 0o444 or call not in _FSTATS:
            return
        descriptor, result_at = registers.argument(0) & 0xFFFFFFFF, registers.argument(STATS[call])
        if text := self._corrected_text(process, descriptor):
            # The size field is 0, so its address serves as the empty name for memfd_create.
            _replace(process, thread, descriptor, text, result_at + _SIZE_AT)

    def _corrected_text(self, process: Process, descriptor: int) -> bytes | None:
        """Return the text of an open ``/proc/PID/stat``, with skipped time in its start time.

        The program must not have read from the file yet. Returns None if the content needs no
        correction, or if the descriptor is another file.
        """
        try:
            if not _PATH.search(os.readlink(f"/proc/{process.pid}/fd/{descriptor}")):
                return None
            with open(process.borrow(descriptor), "rb", buffering=0) as file:
                text = b"" if file.tell() else os.pread(file.fileno(), 4096, 0)
        except OSError:
            return None
        name, bracket, rest = text.rpartition(b")")
        if not bracket:
            return None
        fields = rest.split(b" ")
        fields[_START_FIELD] = b"%d" % self._shared_ticks(int(fields[_START_FIELD]))
        corrected = name + bracket + b" ".join(fields)
        return None if corrected == text else corrected

    def _shared_ticks(self, ticks: int) -> int:
        if ticks not in self._known:
            now_ns = time.time_ns()
            boot_ns = now_ns - time.clock_gettime_ns(time.CLOCK_BOOTTIME)
            # Use the end of the tick, since a process often starts right after a jump.
            stamp_ns = min(boot_ns + (ticks + 1) * _TICK_NS, now_ns)
            self._known[ticks] = ticks + (self._history.shared(stamp_ns) - stamp_ns) // _TICK_NS
            if len(self._known) > _KNOWN_MAX:
                del self._known[next(iter(self._known))]
        return self._known[ticks]


def _replace(process: Process, thread: int, descriptor: int, text: bytes, name_at: int) -> None:
    def call(number: int, *arguments: int) -> int:
        return ptrace.inject(thread, process.clocks.syscall_at, number, *arguments)

    flags = int(field(read_file(f"/proc/{process.pid}/fdinfo/{descriptor}"), b"flags"), 8)
    if (copy := call(Syscall.MEMFD_CREATE, name_at, _MFD_CLOEXEC)) < 0:
        return
    try:
        with open(process.borrow(copy), "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), text, 0)
        call(Syscall.DUP3, copy, descriptor, flags & os.O_CLOEXEC)
    finally:
        call(Syscall.CLOSE, copy)
