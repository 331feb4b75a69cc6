"""Timer heap: all timers of one actor system, served by one task.

A call pushes its deadline here instead of opening its own cancel scope. A cancelled timer stays in
the heap until it is due or until cancelled timers outnumber live ones, at which point the heap is
rebuilt. Memory is therefore bounded by twice the number of pending timers.
"""

import heapq
import math
from collections.abc import Callable

import anyio

from kube_actors.actor.loop.wait_queue import Library

_CANCELLED_MIN = 256
"""Number of cancelled timers up to which the heap is never rebuilt."""


def _no_op() -> None:
    """Stand in for a used callback, which often forms a reference cycle with its timer."""


class Timer:
    """A cancellable callback scheduled for a later time."""

    __slots__ = ("_action", "live", "timers")

    def __init__(self, timers: "Timers", action: Callable[[], None]) -> None:
        self.timers = timers
        self.live = True
        self._action = action

    def cancel(self) -> None:
        """Cancel the timer; no-op if it has already fired."""
        if self.live:
            self.live = False
            self._action = _no_op
            self.timers.count_cancelled()

    def fire(self) -> None:
        """Run the timer's callback. If it raises, the task that runs all timers fails."""
        action = self._action
        self._action = _no_op
        action()


class Timers:
    """A heap of timers, and the task that waits for the earliest one."""

    def __init__(self, library: Library) -> None:
        self.now = library.time
        self._wait_queue = library.parking()
        self._heap: list[tuple[float, int, Timer]] = []
        self._sequence = 0
        self._cancelled_count = 0
        self._asleep_until_s = -math.inf

    def after(self, delay_s: float, action: Callable[[], None]) -> Timer:
        """Run ``action`` in ``delay_s`` seconds; equal times keep their order."""
        timer = Timer(self, action)
        self.add(delay_s, timer)
        return timer

    def add(self, delay_s: float, timer: Timer) -> None:
        """Schedule an existing timer to fire in ``delay_s`` seconds.

        This is cheaper than ``after`` for subclasses of ``Timer``, which need no callback closure.
        """
        due_s = self.now() + delay_s
        self._sequence += 1
        heapq.heappush(self._heap, (due_s, self._sequence, timer))
        if due_s < self._asleep_until_s:
            self._wait_queue.wake()

    def count_cancelled(self) -> None:
        """Count a cancelled timer, and rebuild the heap if most timers are cancelled."""
        self._cancelled_count += 1
        if self._cancelled_count > _CANCELLED_MIN and self._cancelled_count * 2 > len(self._heap):
            self._heap = [entry for entry in self._heap if entry[2].live]
            heapq.heapify(self._heap)
            self._cancelled_count = 0

    def __len__(self) -> int:
        return len(self._heap)

    async def run(self) -> None:
        """Fire timers as their time comes, for ever."""
        while True:
            self._fire_due()
            until_s = self._heap[0][0] if self._heap else math.inf
            self._asleep_until_s = until_s
            with anyio.CancelScope(deadline=until_s):
                await self._wait_queue.wait()
            self._asleep_until_s = -math.inf

    def _fire_due(self) -> None:
        """Fire the timers that are due, and discard cancelled ones from the top of the heap."""
        now_s = self.now()
        while self._heap:
            due_s, _, timer = self._heap[0]
            if timer.live and due_s > now_s:
                break
            heapq.heappop(self._heap)
            if timer.live:
                timer.live = False
                timer.fire()
            else:
                self._cancelled_count -= 1
