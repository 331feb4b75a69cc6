"""Simulated TCP for coroutines: anyio byte streams and listeners."""

from contextlib import suppress

import anyio
from anyio.abc import ByteStream
from anyio.lowlevel import checkpoint

from kube_actors.simulation.network.endpoints import HANG_UP, READABLE, WRITABLE, LookupTimeout
from kube_actors.simulation.network.hosts import Host
from kube_actors.simulation.network.tcp import BACKLOG_MAX, StreamSocket

_LOOKUP_TIMEOUT_S = 5.0


class _Waitable:
    def __init__(self, socket: StreamSocket) -> None:
        self.socket = socket
        self._changed: anyio.Event | None = None
        socket.on_change = self._wake

    def _wake(self) -> None:
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    async def wait(self, events: int) -> None:
        """Wait until the socket has one of ``events``, or has failed. It is a checkpoint."""
        if self._is_ready(events):
            await checkpoint()
        while not self._is_ready(events):
            self._changed = self._changed or anyio.Event()
            await self._changed.wait()
        if self.socket.is_closed:
            raise anyio.ClosedResourceError

    def _is_ready(self, events: int) -> bool:
        return self.socket.is_closed or bool(self.socket.events() & (events | HANG_UP))

    def close(self) -> None:
        """Close the socket. Tasks that wait for it get ClosedResourceError."""
        self.socket.close()
        self._wake()

    def abort(self) -> None:
        """Close the socket, and reset its connection."""
        self.socket.abort()
        self._wake()


class Stream(_Waitable, ByteStream):
    """A connection. A reset or timeout raises BrokenResourceError, whose cause is the OSError."""

    async def receive(self, max_bytes: int = 65536) -> bytes:
        """Return the next bytes. Raises EndOfStream."""
        await self.wait(READABLE)
        try:
            data = self.socket.recv(max_bytes)
        except OSError as error:
            raise anyio.BrokenResourceError from error
        if not data:
            raise anyio.EndOfStream
        return data

    async def send(self, item: bytes) -> None:
        """Send all of ``item``, and wait while the send buffer is full."""
        rest = memoryview(item)
        while rest:
            await self.wait(WRITABLE)
            try:
                rest = rest[self.socket.send(rest) :]
            except OSError as error:
                raise anyio.BrokenResourceError from error

    async def send_eof(self) -> None:
        """Tell the peer that nothing more will be sent."""
        with suppress(OSError):
            self.socket.shutdown()

    async def aclose(self) -> None:
        """Close the connection."""
        self.close()


class Listener(_Waitable):
    """A listening socket."""

    async def accept(self) -> Stream:
        """Wait for a connection."""
        await self.wait(READABLE)
        return Stream(self.socket.accept())


def listen(
    host: Host, port: int, *, ip: str = "", backlog: int = BACKLOG_MAX, plaintext: bool = False
) -> Listener:
    """Listen on all of a host's IPv4 addresses, or with the ``ip`` "::" on all. Raises OSError."""
    socket = host.stream()
    socket.plaintext = plaintext
    socket.bind((ip, port))
    socket.listen(backlog)
    return Listener(socket)


async def look_up(host: Host, name: str) -> list[str]:
    """Resolve a name, with the C library's timeouts. Raises ``socket.gaierror``."""
    with suppress(LookupTimeout):
        return host.resolve(name)
    await anyio.sleep(_LOOKUP_TIMEOUT_S)
    try:
        return host.resolve(name)
    except LookupTimeout:
        await anyio.sleep(_LOOKUP_TIMEOUT_S)
        raise


async def connect(host: Host, name: str, port: int) -> Stream:
    """Connect to the first address of ``name`` that answers. Raises OSError."""
    await checkpoint()
    *others, last = await look_up(host, name)
    for ip in others:
        with suppress(OSError):
            return await _connect(host, ip, port)
    return await _connect(host, last, port)


async def _connect(host: Host, ip: str, port: int) -> Stream:
    stream = Stream(host.stream())
    try:
        stream.socket.connect((ip, port))
        await stream.wait(WRITABLE)
        if error := stream.socket.take_error():
            raise error
    except BaseException:
        stream.close()
        raise
    return stream
