"""A reusable wake-up signal, like a condition variable without a lock."""

import anyio


class Signal:
    """Wakes waiting tasks at the next ``notify``; they must then recheck their condition."""

    __slots__ = ("_event",)

    def __init__(self) -> None:
        self._event: anyio.Event | None = None

    def notify(self) -> None:
        """Wake the waiting tasks; if there are none, the notification is lost."""
        event, self._event = self._event, None
        if event is not None:
            event.set()

    async def wait(self) -> None:
        """Wait for the next ``notify``. Check the condition first: it may already be true."""
        if self._event is None:
            self._event = anyio.Event()
        await self._event.wait()
