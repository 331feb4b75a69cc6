"""The clock that includes skipped time (the shared clock), and access to one traced process.

Times are nanoseconds on the shared monotonic clock, unless a name says otherwise.
"""

import os
import struct
import time
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.vdso import Adjustment, ShiftedClocks

SECOND: Final = 10**9
NEVER: Final = 1 << 62
_FOREVER_NS: Final = 10 * 365 * 86400 * SECOND
"""A longer timeout means "no timeout", as in ``sleep infinity``."""
_KCMP_FILE, _KCMP_VM = 0, 1
_PAIR: Final = struct.Struct("<qq")


def read_file(path: str) -> bytes:
    """Read a file in /proc with one call, which is enough for most of them. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 16384)
    finally:
        os.close(descriptor)


def field(text: bytes, name: bytes) -> bytes:
    """Return the first word after ``name:`` in a file like /proc/PID/status. Raises OSError."""
    words = (b"\n" + text).partition(b"\n" + name + b":")[2].split(None, 1)
    if not words:
        raise ProcessLookupError(f"/proc has no {name.decode()}")
    return words[0]


def packed(time_ns: int, unit_ns: int = 1) -> bytes:
    """Encode nanoseconds as a ``timespec``, or as a ``timeval`` if ``unit_ns`` is 1,000."""
    seconds, rest_ns = divmod(max(0, time_ns), SECOND)
    return _PAIR.pack(seconds, rest_ns // unit_ns)


def unpacked(data: bytes, unit_ns: int = 1) -> int:
    """Decode a ``timespec`` or ``timeval``. Raises ValueError if the kernel would reject it."""
    seconds, fraction = _PAIR.unpack(data)
    if seconds < 0 or not 0 <= fraction * unit_ns < SECOND:
        raise ValueError("the time is out of range")
    return int(seconds * SECOND + fraction * unit_ns)


class SharedClock:
    """The clock that all traced processes share: the machine's time plus the skipped idle time."""

    def __init__(self) -> None:
        self.skipped_ns = 0

    def now(self) -> int:
        """Return the machine's monotonic time plus the skipped time, in nanoseconds."""
        return time.monotonic_ns() + self.skipped_ns


class Process:
    """A traced process. Its methods raise OSError once it has ended.

    Attributes:
        cpu_ns: The process's CPU time when the tracer last read its threads' states, or -1 if they
            must be read again.
        counted_ns: The total CPU time that the tracer has seen in the process's individual threads.
        uncounted_ns: By how much the process's CPU time exceeded ``counted_ns`` when the tracer
            last read all its threads, or None.
        has_run: Whether the process has run since the tracer last listed its file descriptors.
        has_connected: Whether the process has called ``connect`` since the tracer last listed its
            file descriptors.
        shares_memory: Whether the process shares its parent's memory, and so its clock offsets, as
            between ``vfork`` and ``exec``.
    """

    clocks: ShiftedClocks

    def __init__(self, pid: int, shared: SharedClock) -> None:
        self.pid, self.shared = pid, shared
        self.cpu_clock = ~pid << 3 | 2
        self.cpu_ns, self.has_run, self.has_connected = -1, True, False
        self.is_shifted = self.shares_memory = False
        self.counted_ns = 0
        self.uncounted_ns: int | None = None
        self._pending: Adjustment | None = None
        self._pidfd = ptrace.checked(ptrace.libc.syscall(Syscall.PIDFD_OPEN, pid, 0))

    def shift_clocks(self, parent: "Process | None" = None) -> None:
        """Set a process's clocks ahead by the skipped idle time, at its start or ``exec``.

        Any clock skew of the process is kept.
        """
        kept, self._pending = self._pending or self.adjustment, None
        self._release_memory()
        inherited = parent.clocks if parent and parent.is_shifted else None
        self.clocks, self.is_shifted = ShiftedClocks(self.pid, inherited), True
        self.shares_memory = False
        self.clocks.skip_to(self.shared.skipped_ns)
        if any(kept):
            self.clocks.adjust(kept)

    def adjust(self, offset_s: float, rate: float) -> float:
        """Set the process's clock skew and drift.

        Returns the old clock rate divided by the new, the factor by which pending waits lengthen.
        """
        before = self.adjustment
        changed = before.changed(self.shared.skipped_ns, offset_s, rate)
        if self.shares_memory:
            self._pending = changed
            return 1.0
        self.clocks.adjust(changed)
        return before.rate / changed.rate

    @property
    def name(self) -> str:
        """The name of the process's program."""
        try:
            return read_file(f"/proc/{self.pid}/comm").decode(errors="replace").strip()
        except OSError:
            return f"process {self.pid}"

    @property
    def adjustment(self) -> Adjustment:
        """The skew and drift of the process's clocks."""
        return self.clocks.adjustment if self.is_shifted else Adjustment()

    def reading(self, clock: int, *, is_wall: bool) -> int:
        """Return the time that the process would read from a clock now."""
        shared_ns = time.clock_gettime_ns(clock) + self.shared.skipped_ns
        return self.adjustment.read(shared_ns, is_wall=is_wall)

    def after(self, duration_ns: int) -> int:
        """Return when ``duration_ns`` will have passed on this process's clock, which may drift.

        The result is a time on the shared clock, which all traced processes have in common.
        """
        if duration_ns > _FOREVER_NS:
            return NEVER
        return self.shared.now() + int(duration_ns / self.adjustment.rate) + 1

    def until(self, due_ns: int) -> int:
        """Return the time left until ``due_ns``, as measured by the process's clock."""
        return int((due_ns - self.shared.now()) * self.adjustment.rate)

    def read_time(self, address: int, unit_ns: int = 1) -> int:
        """Read a ``timespec`` or ``timeval`` from the process's memory.

        Raises OSError, or ValueError if the value is invalid.
        """
        return unpacked(self.clocks.read(address, _PAIR.size), unit_ns)

    def has_memory_of(self, other: int) -> bool:
        """Check whether this process shares its memory with the process or thread ``other``."""
        return bool(ptrace.libc.syscall(Syscall.KCMP, self.pid, other, _KCMP_VM, 0, 0) == 0)

    def shares_file(self, descriptor: int, other: int, other_descriptor: int) -> bool:
        """Check whether descriptors of this process and of ``other`` are the same open file."""
        arguments = (self.pid, other, _KCMP_FILE, descriptor, other_descriptor)
        return bool(ptrace.libc.syscall(Syscall.KCMP, *arguments) == 0)

    def borrow(self, descriptor: int) -> int:
        """Duplicate a descriptor of the process. Close the copy soon: it keeps the file open."""
        return ptrace.checked(ptrace.libc.syscall(Syscall.PIDFD_GETFD, self._pidfd, descriptor, 0))

    def descriptors(self) -> dict[int, str]:
        """Return what each of the process's descriptors refers to, such as ``socket:[7]``."""
        found, directory = {}, os.open(f"/proc/{self.pid}/fd", os.O_RDONLY)
        try:
            for name in os.listdir(directory):
                try:
                    found[int(name)] = os.readlink(name, dir_fd=directory)
                except FileNotFoundError:
                    continue
        finally:
            os.close(directory)
        return found

    def close(self) -> None:
        """Close the descriptors that the tracer holds for this process."""
        self._release_memory()
        os.close(self._pidfd)

    def _release_memory(self) -> None:
        if self.is_shifted:
            self.is_shifted = False
            self.clocks.close()
