"""Runs a run's threads one at a time, between the iterations of its event loop.

A thread runs until it waits, so computing takes no virtual time. The seed orders the threads that
can continue.
"""

import _thread
import heapq
import itertools
import math
from collections.abc import Callable
from random import Random
from typing import Any, Final, Protocol, TypeVar

T = TypeVar("T")

_acquire: Final = _thread.LockType.acquire
_EXITS_MAX: Final = 10
_BLOCKED_STEPS_MAX: Final = 100_000


class LoopClock(Protocol):
    """The virtual clock of an event loop."""

    def now(self) -> float:
        """Return the time. Any thread may call this."""

    def skip_to(self, when_s: float) -> None:
        """Let time pass without running the loop."""

    def wake_at(self, when_s: float) -> None:
        """Make the loop begin an iteration at that time."""


def never() -> bool:
    """Return False: the condition of a wait that only its timeout ends."""
    return False


def _baton() -> _thread.LockType:
    """Return a held lock. A thread blocks on it until another releases it to hand over control."""
    lock = _thread.allocate_lock()
    _acquire(lock)
    return lock


class Worker:
    """A thread of the run, other than the event loop's. ``join`` waits for its real end."""

    def __init__(self, join: Callable[[], None]) -> None:
        self.join = join
        self.baton = _baton()
        self.condition: Callable[[], object] = never
        self.deadline_s = 0.0
        self.request: Callable[[], None] | None = None
        self.is_done = self.is_killed = False


class _Timer:
    def __init__(self, action: Callable[[], object]) -> None:
        self.action = action

    def cancel(self) -> None:
        self.action = never


class Scheduler:
    """The threads and timers of a run. ``current`` is None while the event loop's thread runs."""

    def __init__(self, clock: LoopClock, seed: int) -> None:
        self.now = clock.now
        self._clock = clock
        self.workers: list[Worker] = []
        self.current: Worker | None = None
        self.timers: list[tuple[float, int, _Timer]] = []
        self._random = Random(f"{seed}/threads")
        self._baton = _baton()
        self._timer_sequence = itertools.count()
        self._wake_times_s: list[float] = []

    def after(self, delay_s: float, action: Callable[[], None], /) -> _Timer:
        """Call ``action`` in the loop's thread after a delay; equal times keep their order."""
        timer = _Timer(action)
        heapq.heappush(self.timers, (self.now() + delay_s, next(self._timer_sequence), timer))
        return timer

    def turn(self) -> bool:
        """Run what is due, and have the loop wake up for what is due next; True if a thread ran."""
        has_run = self.step()
        next_s = self.now() if has_run else self._next_deadline_s()
        while self._wake_times_s and self._wake_times_s[-1] <= self.now():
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
        runnable = [
            worker for worker in self.workers if worker.deadline_s <= now_s or worker.condition()
        ]
        self._random.shuffle(runnable)
        for worker in runnable:
            self._resume(worker)
        return bool(runnable)

    def wait(self, condition: Callable[[], object], timeout_s: float | None) -> bool:
        """Block the calling thread until ``condition`` holds, and return whether it does.

        The loop's thread blocks the loop, as it really would, while the other threads go on. It
        also returns False if they cannot end a wait that has no timeout.
        """
        deadline_s = math.inf if timeout_s is None else self.now() + timeout_s
        steps = 0
        while not condition():
            if self.now() >= deadline_s:
                return False
            if worker := self.current:
                worker.condition = condition
                worker.deadline_s = deadline_s
                self._suspend(worker)
            elif not self.step() and not condition():
                next_s = min(deadline_s, self._next_deadline_s())
                steps = steps + 1
                if next_s == math.inf or (timeout_s is None and steps > _BLOCKED_STEPS_MAX):
                    return False
                self._clock.skip_to(next_s)
        return True

    def in_loop_thread(self, function: Callable[..., T], *args: Any) -> T:
        """Call a function that may touch the event loop, from any of the run's threads."""
        if (worker := self.current) is None:
            return function(*args)
        results: list[T] = []
        errors: list[Exception] = []

        def request() -> None:
            try:
                results.append(function(*args))
            except Exception as error:
                errors.append(error)

        worker.request = request
        self._baton.release()
        _acquire(worker.baton)
        if errors:
            raise errors.pop()
        return results[0]

    def run_worker(self, worker: Worker, body: Callable[[], None]) -> None:
        """Run ``body`` as ``worker``. Call it in the new thread."""
        _acquire(worker.baton)
        try:
            body()
        finally:
            worker.is_done = True
            self._baton.release()

    def kill_workers(self) -> None:
        """Raise SystemExit in the threads that still wait. One that ignores it never runs again."""
        for _ in range(_EXITS_MAX):
            for worker in [*self.workers]:
                worker.is_killed = True
                self._resume(worker)

    def _next_deadline_s(self) -> float:
        timer_s = self.timers[0][0] if self.timers else math.inf
        return min([timer_s, *(worker.deadline_s for worker in self.workers)])

    def _suspend(self, worker: Worker) -> None:
        self._baton.release()
        _acquire(worker.baton)
        if worker.is_killed:
            raise SystemExit

    def _resume(self, worker: Worker) -> None:
        """Run a worker until it waits or ends, serving its ``in_loop_thread`` calls meanwhile."""
        while True:
            self.current = worker
            worker.request = None
            worker.baton.release()
            try:
                _acquire(self._baton)
            except BaseException:
                # Ctrl-C or a test's timeout: the thread may never wait, so it is given up.
                worker.is_done = True
                self.workers.remove(worker)
                raise
            finally:
                self.current = None
            if not self._serve_request(worker):
                break
        if worker.is_done:
            self.workers.remove(worker)
            worker.join()

    def _serve_request(self, worker: Worker) -> bool:
        if worker.request:
            worker.request()
        return worker.request is not None
