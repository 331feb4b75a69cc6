"""Corrects file timestamps, which the kernel takes from the machine's clock.

A program may compare a timestamp with its own clock, for example to check a heartbeat file. Jumps
that happened before the write must not make the file look older. So the tracer adds to each
timestamp in a ``stat`` result the time that had been skipped when the timestamp was made.
"""

import struct
import time
from bisect import bisect_right
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.processes import SECOND, Process, packed
from kube_actors.host.time_skipping.syscalls import Syscall

STATS: Final[dict[int, int]] = {
    Syscall.STAT: 1,
    Syscall.FSTAT: 1,
    Syscall.LSTAT: 1,
    Syscall.NEWFSTATAT: 2,
    Syscall.STATX: 4,
}
"""For each ``stat`` system call, the index of the argument that points to its result."""
RESULT_SIZE: Final = 128
"""The first bytes of a ``stat`` or ``statx`` result, which include all of its timestamps."""
_STAT_TIMES, _STATX_TIMES = range(72, 120, 16), range(64, 128, 16)
_STAMP: Final = struct.Struct("<qI4x")
_COARSE_CLOCK: Final = 5
_EXACT_MIN_NS: Final = SECOND
"""After a clock jump of at least this length, the tracer waits for the kernel's next tick.

File timestamps lag the clock by up to one tick.
"""
_NAMED_MAX: Final = 100_000


class FileTimes:
    """The history of clock jumps, and the timestamps that programs have set on files explicitly."""

    def __init__(self) -> None:
        self._jumped_ns: list[int] = []
        self._skipped_ns = [0]
        self._named: dict[int, None] = {}

    def jumped(self, skipped_ns: int) -> None:
        """Record a clock jump, so that later file timestamps can be corrected for it.

        A jump happens only while all traced threads sleep.
        """
        now_ns, step_ns = time.time_ns(), skipped_ns - self._skipped_ns[-1]
        self._jumped_ns.append(now_ns)
        self._skipped_ns.append(skipped_ns)
        while (
            step_ns >= _EXACT_MIN_NS and 0 <= now_ns - time.clock_gettime_ns(_COARSE_CLOCK) < SECOND
        ):
            time.sleep(0.0002)

    def shared(self, stamp_ns: int) -> int:
        """Return a file's timestamp plus the idle time skipped before the kernel wrote it.

        A timestamp that a program set explicitly, or that is in the future, is returned unchanged.
        """
        if stamp_ns in self._named or stamp_ns > time.time_ns():
            return stamp_ns
        return stamp_ns + self._skipped_ns[bisect_right(self._jumped_ns, stamp_ns)]

    def note_named(self, process: Process, registers: ptrace.Registers) -> None:
        """Remember the timestamps that a program passes to ``utimensat``, to leave them as is.

        They come from the program's own clock, which already includes the skipped idle time.
        """
        address = registers.arguments[2]
        for seconds, rest_ns in _STAMP.iter_unpack(
            process.clocks.read(address, 32) if address else b""
        ):
            if self._jumped_ns and seconds * SECOND + rest_ns >= self._jumped_ns[0]:
                self._named[seconds * SECOND + rest_ns] = None
        while len(self._named) > _NAMED_MAX:
            del self._named[next(iter(self._named))]

    def correct(self, process: Process, call: int, address: int, result: bytes) -> None:
        """Add skipped idle time to the file timestamps in a ``stat`` result. Raises OSError.

        ``result`` is a copy of the process's memory at ``address``.
        """
        for offset in _STATX_TIMES if call == Syscall.STATX else _STAT_TIMES:
            seconds, rest_ns = _STAMP.unpack_from(result, offset)
            stamp_ns = seconds * SECOND + rest_ns
            # Most files, such as a program's libraries, are older than the first jump.
            if not self._jumped_ns or stamp_ns < self._jumped_ns[0]:
                continue
            if (shared_ns := self.shared(stamp_ns)) != stamp_ns:
                process.clocks.write(address + offset, packed(shared_ns))
