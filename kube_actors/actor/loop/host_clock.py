"""The default clock of a cluster: it follows the steps of the machine's wall clock."""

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
    """Advances with the event loop, and steps whenever ``time.time`` does.

    That happens after a suspend, when the clock is set, and when a test patches it. A frozen wall
    clock is stepped to once and then left behind, because nothing would ever become due. A step is
    measured against the monotonic clock, so virtual time is not taken for one.
    """

    __slots__ = ("_listeners", "_offset_s", "_wall_s")

    def __init__(self) -> None:
        wall_s = _wall_time()
        self._wall_s = real_time() if wall_s is None else wall_s
        self._offset_s = self._wall_s - real_monotonic()
        self._listeners: dict[Callable[[], None], None] = {}
        super().__init__(self._wall_s)

    def now(self) -> float:
        """Return Unix time in seconds; the first call after a step notifies ``on_step``."""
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
        """Return ``now``, or the real time while Python's is patched: OpenSSL goes by that."""
        now_s = self.now()
        with suppress(OSError):
            if abs((real_s := real_time()) - self._wall_s) > _PATCHED_S:
                return real_s
        return now_s

    @contextmanager
    def on_step(self, listener: Callable[[], None]) -> Iterator[None]:
        """Call ``listener`` from within ``now`` after each step, while the block lasts."""
        self._listeners[listener] = None
        try:
            yield
        finally:
            del self._listeners[listener]
