"""A reusable wake-up signal, like a condition variable without a lock."""

from kube_actors.actor.loop import WaitQueue, running_library


class Signal:
    """Wakes waiting tasks at the next ``notify``; they must then recheck their condition."""

    __slots__ = ("_waiting",)

    def __init__(self) -> None:
        self._waiting: WaitQueue | None = None

    def notify(self) -> None:
        """Wake the waiting tasks; if there are none, the notification is lost."""
        if self._waiting is not None:
            self._waiting.wake_all()

    async def wait(self) -> None:
        """Wait for the next ``notify``. Check the condition first: it may already be true."""
        if self._waiting is None:
            self._waiting = running_library().parking()
        await self._waiting.wait()
