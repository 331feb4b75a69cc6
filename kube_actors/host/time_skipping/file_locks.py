"""Finds the traced process that holds the file lock for which a thread waits.

If no traced process holds the lock, the holder runs on the machine's clock, so the clock must not
jump. The search reads each descriptor's ``fdinfo``, because /proc/locks names only the process that
took a lock, and that process may have passed its descriptor on.
"""

import fcntl
import os
import re
import struct
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final, NamedTuple

from kube_actors.host.time_skipping.processes import Process, field, read_file
from kube_actors.host.time_skipping.syscalls import Syscall

_FLOCK, _POSIX, _OFD = b"FLOCK", b"POSIX", b"OFDLCK"
_KIND_BY_COMMAND: Final = {7: _POSIX, 38: _OFD}  # F_SETLKW and F_OFD_SETLKW
_STRUCT_FLOCK: Final = struct.Struct("<hh4xqq")
_END_OF_FILE: Final = 1 << 63
_HELD_LOCK: Final = re.compile(
    rb"^lock:\s+\d+: (FLOCK|POSIX|OFDLCK) +\w+ +(READ|WRITE) \S+ \w+:\w+:(\d+) (\d+) (\d+|EOF)$",
    re.MULTILINE,
)


class LockRequest(NamedTuple):
    """A lock for which a thread waits, on the bytes from ``first`` to ``last`` of a file."""

    process: Process
    descriptor: int
    inode: int
    kind: bytes
    is_exclusive: bool
    first: int = 0
    last: int = _END_OF_FILE

    def is_blocked_by(self, holder: Process, descriptor: int) -> bool:
        """Check whether the process ``holder`` has a conflicting lock on its ``descriptor``."""
        try:
            info = read_file(f"/proc/{holder.pid}/fdinfo/{descriptor}")
        except OSError:
            return False
        return any(
            int(inode) == self.inode
            and (kind == _FLOCK) == (self.kind == _FLOCK)
            and (self.is_exclusive or mode == b"WRITE")
            and int(first) <= self.last
            and (last == b"EOF" or int(last) >= self.first)
            and not (kind == self.kind and self._is_owner(holder, descriptor))
            for kind, mode, inode, first, last in _HELD_LOCK.findall(info)
        )

    def _is_owner(self, holder: Process, descriptor: int) -> bool:
        """Check whether the locks on ``holder``'s descriptor belong to this request's owner.

        An owner's locks never block its own request. A POSIX lock belongs to a process, and the
        other kinds belong to an open file.
        """
        if self.kind == _POSIX:
            return holder is self.process
        return self.process.shares_file(self.descriptor, holder.pid, descriptor)


def lock_request(process: Process, call: int, arguments: tuple[int, ...]) -> LockRequest | None:
    """Decode a ``flock`` or ``fcntl`` call; None if it does not wait for a lock. Raises OSError."""
    descriptor, command = arguments[0] & 0xFFFFFFFF, arguments[1] & 0xFFFFFFFF
    kind = _FLOCK if call == Syscall.FLOCK else _KIND_BY_COMMAND.get(command)
    if kind is None:
        return None
    path = f"/proc/{process.pid}/fd/{descriptor}"
    info = read_file(f"/proc/{process.pid}/fdinfo/{descriptor}")
    inode = int(field(info, b"ino")) if b"\nino:" in info else os.stat(path).st_ino  # before 5.14
    if kind == _FLOCK:
        return LockRequest(process, descriptor, inode, kind, bool(command & fcntl.LOCK_EX))
    data = process.clocks.read(arguments[2], _STRUCT_FLOCK.size)
    mode, whence, start, length = _STRUCT_FLOCK.unpack(data)
    if whence != os.SEEK_SET:
        start += int(field(info, b"pos")) if whence == os.SEEK_CUR else os.stat(path).st_size
    first, end = sorted((start, start + length)) if length else (start, _END_OF_FILE)
    return LockRequest(process, descriptor, inode, kind, mode == fcntl.F_WRLCK, first, end - 1)


def _find_holder(request: LockRequest, processes: Iterable[Process]) -> tuple[Process, int] | None:
    for process in processes:
        with suppress(OSError):
            for descriptor, target in process.descriptors().items():
                if target.startswith("/") and request.is_blocked_by(process, descriptor):
                    return process, descriptor
    return None


class FileLocks:
    """Checks who holds the awaited file locks, before each jump of the clock.

    The check is repeated because a lock can change hands without waking a waiter.
    """

    def __init__(self, processes: Collection[Process]) -> None:
        self._processes = processes
        self._holders: dict[LockRequest, tuple[Process, int]] = {}

    def hold(self, requests: Iterable[LockRequest]) -> str:
        """Return why the threads' waits for file locks prevent a clock jump; "" if they do not."""
        before, self._holders = self._holders, {}
        for request in requests:
            holder = before.get(request)
            if not (holder and request.is_blocked_by(*holder)):
                holder = _find_holder(request, self._processes)
            if not holder:
                return f"{request.process.name} waits for a file lock that a program outside holds"
            self._holders[request] = holder
        return ""
