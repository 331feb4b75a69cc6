"""What a process may be out of: memory, descriptors, threads.

Each may be there again in a moment: who ends for want of one is worth another attempt.
"""

import errno
import mmap
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from anyio import CapacityLimiter, to_thread

T = TypeVar("T")

MEMORY, DESCRIPTORS, THREADS = "memory", "file descriptors", "threads"
ROOM_BYTES = 16 << 20
_BY_NUMBER = {
    errno.ENOMEM: MEMORY,
    errno.ENOBUFS: MEMORY,
    errno.EMFILE: DESCRIPTORS,
    errno.ENFILE: DESCRIPTORS,
}
_NO_THREAD = "can't start new thread"
"""The interpreter has no class of its own for it."""
_NO_BUFFER = "Not enough memory to allocate buffer"
"""What orjson calls an error in the document."""


class Reserve:
    """Memory that is kept unused and given up when there is no other: to say so takes some, too."""

    def __init__(self) -> None:
        self._kept: mmap.mmap | None = None

    def keep(self) -> bool:
        """Hold it if there is room beside it, else give it up; say which."""
        with suppress(OSError, MemoryError):
            self._kept = self._kept or mmap.mmap(-1, ROOM_BYTES)
        if not has_room():
            self.give_up()
        return self._kept is not None

    def give_up(self) -> None:
        """Let everybody have it."""
        self._kept = None


RESERVE = Reserve()
"""The process has one address space; only a program that owns the process fills this."""


def shortage(error: BaseException | None) -> str:
    """Return what was missing when ``error`` was raised, or what caused it; "" for nothing.

    If it was memory, the reserve is given up: who asks is about to tell somebody.
    """
    missing = _missing(error)
    if missing == MEMORY:
        RESERVE.give_up()
    return missing


def _missing(error: BaseException | None) -> str:
    while error is not None:
        if isinstance(error, MemoryError) or _NO_BUFFER in str(error):
            return MEMORY
        if isinstance(error, OSError) and error.errno in _BY_NUMBER:
            return _BY_NUMBER[error.errno]
        if isinstance(error, RuntimeError) and _NO_THREAD in str(error):
            return THREADS
        first = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else None
        error = first or error.__cause__
    return ""


def has_room() -> bool:
    """Say whether the system would still give ``ROOM_BYTES``; nothing touches them.

    Libraries in C do not all survive it when an allocation fails: who is about to make large ones
    there asks first.
    """
    try:
        mmap.mmap(-1, ROOM_BYTES).close()
    except (OSError, MemoryError):
        return False
    return True


async def run_aside(work: Callable[[], T], limiter: CapacityLimiter | None = None) -> T:
    """Do ``work`` in a thread, or at once where none can be started; raises what it raises.

    A cancelled caller waits for its end.
    """
    begun = False

    def begin() -> T:
        nonlocal begun
        begun = True
        return work()

    try:
        return await to_thread.run_sync(begin, limiter=limiter)
    except RuntimeError as error:
        if begun or shortage(error) != THREADS:
            raise
    return work()
