"""Outgoing connections, and the routing table that picks the namespace for each socket.

The table is process-wide. That is safe because no two clusters on a host share addresses, and they
come from a range that the machine does not use.
"""

import errno
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_address

import anyio
from anyio.abc import ByteStream, ConnectedUDPSocket

from kube_actors.actor.tcp import BareStream, resolve
from kube_actors.host import close_on_fork
from kube_actors.net.outbound.guard import SimulatedAddress, check_destination

ROUTES: dict[IPv4Network | IPv6Network, Callable[[int], socket.socket]] = {}
HOMES: dict[str, Callable[[int], socket.socket]] = {}
"""Maps a pod's or node's address to a factory of stream sockets in its namespace."""
_HEAD_START_S = 0.25


def is_in_namespaces(address: str) -> bool:
    """Check whether connections to an IP address start in a cluster's network namespaces.

    Such an address is real and stays on this machine, even if it is in a private range.
    """
    try:
        parsed = ip_address(address)
    except ValueError:
        return False
    return any(parsed in cidr for cidr in tuple(ROUTES))


def _socket_for(host: str, kind: int) -> socket.socket | None:
    with suppress(ValueError):
        fitting = (each for each in tuple(ROUTES) if ip_address(host) in each)
        return ROUTES[max(fitting, key=lambda each: each.prefixlen)](kind)
    return None


async def connect_tcp(host: str, port: int, *, guarded: bool = True) -> ByteStream:
    """Open a TCP connection like ``anyio.connect_tcp``, but also reach pods and Services.

    Raises OSError, or its subclass ``SimulatedAddress`` for the made-up address of a simulated
    object. ``guarded=False`` skips that check. It is for addresses from the cluster's own
    configuration, which must stay reachable whatever API objects exist.
    """
    if guarded and not is_in_namespaces(host):
        check_destination(host)
    try:
        family = socket.AF_INET6 if ip_address(host).version == 6 else socket.AF_INET
    except ValueError:
        return await _connect_by_name(host, port)
    await anyio.lowlevel.checkpoint()
    return await connect_socket(
        _socket_for(host, socket.SOCK_STREAM) or socket.socket(family), host, port
    )


async def _connect_by_name(host: str, port: int) -> ByteStream:
    """Race a name's addresses, each with a head start over the next (RFC 8305)."""
    addresses = await resolve(host, port)
    streams: list[ByteStream] = []
    errors: list[OSError] = []

    async def attempt(family: int, ip: str, failed: anyio.Event) -> None:
        try:
            streams.append(await connect_socket(socket.socket(family), ip, port))
            tasks.cancel_scope.cancel()
        except OSError as error:
            errors.append(error)
            failed.set()

    try:
        async with anyio.create_task_group() as tasks:
            for family, address in addresses:
                tasks.start_soon(attempt, family, address[0], failed := anyio.Event())
                with anyio.move_on_after(_HEAD_START_S):
                    await failed.wait()
        if not streams:
            raise errors[0]
        return streams.pop(0)
    finally:
        for unused in streams:
            await anyio.aclose_forcefully(unused)


async def connect_within(host: str, port: int) -> ByteStream:
    """Connect to a port of the pod or node at ``host``, even if it listens only on localhost.

    Raises OSError.
    """
    for family, loopback in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        if home := HOMES.get(host):
            with suppress(OSError):
                return await connect_socket(home(family), loopback, port)
    return await connect_tcp(host, port)


async def connect_socket(made: socket.socket, host: str, port: int) -> ByteStream:
    """Connect the stream socket ``made`` to a server; on failure, close it and raise OSError."""
    try:
        close_on_fork(made).setblocking(False)
        if (number := made.connect_ex((host, port))) in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            await anyio.wait_writable(made)
            number = made.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if number:
            raise OSError(number, os.strerror(number))
        return BareStream(made)
    except BaseException:
        made.close()
        raise


def connection_error_reason(error: BaseException) -> str:
    """Return why a connection failed, worded like Go's errors."""
    cause = error.__cause__
    if isinstance(cause, ExceptionGroup):
        cause = cause.exceptions[0]
    found = cause if isinstance(cause, OSError) else error
    if isinstance(found, SimulatedAddress):
        return str(found.strerror)
    if isinstance(found, ConnectionRefusedError):
        return "connection refused"
    text = found.strerror if isinstance(found, OSError) and found.strerror else str(found)
    return text.lower()


async def connect_udp(host: str, port: int) -> ConnectedUDPSocket:
    """Open a connected UDP socket as anyio does, but also reach pods and Services.

    Raises OSError.
    """
    if not is_in_namespaces(host):
        check_destination(host)
    family, address = (await resolve(host, port))[0]
    made = _socket_for(host, socket.SOCK_DGRAM) or socket.socket(family, socket.SOCK_DGRAM)
    try:
        made.connect(address)
        return await ConnectedUDPSocket.from_socket(made)
    except BaseException:
        made.close()
        raise
