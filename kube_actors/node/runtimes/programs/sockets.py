"""The sockets of a coroutine container, which end with it as those of a process do."""

from typing import Final, TypeVar

import anyio

from kube_actors.simulation.network import (
    ERROR,
    READABLE,
    DatagramSocket,
    Endpoint,
    Host,
    Stream,
    StreamSocket,
    connect,
    look_up,
)

_SWEEP_MIN: Final = 64
S = TypeVar("S", StreamSocket, DatagramSocket)


def check_port(port: object) -> None:
    """Raise TypeError or ValueError unless ``port`` is a port number."""
    if not isinstance(port, int):
        raise TypeError(f"a port must be an integer, not {port!r}")
    if not 0 <= port <= 0xFFFF:
        raise ValueError(f"a port must be from 0 to 65535, not {port}")


class Sockets:
    """Opens sockets on a host, and remembers them until they are closed."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self._open: list[StreamSocket | DatagramSocket] = []
        self._sweep_at = _SWEEP_MIN

    def add(self, socket: S) -> S:
        """Remember a socket, and return it."""
        if len(self._open) >= self._sweep_at:
            self._open = [known for known in self._open if not known.is_closed]
            self._sweep_at = _SWEEP_MIN + 2 * len(self._open)
        self._open.append(socket)
        return socket

    async def connect(self, name: str, port: int) -> Stream:
        """Open a TCP connection. Raises OSError."""
        stream = await connect(self.host, name, port)
        self.add(stream.socket)
        return stream

    def close(self, *, reset: bool) -> None:
        """Close what is still open. With ``reset``, connections are reset instead of ended."""
        sockets, self._open = self._open, []
        for socket in sockets:
            if socket.is_closed:
                continue
            if reset and isinstance(socket, StreamSocket):
                socket.abort()
            else:
                socket.close()


class UdpSocket:
    """A coroutine container's UDP socket. As a context manager, it is closed with its block."""

    def __init__(self, sockets: Sockets, port: int) -> None:
        self._host, self._socket = sockets.host, sockets.add(sockets.host.datagram())
        self._socket.bind(("::", port))
        self._changed = anyio.Event()
        self._socket.on_change = self._wake

    def _wake(self) -> None:
        self._changed.set()

    def __enter__(self) -> "UdpSocket":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def sendto(self, data: bytes, host: str, port: int) -> None:
        """Send one datagram to a Service or pod, by name or IP address. Raises OSError."""
        check_port(port)
        await anyio.lowlevel.checkpoint()
        addresses = await look_up(self._host, host)
        if self._socket.is_closed:
            raise anyio.ClosedResourceError
        self._socket.sendto(data, (addresses[0], port))

    async def receive(self) -> tuple[bytes, Endpoint]:
        """Wait for a datagram, and return it with its sender's IP address and port."""
        await anyio.lowlevel.checkpoint()
        while not self._socket.is_closed:
            if self._socket.events() & (READABLE | ERROR):
                return self._socket.recvfrom(0xFFFF)
            if self._changed.is_set():
                self._changed = anyio.Event()
            await self._changed.wait()
        raise anyio.ClosedResourceError

    def close(self) -> None:
        """Free the port. A task that waits in ``receive`` gets ClosedResourceError."""
        self._socket.close()
        self._changed.set()
