"""Name resolution, and sockets that are bound to a resolved address.

anyio's functions for this wait for a thread of the host's pool: on asyncio, even for an IP address.
"""

import errno
import os
import socket
from contextlib import ExitStack
from functools import partial
from ipaddress import ip_address
from typing import Any, Final

import anyio
from anyio.abc import SocketListener, SocketStream, UDPSocket
from anyio.streams.stapled import MultiListener

from kube_actors.actor.loop import run_in_thread
from kube_actors.host import close_on_fork

SocketAddress = tuple[socket.AddressFamily, tuple[Any, ...]]
_PORT_TRIES: Final = 10


async def resolve(host: str | None, port: int, flags: int = 0) -> list[SocketAddress]:
    """Return a host's socket addresses with their families, best first. Raises OSError."""
    look_up = partial(socket.getaddrinfo, host, port, type=socket.SOCK_STREAM)
    try:
        ip_address(host or "::")
    except ValueError:
        found = await run_in_thread(partial(look_up, flags=flags), abandon_on_cancel=True)
    else:
        await anyio.lowlevel.checkpoint()
        found = look_up()
    return list(dict.fromkeys((each[0], each[4]) for each in found))


async def listen_tcp(
    host: str, port: int = 0, *, backlog: int = 1024, reuse_port: bool = False
) -> MultiListener[SocketStream]:
    """Listen on the same port of all of a host's addresses; 0 picks a port. Raises OSError."""
    addresses = sorted(await resolve(host, port, socket.AI_ADDRCONFIG))
    for tries_left in reversed(range(1 if port else _PORT_TRIES)):
        try:
            sockets = _listen_on_all(addresses, port, backlog, reuse_port)
            break
        except OSError as error:
            # A port that is free on the first address may be taken on another.
            if error.errno != errno.EADDRINUSE or not tries_left:
                raise
    return MultiListener([await SocketListener.from_socket(each) for each in sockets])


def _listen_on_all(
    addresses: list[SocketAddress], port: int, backlog: int, reuse_port: bool
) -> list[socket.socket]:
    sockets = []
    # On Windows, SO_REUSEADDR would let another process take the port.
    reuse = getattr(socket, "SO_EXCLUSIVEADDRUSE" if os.name == "nt" else "SO_REUSEADDR")
    with ExitStack() as on_failure:
        for family, (ip, _, *scope) in addresses:
            made = on_failure.enter_context(close_on_fork(socket.socket(family)))
            made.setblocking(False)
            made.setsockopt(socket.SOL_SOCKET, reuse, 1)
            if reuse_port:
                made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            if family == socket.AF_INET6:
                made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            made.bind((ip, port, *scope))
            made.listen(backlog)
            port = made.getsockname()[1]
            sockets.append(made)
        on_failure.pop_all()
    return sockets


async def bind_shared_udp(host: str, port: int) -> UDPSocket:
    """Bind a UDP socket with SO_REUSEPORT. Raises OSError."""
    family, address = (await resolve(host, port))[0]
    made = close_on_fork(socket.socket(family, socket.SOCK_DGRAM))
    try:
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        made.bind(address)
        return await UDPSocket.from_socket(made)
    except BaseException:
        made.close()
        raise


def is_loopback(host: str) -> bool:
    """Check whether a host is ``localhost`` or a loopback address, which may be in brackets."""
    try:
        return ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"
