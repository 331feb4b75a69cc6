"""Wall clock that follows the event loop's clock, so that virtual time applies to it.

Every actor system takes a clock as an argument; nothing else reads the machine's clock. It starts
at an epoch and advances with the running loop, so two systems can have different dates.
"""

import asyncio
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from datetime import UTC, datetime
from functools import lru_cache

import anyio
import sniffio

from kube_actors._base.worker_threads import OwnWorkersLoop
from kube_actors.host import real_time


def loop_time() -> float:
    """Return the event loop's time in seconds: a faster ``anyio.current_time`` for hot paths.

    Raises anyio.NoEventLoopError if no loop is running.
    """
    loop = asyncio._get_running_loop()
    # Trio can be a guest of an asyncio loop.
    if loop is None or sniffio.thread_local.name is not None:
        return anyio.current_time()
    return loop.time()


def _is_virtual() -> bool:
    """Check whether the running event loop has a simulated clock."""
    loop = asyncio._get_running_loop()
    if loop is not None and sniffio.thread_local.name != "trio":
        return isinstance(loop, OwnWorkersLoop)
    import trio

    return getattr(trio.lowlevel.current_clock(), "rate", None) == 0  # A MockClock.


# Each write formats several timestamps, and many writes fall into the same second.
@lru_cache(maxsize=64)
def _format_time(unix_s: int) -> str:
    return datetime.fromtimestamp(unix_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


class Clock:
    """A wall clock that advances with the event loop's time, and so also works on virtual time.

    It starts at ``epoch_s`` (Unix seconds) when it is first used inside an event loop.
    """

    __slots__ = ("_epoch_s", "_started_s")

    def __init__(self, epoch_s: float) -> None:
        self._epoch_s = epoch_s
        self._started_s: float | None = None

    @classmethod
    def of_machine(cls) -> "Clock":
        """Return a clock that starts at the machine's current time."""
        return cls(time.time())

    @property
    def epoch_s(self) -> float:
        """The Unix time at which the clock starts. Unlike ``now``, it needs no event loop."""
        return self._epoch_s

    def at(self, address: str) -> "Clock":
        """Return the wall clock that the actor at ``address`` sees.

        Here all actors share this clock. A simulation can give each machine its own.
        """
        return self

    def monotonic(self) -> float:
        """Return event loop time in seconds, as deadlines use it; only differences matter."""
        return loop_time()

    @property
    def rate(self) -> float:
        """The seconds of ``steady`` in one true second; 1 unless a fault makes the clock drift."""
        return 1.0

    def steady(self) -> float:
        """Return seconds by this machine's own clock, to time leases and similar waits.

        Only differences matter. It equals ``monotonic``, except that in a simulation it follows
        injected clock drift, and ``monotonic`` does not.
        """
        return loop_time()

    def now(self) -> float:
        """Unix time in seconds."""
        now_s = loop_time()
        if self._started_s is None:
            self._started_s = now_s
        return self._epoch_s + now_s - self._started_s

    def certificate_time(self) -> float:
        """Return the Unix time from which a certificate that is issued now is valid.

        TLS peers check by the real time, whatever this clock shows. Virtual time has no such
        peers, and its runs must not depend on the date.
        """
        if not _is_virtual():
            with suppress(OSError):
                return real_time()
        return self.now()

    def on_step(self, listener: Callable[[], None]) -> AbstractContextManager[None]:
        """Return a context manager that calls ``listener`` whenever the wall clock jumps.

        This base class never jumps, so it never calls the listener.
        """
        return nullcontext()

    def timestamp(self) -> str:
        """Return the current time as a Kubernetes ``Time``: ``2026-01-01T00:00:00Z``."""
        return _format_time(int(self.now() // 1))

    def micro_timestamp(self) -> str:
        """Return the current time as a ``MicroTime``: ``2026-01-01T00:00:00.000000Z``."""
        return datetime.fromtimestamp(self.now(), UTC).isoformat("T", "microseconds")[:26] + "Z"
