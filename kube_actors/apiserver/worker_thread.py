"""The worker thread that processes large objects off the event loop.

Slow pure work runs here, one job at a time, because a second busy thread would double the loop's
wait for the GIL. A thread releases the GIL every five milliseconds, but never inside a C call; the
input limits in ``api.manifest`` keep those calls short. Small objects stay on the loop, because two
thread switches would cost more. A simulation runs the work inline.
"""

import gc
import threading
from collections.abc import Callable, Iterable
from functools import lru_cache, partial
from typing import TypeVar

import anyio
import anyio.from_thread

from kube_actors._base.lazy import load_exports
from kube_actors.actor.loop import has_room, run_in_thread_or_inline
from kube_actors.apiserver import protobuf

T = TypeVar("T")

# Defaulting and validating one value can take 15 µs (empty containers do), so "heavy" starts at 15
# ms. Lighter work costs less than handing it to the thread, which a write does several times.
HEAVY_VALUES = 1000
HEAVY_BYTES = 32 * 1024
# JSON this short has at most 1400 values. Nearly all bodies are shorter and skip the counting.
LIGHT_BYTES = 4 * 1024
_MARKS = b",{["
_PROTOBUF_MARKS = bytes(range(32)) + _MARKS
_CEL_PACKAGES = (
    "kube_actors.api.cel",
    "kube_actors.api.cel.admission",
    "kube_actors.api.validation.custom",
)
GROUPS_WITH_CEL = ("admissionregistration.k8s.io", "apiextensions.k8s.io", "resource.k8s.io")
_KEYS_WITH_CEL = tuple(f"/registry/{group}/".encode() for group in GROUPS_WITH_CEL)


def is_heavy(data: bytes) -> bool:
    """Check whether this JSON is large enough to process in the worker thread."""
    if len(data) <= LIGHT_BYTES:
        return False
    return len(data) > HEAVY_BYTES or _values(data) > HEAVY_VALUES


def is_heavy_protobuf(data: bytes) -> bool:
    """Check whether a protobuf body has many values: a short one's length is a control byte."""
    return len(data) > HEAVY_BYTES or _values(data, _PROTOBUF_MARKS) > HEAVY_VALUES


# Cached because one write checks the same stored object several times.
@lru_cache(maxsize=16)
def _values(data: bytes, marks: bytes = _MARKS) -> int:
    return len(data) - len(data.translate(None, marks))


class WorkerThread:
    """An apiserver's worker thread, running one job at a time. Create it on the event loop."""

    def __init__(self) -> None:
        self._limiter: anyio.CapacityLimiter | None = None
        self._loop_thread = threading.get_ident()
        self._has_cel = self._has_protobuf = False

    async def load_cel(self) -> None:
        """Import the modules for CEL and custom resource validation in the worker thread.

        Importing them on the event loop would stall it. Each apiserver runs this job once, even if
        the modules are already imported, so that a simulated run does not depend on what its
        process did before.
        """
        if not self._has_cel:
            await self.run(partial(load_exports, *_CEL_PACKAGES))
            self._has_cel = True

    async def load_for(self, keys: Iterable[bytes]) -> None:
        """Load CEL if one of these store keys names an object that may have expressions."""
        if not self._has_cel and any(key.startswith(_KEYS_WITH_CEL) for key in keys):
            await self.load_cel()

    async def load_protobuf(self) -> None:
        """Import protobuf and build its message classes in the worker thread, once."""
        if not self._has_protobuf:
            await self.run(protobuf.load)
            self._has_protobuf = True

    async def run(self, work: Callable[[], T]) -> T:
        """Call the function ``work`` in the worker thread, and return its result.

        Its exceptions propagate, and MemoryError is raised if memory is short. ``work`` must not
        touch state that the event loop changes, except through ``ask``. A cancelled caller waits
        for it to finish.
        """
        if self._limiter is None:
            self._limiter = anyio.CapacityLimiter(1)
        return await run_in_thread_or_inline(partial(_uncollected, work), self._limiter)

    def ask(self, question: Callable[[], T]) -> T:
        """Call the function ``question`` on the event loop, and return its result.

        This lets a job in the worker thread read state that the loop owns. It may also be called on
        the loop itself. Exceptions propagate.
        """
        if threading.get_ident() == self._loop_thread:
            return question()
        return anyio.from_thread.run_sync(question)


def _uncollected[T](work: Callable[[], T]) -> T:
    """Run ``work`` with the garbage collector disabled.

    A large body's many values would trigger full collections, each of which pauses the whole
    process; reference counting frees those values anyway.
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
