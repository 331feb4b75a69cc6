"""One heap of wake-ups for a whole node, so that waiting costs no task. Pure."""

import heapq
from collections.abc import Callable


class Timers:
    """A heap of timers; ``due_at`` is the earliest deadline (inf if there is none)."""

    __slots__ = ("_heap", "_sequence")

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[[], None]]] = []
        self._sequence = 0

    @property
    def due_at(self) -> float:
        """Return when the first timer is due (unix seconds), inf when none is set."""
        return self._heap[0][0] if self._heap else float("inf")

    def at(self, when: float, callback: Callable[[], None]) -> None:
        """Schedule a callback for the Unix time ``when``; inf means never. It cannot be
        cancelled.
        """
        if when != float("inf"):
            self._sequence += 1
            heapq.heappush(self._heap, (when, self._sequence, callback))

    def fire(self, now: float) -> None:
        """Call the callbacks of all timers that are due at ``now``, earliest first."""
        while self._heap and self._heap[0][0] <= now:
            heapq.heappop(self._heap)[2]()
