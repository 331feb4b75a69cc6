"""Userspace UDP proxy for one frontend: each client gets a session with its own backend socket.

A session ends after an idle timeout, or as soon as its backend leaves the route, since UDP has no
connection to drain. The number of sessions is bounded; the longest idle is evicted.
"""

import os
from collections import OrderedDict
from socket import socket as raw_socket

import anyio
from anyio.abc import ConnectedUDPSocket, SocketAttribute, TaskGroup, UDPSocket

from kube_actors.actor.tcp import bind_shared_udp
from kube_actors.net.outbound import connect_udp
from kube_actors.proxy.balancer import Backend
from kube_actors.proxy.forwarding import Forwarding
from kube_actors.proxy.routing import Frontend, Route

Client = tuple[str, int]


class _Session:
    def __init__(self, backend: Backend, upstream: ConnectedUDPSocket) -> None:
        self.backend = backend
        self.upstream = upstream
        self.used_s = anyio.current_time()


async def serve_udp(frontend: Frontend, forwarding: Forwarding) -> OSError | None:
    """Proxy UDP datagrams between one Service address and its backends, until cancelled.

    Returns the error if the address cannot be bound.
    """
    try:
        socket = await bind_shared_udp(frontend.address, frontend.port)
    except OSError as error:
        return error
    await relay_datagrams(socket, forwarding)
    return None


async def relay_datagrams(socket: UDPSocket, forwarding: Forwarding) -> None:
    """Relay the datagrams of a bound socket until cancelled, and then close it."""
    sessions: OrderedDict[Client, _Session] = OrderedDict()
    async with socket, anyio.create_task_group() as tasks:
        tasks.start_soon(_expire, sessions, forwarding.limits.session_idle_s)
        try:
            async for packet, client in socket:
                current = forwarding.route()
                if current is None:
                    continue
                while len(sessions) >= forwarding.limits.sessions_max and client not in sessions:
                    await _end(sessions, next(iter(sessions)))
                session = await _session(socket, sessions, client, current, forwarding, tasks)
                if session is not None:
                    session.used_s = anyio.current_time()
                    try:
                        await _send(session.upstream, packet, session.backend)
                    except OSError, anyio.BrokenResourceError, anyio.ClosedResourceError:
                        await _end(sessions, client)
        finally:
            with anyio.CancelScope(shield=True):
                for client in list(sessions):
                    await _end(sessions, client)
            tasks.cancel_scope.cancel()


async def _session(
    socket: UDPSocket,
    sessions: "OrderedDict[Client, _Session]",
    client: Client,
    route: Route,
    forwarding: Forwarding,
    tasks: TaskGroup,
) -> _Session | None:
    known = sessions.get(client)
    if known is not None:
        if known.backend in route.backends:
            sessions.move_to_end(client)
            return known
        await _end(sessions, client)
    order = forwarding.balancer.order(route, client[0], forwarding.clock())
    if not order:
        return None
    host, port = order[0]
    try:
        upstream = await connect_udp(host, port)
    except OSError:
        return None
    forwarding.balancer.used(route, client[0], order[0], forwarding.clock())
    session = sessions[client] = _Session(order[0], upstream)
    tasks.start_soon(_answers, socket, sessions, client, session)
    return session


async def _send(end: UDPSocket | ConnectedUDPSocket, packet: bytes, to: Client) -> None:
    if not packet:
        # uvloop silently drops empty datagrams.
        with raw_socket(fileno=os.dup(end.extra(SocketAttribute.raw_socket).fileno())) as raw:
            raw.sendto(packet, to)
    elif isinstance(end, UDPSocket):
        await end.sendto(packet, *to)
    else:
        await end.send(packet)


async def _answers(
    socket: UDPSocket, sessions: "OrderedDict[Client, _Session]", client: Client, session: _Session
) -> None:
    while True:
        try:
            packet = await session.upstream.receive()
        except anyio.ClosedResourceError, anyio.EndOfStream:
            return
        except OSError, anyio.BrokenResourceError:
            # ICMP "port unreachable" surfaces here. End the session, or a client that keeps sending
            # would keep it alive without a backend.
            if sessions.get(client) is session:
                await _end(sessions, client)
            return
        session.used_s = anyio.current_time()
        try:
            await _send(socket, packet, client)
        except OSError, anyio.BrokenResourceError, anyio.ClosedResourceError:
            # UDP may lose datagrams, so keep relaying.
            continue


async def _expire(sessions: "OrderedDict[Client, _Session]", idle_s: float) -> None:
    while True:
        await anyio.sleep(idle_s / 2)
        now_s = anyio.current_time()
        for client, session in list(sessions.items()):
            if now_s - session.used_s > idle_s:
                await _end(sessions, client)


async def _end(sessions: "OrderedDict[Client, _Session]", client: Client) -> None:
    session = sessions.pop(client, None)
    if session is not None:
        await session.upstream.aclose()
