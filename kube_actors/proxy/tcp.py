"""Userspace TCP proxy for one frontend: accepts, picks a backend and relays with half-close.

If a backend refuses the connection, the next is tried: nothing has been sent yet, so the client
does not notice. Connections survive a route change (as with kube-proxy), and the removal of the
frontend for up to the drain time. A connection that was not closed cleanly by both ends is reset,
so that no client mistakes a partial response for a complete one.
"""

import logging
import socket
import struct

import anyio
from anyio.abc import ByteStream, SocketAttribute, TaskGroup

from kube_actors.actor.tcp import listen_tcp, rate_limited, serve_streams
from kube_actors.net.outbound import connect_tcp
from kube_actors.proxy.forwarding import Forwarding
from kube_actors.proxy.routing import Frontend, Route

CHUNK_BYTES = 65536
BACKLOG = 1024
RESET_ON_CLOSE = struct.pack("ii", 1, 0)
logger = logging.getLogger(__name__)


async def serve_tcp(
    frontend: Frontend, forwarding: Forwarding, connections: TaskGroup
) -> OSError | None:
    """Accept TCP connections at one Service address and proxy them to backends, until cancelled.

    The connections run in the task group ``connections``, so they outlive this function. Every
    node's proxy binds the same virtual address with SO_REUSEPORT, and the kernel spreads new
    connections among them. Returns the error if the address cannot be bound.
    """
    try:
        listener = await listen_tcp(
            frontend.address, frontend.port, reuse_port=True, backlog=BACKLOG
        )
    except OSError as error:
        return error
    async with listener:
        raw = listener.extra(SocketAttribute.raw_socket)
        await accept_all(raw, forwarding, connections)
    return None


async def accept_all(
    listener: socket.socket, forwarding: Forwarding, connections: TaskGroup
) -> None:
    """Relay each connection of a listening socket in ``connections``, until cancelled."""
    address, port = listener.getsockname()[:2]

    @rate_limited
    def log_accept_error(text: str) -> None:
        logger.warning("accepting at %s:%d failed: %s", address, port, text)

    async def handle(client: ByteStream) -> None:
        try:
            current = forwarding.route()
            if current is None or not await _relay(client, current, forwarding):
                _reset(client)
        except BaseException:
            _reset(client)
            raise

    await serve_streams(
        listener, handle, connections, forwarding.limits.connections_max, log_accept_error
    )


async def _relay(client: ByteStream, route: Route, forwarding: Forwarding) -> bool:
    """Relay one connection; return False if no backend accepted it or it broke."""
    peer = str(client.extra(SocketAttribute.remote_address)[0])
    for backend in forwarding.balancer.order(route, peer, forwarding.clock()):
        upstream = await _connect(backend, forwarding.limits.connect_timeout_s)
        if upstream is None:
            continue
        forwarding.balancer.used(route, peer, backend, forwarding.clock())
        whole = False
        try:
            whole = await splice(client, upstream)
        finally:
            if not whole:
                _reset(upstream)
            await anyio.aclose_forcefully(upstream)
        return whole
    return False


async def _connect(backend: tuple[str, int], timeout_s: float) -> ByteStream | None:
    try:
        with anyio.fail_after(timeout_s):
            return await connect_tcp(*backend)
    except OSError, TimeoutError:
        return None


def _reset(stream: ByteStream) -> None:
    raw = stream.extra(SocketAttribute.raw_socket)
    try:
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
    except OSError:
        # Closed already.
        return


async def splice(left: ByteStream, right: ByteStream) -> bool:
    """Relay bytes both ways until both sides reach EOF; return False if either side broke."""
    whole = True

    async def pump(source: ByteStream, sink: ByteStream) -> None:
        nonlocal whole
        if not await _copy(source, sink):
            whole = False
            pumps.cancel_scope.cancel()

    async with anyio.create_task_group() as pumps:
        pumps.start_soon(pump, left, right)
        pumps.start_soon(pump, right, left)
    return whole


async def _copy(source: ByteStream, sink: ByteStream) -> bool:
    try:
        try:
            while True:
                await sink.send(await source.receive(CHUNK_BYTES))
        except anyio.EndOfStream:
            await sink.send_eof()
    except OSError, anyio.BrokenResourceError, anyio.ClosedResourceError:
        return False
    return True
