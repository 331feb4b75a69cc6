"""Socket readers optimized for repeated reads.

anyio registers a socket with the kernel before each wait and unregisters it afterwards, which on
asyncio costs a twentieth of a request. So on asyncio the socket stays registered until data arrives
with no reader waiting. It is read inside the callback, or the loop would report it as ready a
second time.
"""

import asyncio
import socket
from asyncio.proactor_events import BaseProactorEventLoop
from collections.abc import Callable

import anyio
import sniffio


class ReadWaiter:
    """Reader of one socket, for one task at a time; ``close`` it before closing the socket."""

    __slots__ = ("_sock",)

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock

    async def receive(self, max_bytes: int) -> bytes:
        """Wait for data and return it, or b"" at end of file. Raises OSError,
        ClosedResourceError.
        """
        while True:
            await anyio.wait_readable(self._sock)
            if self._sock.fileno() < 0:
                raise anyio.ClosedResourceError
            try:
                return self._sock.recv(max_bytes)
            except BlockingIOError:
                continue

    def when_readable(self, callback: Callable[[], None] | None) -> None:
        """Wait for input without a task: call ``callback`` once, when there may be data to read.

        The callback may start a task that reads. On trio it is called immediately. Passing None
        removes it.
        """
        if callback is not None:
            callback()

    def close(self) -> None:
        """Raise ClosedResourceError in tasks waiting to read or write the socket."""
        anyio.notify_closing(self._sock)


class _AsyncioReadWaiter(ReadWaiter):
    __slots__ = ("_callback", "_is_registered", "_loop", "_max_bytes", "_result", "_waiter")

    def __init__(self, sock: socket.socket) -> None:
        super().__init__(sock)
        self._loop = asyncio.get_running_loop()
        self._is_registered = False
        self._max_bytes = 0
        self._callback: Callable[[], None] | None = None
        self._waiter: asyncio.Future[None] | None = None
        # Not stored in the future: a reader cancelled in the same iteration would lose the data.
        self._result: bytes | Exception | None = None

    async def receive(self, max_bytes: int) -> bytes:
        """Return data left from an earlier read, or wait until ``_on_readable`` has read more."""
        if self._waiter is not None:
            raise anyio.BusyResourceError("reading from")
        self._max_bytes = max_bytes
        self._waiter = self._loop.create_future()
        try:
            if self._result is not None:
                await anyio.lowlevel.checkpoint()
            else:
                self._register()
                await self._waiter
        finally:
            self._waiter = None
        result, self._result = self._result, None
        if isinstance(result, Exception):
            raise result
        assert result is not None
        if len(result) > max_bytes:
            result, self._result = result[:max_bytes], result[max_bytes:]
        return result

    def when_readable(self, callback: Callable[[], None] | None) -> None:
        if callback is not None and self._result is not None:
            callback()
            return
        self._callback = callback
        if callback is not None:
            self._register()

    def _on_readable(self) -> None:
        """Run the one-shot callback, then read for the waiting task; unregister if none waits."""
        if self._callback is not None:
            callback, self._callback = self._callback, None
            # Outside of a task anyio cannot tell which loop runs; this holds for the callback only.
            sniffio.current_async_library_cvar.set("asyncio")
            callback()
        if self._waiter is None or self._waiter.done() or self._result is not None:
            self._unregister()
            return
        try:
            self._result = self._sock.recv(self._max_bytes)
        except BlockingIOError:
            return
        except (OSError, MemoryError) as error:
            self._result = error
        self._waiter.set_result(None)

    def _register(self) -> None:
        if not self._is_registered:
            self._loop.add_reader(self._sock.fileno(), self._on_readable)
            self._is_registered = True

    def _unregister(self) -> None:
        if self._is_registered:
            self._is_registered = False
            self._loop.remove_reader(self._sock.fileno())

    def close(self) -> None:
        self._unregister()
        super().close()
        self._result = anyio.ClosedResourceError()
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)


def create_read_waiter(sock: socket.socket) -> ReadWaiter:
    """Create the ``ReadWaiter`` for a non-blocking socket on the running loop."""
    if sniffio.current_async_library() == "trio":
        return ReadWaiter(sock)
    # Windows' default loop has no ``add_reader``.
    proactor = isinstance(asyncio.get_running_loop(), BaseProactorEventLoop)
    return ReadWaiter(sock) if proactor else _AsyncioReadWaiter(sock)
