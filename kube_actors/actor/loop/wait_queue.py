"""Wait queue and future interfaces, implemented for both asyncio and trio.

``Slot`` is a one-shot future for one waiter. ``WaitQueue`` is a FIFO wait queue, like trio's
ParkingLot. Both use the backend's own primitives, because they are on the path of every message and
an anyio event costs several times as much. They are not thread-safe, and neither backend detects a
wake-up from another thread.
"""

from collections.abc import Awaitable, Callable, Coroutine, Generator
from typing import Any, Protocol


class Slot(Protocol):
    """One-shot future, awaited by one task and set at most once."""

    def set_result(self, result: Any, /) -> None:
        """Set the result and wake the waiting task; check ``done`` first."""

    def done(self) -> bool:
        """Check whether it is too late to set a result: one is set, or the waiter is gone."""

    def __await__(self) -> Generator[Any, Any, Any]: ...


class WaitQueue(Protocol):
    """FIFO wait queue of tasks."""

    def wait(self) -> Awaitable[None]:
        """Wait until woken; a wake-up for a cancelled task goes to the next one."""

    def wake(self) -> None:
        """Wake the task that has waited longest. If no task is waiting, the call has no effect."""

    def wake_all(self) -> None:
        """Wake every task that waits now."""


class Library(Protocol):
    """Event loop backend (asyncio or trio), detected once per actor system."""

    def slot(self) -> Slot:
        """Create a one-shot future."""

    def parking(self) -> WaitQueue:
        """Create a wait queue."""

    def time(self) -> float:
        """Read the event loop's clock, in seconds; only differences mean anything."""

    async def sleep(self, seconds: float, /) -> None:
        """Sleep for a duration above 0; meant for endless loops that sleep often."""

    def begin_task(self, run: Callable[[], Coroutine[Any, Any, None]], /) -> object:
        """Start a detached task, which is cancelled when the loop ends.

        It must not raise. Keep a reference to the return value while the task may run.
        """
