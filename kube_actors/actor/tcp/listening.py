"""Taking connections in, with TLS or without: none is lost when who accepts is cancelled.

asyncio's ``sock_accept`` and what is built on it lose a connection that comes in the turn of the
loop in which the waiting is cancelled: it was accepted, and nobody is told. Here the waiting can be
cancelled, and accepting is one step.
"""

import contextlib
import errno
import os
import socket
import ssl
from collections.abc import Callable, Coroutine
from typing import Any

import anyio
from anyio.abc import (
    AnyByteStream,
    ByteStream,
    Listener,
    SocketAttribute,
    TaskGroup,
)
from anyio.streams.tls import TLSStream

from kube_actors.actor.tcp.bare_stream import BareStream, SecureStream
from kube_actors.actor.tcp.config import Endpoint
from kube_actors.actor.tcp.rate_limited_log import seldom
from kube_actors.host import close_on_fork, descriptors_max

SHORTAGE_S = 0.1
"""Pause before accepting again when that failed."""
SPARE = 64
"""Descriptors, or an eighth of what a process may have if that is less, that no client gets: the
disk needs some to go on, and so do the other members."""
AT_ONCE = 64
"""So many connections are taken in together, where others keep the loop busy."""
_ITS_END = (errno.EBADF, errno.EINVAL, errno.ENOTSOCK)


async def listening(endpoint: Endpoint) -> socket.socket:
    """Open a listening socket that does not block; raises OSError when it cannot be bound.

    An empty host means every address of the machine, port 0 one that is free.
    """
    host, port = endpoint
    found = await anyio.getaddrinfo(host or None, port, type=socket.SOCK_STREAM)
    family, kind, protocol, _, address = found[0]
    listener = close_on_fork(socket.socket(family, kind, protocol))
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.setblocking(False)
        listener.bind(address)
        listener.listen(128)
    except OSError:
        listener.close()
        raise
    return listener


async def accept(
    listener: socket.socket, trouble: Callable[[str], None], *, spare: int = 0
) -> tuple[socket.socket, str]:
    """Return the next connection and its peer's host.

    ``trouble`` is told why one could not be accepted, which is then tried again; so it is when no
    more than ``spare`` descriptors are left. Raises OSError when ``listener``, which does not
    block, is no listening socket any more.
    """
    while True:
        await anyio.wait_readable(listener)
        try:
            if spare:
                _leave_spare(listener, spare)
            sock, address = listener.accept()
        except (BlockingIOError, InterruptedError):
            continue
        except OSError as error:
            if error.errno in _ITS_END:
                raise
            # Out of file descriptors, or the peer left between SYN and accept.
            trouble(error.strerror or str(error))
            await anyio.sleep(SHORTAGE_S)
        else:
            # A Unix socket's peer has no address.
            return close_on_fork(sock), str(address[0]) if address else ""


def _leave_spare(listener: socket.socket, spare: int) -> None:
    """Raise OSError if hardly more than ``spare`` descriptors are left: the lowest is given out."""
    if (most := descriptors_max()) is None:
        return
    lowest = os.dup(listener.fileno())
    os.close(lowest)
    if lowest >= most - min(spare, most // 8):
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))


async def accept_stream(listener: socket.socket, trouble: Callable[[str], None]) -> ByteStream:
    """Like ``accept``, for clients, who read and write a stream."""
    while True:
        sock, _ = await accept(listener, trouble, spare=SPARE)
        stream = _streaming(sock)
        if stream is not None:
            return stream


def _streaming(sock: socket.socket) -> ByteStream | None:
    """Return the stream of a connection, None if its peer has gone again."""
    try:
        return BareStream(sock)
    except OSError:
        sock.close()
        return None


def _waiting(listener: socket.socket) -> list[socket.socket]:
    """Accept who else is there; what is in the way is told by the next ``accept``."""
    found: list[socket.socket] = []
    with contextlib.suppress(OSError):
        while len(found) < AT_ONCE:
            _leave_spare(listener, SPARE)
            found.append(close_on_fork(listener.accept()[0]))
    return found


async def serve(
    listener: Listener[Any],
    handle: Callable[[ByteStream], Coroutine[Any, Any, None]],
    connections: TaskGroup,
    trouble: Callable[[str], None],
) -> None:
    """Run ``handle`` in ``connections`` for each connection, until cancelled; closes ``listener``.

    ``listener`` is what ``anyio.create_tcp_listener`` made, one of a Unix socket, or one without
    sockets, which serves by itself.
    """
    tell = seldom(trouble)

    async def take_from(one: socket.socket) -> None:
        while True:
            first, _ = await accept(one, tell, spare=SPARE)
            # A turn of the loop is long while others are served: one by one, a newcomer would wait
            # for all who came before.
            for stream in filter(None, map(_streaming, (first, *_waiting(one)))):
                connections.start_soon(handle, stream)

    async with listener, anyio.create_task_group() as accepting:
        for single in getattr(listener, "listeners", (listener,)):
            raw = single.extra(SocketAttribute.raw_socket, None)
            if raw is None:
                accepting.start_soon(single.serve, handle, connections)
            else:
                accepting.start_soon(take_from, close_on_fork(raw))


async def secure(
    raw: AnyByteStream,
    context: ssl.SSLContext,
    *,
    timeout_s: float,
    trouble: Callable[[str], None],
) -> ByteStream | None:
    """Do the server's side of a TLS handshake; None when it failed or took too long.

    ``raw`` is closed then, and when cancelled; ``trouble`` is told why it failed. The stream does
    not insist on a closing alert: HTTP and gRPC say by themselves where a message ends.
    """
    stream: ByteStream | None = None
    try:
        with anyio.move_on_after(timeout_s):
            if isinstance(raw, BareStream):
                secured = SecureStream(raw, context)
                await secured.handshake()
                stream = secured
            else:
                stream = await TLSStream.wrap(
                    raw, server_side=True, ssl_context=context, standard_compatible=False
                )
    except (
        anyio.EndOfStream,
        anyio.BrokenResourceError,
        anyio.ClosedResourceError,
        # anyio lets a bare ssl.SSLError escape here; it is an OSError.
        OSError,
    ) as error:
        trouble(str(error))
    finally:
        # Also when cancelled: nobody else knows of the socket.
        if stream is None:
            with anyio.CancelScope(shield=True):
                await anyio.aclose_forcefully(raw)
    return stream
