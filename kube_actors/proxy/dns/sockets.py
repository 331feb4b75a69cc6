"""The DNS server's UDP and TCP (RFC 7766) listeners.

A UDP query whose response is cached is served without starting a task. The caller owns the sockets,
so they and their queued queries survive a restart of the DNS actor.
"""

import logging
import socket
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Protocol

import anyio
from anyio.abc import ByteStream, TaskGroup

from kube_actors._base.frozen import frozen
from kube_actors.actor.tcp import rate_limited, serve_streams
from kube_actors.host import close_on_fork

PORT = 53
UNPRIVILEGED_PORT = 10053
QUERY_MAX = 4096
BATCH = 64
"""Packets handled before yielding to other tasks."""
NEW = 8
"""Cache misses allowed per batch; each costs twenty times as much as a hit."""
IN_FLIGHT_MAX = 512
CONNECTIONS_MAX = 128
IDLE_S = 10.0
logger = logging.getLogger(__name__)


class Answerer(Protocol):
    """A query handler: returns the response to a packet, or None to send nothing."""

    def __call__(self, packet: bytes, /, *, tcp: bool) -> Awaitable[bytes | None]:
        """Handle one packet; may wait as long as needed."""


@frozen
class DnsSockets:
    """The UDP and TCP sockets of one address and port."""

    address: str
    port: int
    udp: socket.socket
    tcp: socket.socket

    def close(self) -> None:
        """Close both sockets."""
        self.udp.close()
        self.tcp.close()


def open_sockets(address: str, make: Callable[[int], socket.socket] | None = None) -> DnsSockets:
    """Open the DNS server's UDP and TCP sockets on port 53, or on a high port if that fails.

    Port 53 may be privileged or in use. ``make`` is an optional function that creates a socket of a
    given type. Raises OSError if the address cannot be bound.
    """
    for port in (PORT, UNPRIVILEGED_PORT):
        try:
            return _open(address, port, make)
        except OSError as error:
            logger.debug("DNS cannot listen on %s:%d: %s", address, port, error)
    return _open(address, 0, make)


def _open(address: str, port: int, make: Callable[[int], socket.socket] | None) -> DnsSockets:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    udp, tcp = map(make or partial(socket.socket, family), (socket.SOCK_DGRAM, socket.SOCK_STREAM))
    try:
        tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        tcp.bind((address, port))
        port = tcp.getsockname()[1]
        udp.bind((address, port))
        tcp.listen(128)
        for each in (udp, tcp):
            close_on_fork(each).setblocking(False)
    except OSError:
        udp.close()
        tcp.close()
        raise
    return DnsSockets(address, port, udp, tcp)


async def serve_udp(
    sock: socket.socket, find: Callable[[bytes], bytes | None], answer: Answerer
) -> None:
    """Serve DNS queries on a UDP socket until cancelled.

    The function ``find`` looks up a cached response, and ``answer`` resolves the other queries.
    While ``IN_FLIGHT_MAX`` queries are being resolved, further uncached ones are dropped.
    """
    in_flight = 0

    async def reply(packet: bytes, client: tuple[Any, ...]) -> None:
        nonlocal in_flight
        try:
            answered = await answer(packet, tcp=False)
            if answered is not None:
                _send(sock, answered, client)
        finally:
            in_flight -= 1

    async with anyio.create_task_group() as tasks:
        while True:
            await anyio.wait_readable(sock)
            new = 0
            for _ in range(BATCH):
                try:
                    packet, client = sock.recvfrom(QUERY_MAX)
                except OSError:
                    break
                known = find(packet)
                if known is not None:
                    _send(sock, known, client)
                elif in_flight < IN_FLIGHT_MAX:
                    in_flight += 1
                    tasks.start_soon(reply, packet, client)
                    new += 1
                    if new >= NEW:
                        break


def _send(sock: socket.socket, packet: bytes, client: tuple[Any, ...]) -> None:
    try:
        sock.sendto(packet, client)
    except OSError:
        # The buffer is full or the client is gone; a client that still waits will retry.
        return


async def serve_tcp(listener: socket.socket, answer: Answerer, connections: TaskGroup) -> None:
    """Accept TCP connections until cancelled; idle ones are closed."""

    @rate_limited
    def trouble(text: str) -> None:
        logger.warning("accepting DNS connections failed: %s", text)

    async def handle(client: ByteStream) -> None:
        try:
            await _converse(client, answer)
        except OSError, anyio.BrokenResourceError, anyio.EndOfStream, TimeoutError:
            return

    await serve_streams(listener, handle, connections, CONNECTIONS_MAX, trouble)


async def _converse(client: ByteStream, answer: Answerer) -> None:
    received = b""
    while True:
        with anyio.fail_after(IDLE_S):
            while len(received) < 2 or len(received) < 2 + int.from_bytes(received[:2]):
                received += await client.receive(QUERY_MAX)
        size = int.from_bytes(received[:2])
        if size > QUERY_MAX:
            return
        packet, received = received[2 : 2 + size], received[2 + size :]
        answered = await answer(packet, tcp=True)
        if answered is None:
            return
        with anyio.fail_after(IDLE_S):
            await client.send(len(answered).to_bytes(2) + answered)
