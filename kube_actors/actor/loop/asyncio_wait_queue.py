"""The asyncio implementation of the wait queue and one-shot future, built on bare futures."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from kube_actors.actor.loop.wait_queue import Slot, WaitQueue


class AsyncioWaitQueue:
    """A FIFO queue of waiting asyncio tasks. ``new`` creates the future that each one waits on."""

    __slots__ = ("_create_future", "_waiting")

    def __init__(self, new: Callable[[], "asyncio.Future[None]"]) -> None:
        self._create_future = new
        # There are usually one or two waiters, and a list takes an eighth of a deque's memory.
        self._waiting: list[asyncio.Future[None]] = []

    async def wait(self) -> None:
        """Wait until ``wake`` or ``wake_all`` wakes this task.

        If the task is cancelled just after it was woken, the next waiting task is woken instead.
        """
        future = self._create_future()
        self._waiting.append(future)
        woken = False
        try:
            await future
            woken = True
        finally:
            if not woken:
                if future.cancelled() or not future.done():
                    self._waiting.remove(future)
                else:
                    self.wake()

    def wake(self) -> None:
        """Wake the first task that is not being cancelled."""
        waiting = self._waiting
        while waiting:
            future = waiting[0]
            if not future.done():
                del waiting[0]
                future.set_result(None)
                return
            # This waiter was cancelled but has not removed itself yet: move it to the back.
            waiting.append(waiting.pop(0))
            if all(waiter.done() for waiter in waiting):
                return

    def wake_all(self) -> None:
        """Wake all waiting tasks, except those that are being cancelled."""
        for future in list(self._waiting):
            if not future.done():
                self._waiting.remove(future)
                future.set_result(None)


class AsyncioLibrary:
    """Provides time, sleep, futures and wait queues on the running asyncio loop.

    The constructor raises RuntimeError if no loop is running.
    """

    def __init__(self) -> None:
        loop = asyncio.get_running_loop()
        self._create_future = loop.create_future
        self.time = loop.time
        self.sleep = asyncio.sleep

    def slot(self) -> Slot:
        """Create a one-shot future, which on asyncio is a plain ``asyncio.Future``."""
        return self._create_future()

    def parking(self) -> WaitQueue:
        """Create a wait queue on this loop."""
        return AsyncioWaitQueue(self._create_future)

    def begin_task(self, run: Callable[[], Coroutine[Any, Any, None]], /) -> object:
        """Start a detached task. Keep the result, because asyncio holds only a weak reference."""
        return asyncio.ensure_future(run())
