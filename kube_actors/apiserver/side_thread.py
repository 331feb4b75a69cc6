"""The thread beside the event loop in which the work on large objects is done.

What is pure and takes long runs here, one piece at a time: a second busy thread would double how
long the loop waits for the interpreter, which a thread gives up every five milliseconds, though
never within a call into C; ``api.manifest`` bounds those. Small objects are worked on in the loop,
for two changes of thread cost more than they do. A simulated run does a thread's work at once.
"""

import gc
import threading
from collections.abc import Callable
from functools import lru_cache, partial
from typing import TypeVar

import anyio
import anyio.from_thread

from kube_actors.actor.loop import has_room, run_aside

T = TypeVar("T")

# A value may take 15 µs to default, to check and to complain of (empty containers do): a heavy one
# begins at 15 ms. What is lighter is done sooner than it is handed over, several times for a write.
HEAVY_VALUES = 1000
HEAVY_BYTES = 32 * 1024
# So short a text has 1400 values at most. Nearly all are shorter: counting is spared them.
LIGHT_BYTES = 4 * 1024
_MARKS = b",{["


def is_heavy(data: bytes) -> bool:
    """Whether work on this JSON takes so long that it is done aside."""
    if len(data) <= LIGHT_BYTES:
        return False
    return len(data) > HEAVY_BYTES or _values(data) > HEAVY_VALUES


# One write asks several times about the object that it found.
@lru_cache(maxsize=16)
def _values(data: bytes) -> int:
    return len(data) - len(data.translate(None, _MARKS))


class SideThread:
    """One per apiserver, made in its loop's thread; requests wait for it in turn."""

    def __init__(self) -> None:
        self._limiter: anyio.CapacityLimiter | None = None
        self._loop_thread = threading.get_ident()

    async def run(self, work: Callable[[], T]) -> T:
        """Do ``work`` in the thread; raises what it raises, MemoryError if there is no room for it.

        It must touch nothing that the loop changes meanwhile, but may ``ask``. A cancelled caller
        waits for its end.
        """
        if self._limiter is None:
            self._limiter = anyio.CapacityLimiter(1)
        return await run_aside(partial(_uncollected, work), self._limiter)

    def ask(self, question: Callable[[], T]) -> T:
        """Answer a question of ``work`` about what the loop changes: there, wherever it is asked.

        Raises what the question raises.
        """
        if threading.get_ident() == self._loop_thread:
            return question()
        return anyio.from_thread.run_sync(question)


def _uncollected(work: Callable[[], T]) -> T:
    """Do ``work`` without a garbage collection.

    The many values of one body would start full ones, each of which walks all of the process in one
    piece; and they go as they came, when the last that held them lets go.
    """
    if not has_room():
        raise MemoryError
    if not gc.isenabled():
        return work()
    gc.disable()
    try:
        return work()
    finally:
        gc.enable()
