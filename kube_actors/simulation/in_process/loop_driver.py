"""Drives the thread scheduler from a run's event loop: one round between two iterations."""

import heapq
import itertools
import math
from collections.abc import Callable
from random import Random
from typing import Final, Protocol

from kube_actors.simulation.processes.shim.scheduling import ScheduledThread, Scheduler, never

_BLOCKED_STEPS_MAX: Final = 100_000


class LoopClock(Protocol):
    """The virtual clock of an event loop."""

    def now(self) -> float:
        """Return the time. Any thread may call this."""

    def skip_to(self, when_s: float) -> None:
        """Let time pass without running the loop."""

    def wake_at(self, when_s: float) -> None:
        """Make the loop begin an iteration at that time."""


class _Timer:
    def __init__(self, action: Callable[[], object]) -> None:
        self.action = action

    def cancel(self) -> None:
        self.action = never


class LoopDriver(Scheduler):
    """Gives the scheduler an event loop's time, and has timers that fire while that is blocked."""

    def __init__(self, clock: LoopClock, seed: int) -> None:
        super().__init__(Random(f"{seed}/threads"))
        self._clock = clock
        self.timers: list[tuple[float, int, _Timer]] = []
        self._timer_sequence = itertools.count()
        self._wake_times_s: list[float] = []

    @property
    def current(self) -> ScheduledThread | None:
        """The thread that runs, or None if that is the event loop's."""
        return None if self.active is self.main else self.active

    def now(self) -> float:
        """Return the loop's time."""
        return self._clock.now()

    def idle(self, until_s: float) -> None:
        """Let time pass without running the loop."""
        self._clock.skip_to(until_s)

    def next_deadline_s(self) -> float:
        """Return the time of the next timer or timeout, or infinity."""
        return min(self.timers[0][0] if self.timers else math.inf, super().next_deadline_s())

    def after(self, delay_s: float, action: Callable[[], None], /) -> _Timer:
        """Call ``action`` in the loop's thread after a delay; equal times keep their order."""
        timer = _Timer(action)
        heapq.heappush(self.timers, (self.now() + delay_s, next(self._timer_sequence), timer))
        return timer

    def turn(self) -> bool:
        """Run what is due, and have the loop wake up for what is due next; True if a thread ran."""
        has_run = self.step()
        now_s = self.now()
        next_s = now_s if has_run else self.next_deadline_s()
        while self._wake_times_s and self._wake_times_s[-1] <= now_s:
            self._wake_times_s.pop()
        if next_s < (self._wake_times_s[-1] if self._wake_times_s else math.inf):
            self._wake_times_s.append(next_s)
            self._clock.wake_at(next_s)
        return has_run

    def step(self) -> bool:
        """Fire the due timers and run each thread that can continue; False if no thread could."""
        now_s = self.now()
        while self.timers and self.timers[0][0] <= now_s:
            heapq.heappop(self.timers)[2].action()
        return self.run_round()

    def wait(self, condition: Callable[[], object], timeout_s: float | None) -> bool:
        """Block the calling thread until ``condition`` holds, and return whether it does.

        The loop's thread blocks the loop, as it really would, while the other threads go on. It
        also returns False if they cannot end a wait that has no timeout.
        """
        deadline_s = math.inf if timeout_s is None else self.now() + timeout_s
        if self.active is not self.main:
            return self.wait_until(condition, deadline_s)
        steps = 0
        while not condition():
            if self.now() >= deadline_s:
                return False
            if not self.step() and not condition():
                next_s = min(deadline_s, self.next_deadline_s())
                steps = steps + 1
                if next_s == math.inf or (timeout_s is None and steps > _BLOCKED_STEPS_MAX):
                    return False
                self.idle(next_s)
        return True
