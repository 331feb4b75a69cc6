"""The default clock of a cluster, which jumps whenever the machine's wall clock jumps."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from kube_actors.actor.loop.clock import Clock
from kube_actors.host import real_monotonic, real_time

STEP_MIN_S = 2.0
"""Smaller differences from the wall clock are tolerated."""
_PATCHED_S = 60.0


def _wall_time() -> float | None:
    """Read ``time.time``; None if a mock in its place raises or returns no number."""
    try:
        wall_s: object = time.time()
    except Exception:
        return None
    return wall_s if isinstance(wall_s, float | int) else None


class HostClock(Clock):
    """A wall clock that advances with the event loop and also follows jumps of ``time.time``.

    Jumps happen after a suspend, when the clock is set, and when a test patches it. If a test
    freezes the time, this clock jumps there once and keeps running, or nothing would ever become
    due. Jumps are measured against the real monotonic clock, so virtual time is not mistaken for
    one.
    """

    __slots__ = ("_listeners", "_offset_s", "_wall_s")

    def __init__(self) -> None:
        wall_s = _wall_time()
        self._wall_s = real_time() if wall_s is None else wall_s
        self._offset_s = self._wall_s - real_monotonic()
        self._listeners: dict[Callable[[], None], None] = {}
        super().__init__(self._wall_s)

    def now(self) -> float:
        """Return Unix time in seconds. If the wall clock has jumped, notify the listeners first."""
        wall_s = _wall_time()
        if wall_s is not None and wall_s != self._wall_s:
            self._wall_s = wall_s
            step_s = wall_s - real_monotonic() - self._offset_s
            if not -STEP_MIN_S < step_s < STEP_MIN_S:
                self._offset_s += step_s
                self._epoch_s += step_s
                for listener in list(self._listeners):
                    listener()
        return Clock.now(self)

    def certificate_time(self) -> float:
        """Return the Unix time from which a newly issued certificate is valid.

        If a test has patched ``time.time``, this is the real time, which OpenSSL checks against.
        """
        now_s = self.now()
        with suppress(OSError):
            real_s = real_time()
            if abs(real_s - self._wall_s) > _PATCHED_S:
                return real_s
        return now_s

    @contextmanager
    def on_step(self, listener: Callable[[], None]) -> Iterator[None]:
        """Inside the block, call ``listener`` whenever ``now`` detects a wall clock jump."""
        self._listeners[listener] = None
        try:
            yield
        finally:
            del self._listeners[listener]
