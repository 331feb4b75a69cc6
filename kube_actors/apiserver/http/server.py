"""HTTP accept loop: TLS, client certificates, one task per connection, graceful shutdown.

A failed handshake, a rejected certificate or exhausted resources affect only that client; the
listener keeps running. ``Drain`` shuts the server down: it accepts no new connections, closes idle
ones, and gives requests in progress a grace period.
"""

import logging
import ssl
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Coroutine
from functools import lru_cache, partial
from importlib import import_module
from itertools import islice
from typing import Any

import anyio
import attrs
from anyio.abc import AnyByteStream, SocketAttribute
from anyio.streams.tls import TLSAttribute

from kube_actors._base.frozen import define, frozen
from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.actor.tcp import listening as tcp_listening
from kube_actors.apiserver.asgi_types import AsgiApp
from kube_actors.apiserver.http.connection import PEER_FAULTS, Closable, Endpoint, serve_connection
from kube_actors.apiserver.http.limits import Limits

_SEARCHED_MAX = 1000
_log = logging.getLogger(__name__)


@define
class _PendingHandshake:
    """A connection whose TLS handshake has not finished."""

    scope: anyio.CancelScope = attrs.field(factory=anyio.CancelScope)
    busy: bool = False

    def close(self) -> None:
        self.scope.cancel()


@frozen
class _Closing:
    """A placeholder for a connection that was already closed to free a slot."""

    busy: bool = True

    def close(self) -> None:
        pass


class Drain:
    """Tracks a server's open connections, so that it can shut down gracefully.

    After ``begin``, idle connections are closed at once, and busy ones when their response is
    complete.
    """

    def __init__(self) -> None:
        self._begun = anyio.Event()
        self._empty = anyio.Event()
        self._open: OrderedDict[int, Closable] = OrderedDict()
        self._next = 0

    def begin(self) -> None:
        """Start a graceful shutdown: close each connection once its current response is sent.

        Connections that open later are closed at once.
        """
        self._begun.set()
        for connection in list(self._open.values()):
            connection.close()
        if not self._open:
            self._empty.set()

    @property
    def connections(self) -> int:
        """How many connections are open."""
        return len(self._open)

    async def wait_begun(self) -> None:
        """Wait until draining has begun."""
        await self._begun.wait()

    async def wait_empty(self) -> None:
        """Wait until draining has begun and the last connection is gone."""
        await self._empty.wait()

    def enter(self, connection: Closable) -> int:
        """Register a new connection, and return the ID to pass to ``opened`` and ``leave``."""
        self._next += 1
        self.opened(self._next, connection)
        return self._next

    def opened(self, ticket: int, connection: Closable) -> None:
        """Record or replace the connection that is registered under the ID ``ticket``.

        It is closed at once if the server is shutting down.
        """
        self._open[ticket] = connection
        if self._begun.is_set():
            connection.close()

    def leave(self, ticket: int) -> None:
        """Unregister a closed connection."""
        del self._open[ticket]
        if self._begun.is_set() and not self._open:
            self._empty.set()

    def make_room(self) -> bool:
        """Close the oldest idle connection to free a slot; return whether one was found.

        Without this, a client that opens connections and sends nothing could lock out all others.
        """
        for ticket, connection in list(islice(self._open.items(), _SEARCHED_MAX)):
            self._open.move_to_end(ticket)
            if not connection.busy:
                connection.close()
                self._open[ticket] = _Closing()
                return True
        return False


async def serve(
    app: AsgiApp,
    listener: anyio.abc.Listener[Any],
    *,
    tls: ssl.SSLContext | None = None,
    limits: Limits | None = None,
    drain: Drain | None = None,
    grace_s: float = 5.0,
) -> None:
    """Serve ``app`` on every connection ``listener`` accepts, until cancelled or drained.

    This sets the ALPN protocols on ``tls`` to HTTP/2 and HTTP/1.1.
    """
    draining = drain or Drain()
    handle = connection_handler(app, tls=tls, limits=limits, drain=draining)
    async with anyio.create_task_group() as connections, anyio.create_task_group() as accepting:
        accepting.start_soon(tcp_listening.serve, listener, handle, connections, _trouble)
        await draining.wait_begun()
        accepting.cancel_scope.cancel()
        with anyio.move_on_after(grace_s):
            await draining.wait_empty()
        connections.cancel_scope.cancel()


def connection_handler(
    app: AsgiApp,
    *,
    tls: ssl.SSLContext | None = None,
    limits: Limits | None = None,
    drain: Drain | None = None,
) -> Callable[[AnyByteStream], Coroutine[Any, Any, None]]:
    """Return the function with which ``serve`` serves and closes each accepted connection."""
    if tls is not None:
        tls.set_alpn_protocols(["h2", "http/1.1"])
    chosen, draining = limits or Limits(), drain or Drain()
    streams = anyio.Semaphore(chosen.connections_max)

    async def handle(stream: AnyByteStream) -> None:
        await _handle(app, stream, tls, chosen, draining, streams)

    return handle


def _trouble(text: str) -> None:
    _log.warning("accepting a connection failed: %s", text)


def _not_secured(text: str) -> None:
    _log.debug("TLS handshake failed: %s", text)


async def _handle(
    app: AsgiApp,
    raw: AnyByteStream,
    tls: ssl.SSLContext | None,
    limits: Limits,
    drain: Drain,
    streams: anyio.Semaphore,
) -> None:
    has_room = drain.connections < limits.connections_max or drain.make_room()
    greeting = _PendingHandshake()
    ticket = drain.enter(greeting)
    try:
        stream: AnyByteStream | None = raw if tls is None else None
        if has_room and tls is not None:
            with greeting.scope:
                stream = await tcp_listening.secure(
                    raw, tls, timeout_s=limits.handshake_timeout_s, on_error=_not_secured
                )
        if stream is None or not has_room:
            return
        serving = await _negotiated(stream, streams)
        # Check this last: until the protocol takes over, ``make_room`` may close the pending
        # handshake.
        if greeting.scope.cancel_called:
            return
        # Release it, since an idle connection would otherwise keep it in memory.
        del greeting
        await serving(
            app,
            stream,
            endpoint=describe(stream, secure=tls is not None),
            limits=limits,
            opened=partial(drain.opened, ticket),
        )
    except* PEER_FAULTS as error:
        _log.debug("a connection ended early: %s", error)
    except* MemoryError:
        # Closing this connection frees its memory; the others keep running.
        _log.error("a connection was dropped: out of memory")
    finally:
        drain.leave(ticket)
        await anyio.aclose_forcefully(raw)


async def _negotiated(
    stream: AnyByteStream, streams: anyio.Semaphore
) -> Callable[..., Awaitable[None]]:
    if stream.extra(TLSAttribute.alpn_protocol, None) != "h2":
        return serve_connection
    # HTTP/2 is too slow to import on the event loop.
    await run_in_thread_or_inline(partial(import_module, f"{__package__}.multiplexed"))
    from kube_actors.apiserver.http import multiplexed

    return partial(multiplexed.serve_connection, room=streams)


def describe(stream: AnyByteStream, *, secure: bool) -> Endpoint:
    """Return a connection's scheme, addresses and client certificate subject, for ASGI scopes."""
    extensions: dict[str, dict[str, Any]] = {}
    if secure:
        certificate = stream.extra(TLSAttribute.peer_certificate, None)
        subject = certificate.get("subject", ()) if certificate else None
        extensions = _of_tls(stream.extra(TLSAttribute.tls_version, None), subject)
    return Endpoint(
        scheme="https" if secure else "http",
        client=_pair(stream.extra(SocketAttribute.remote_address, None)),
        server=_pair(stream.extra(SocketAttribute.local_address, None)),
        extensions=extensions,
    )


# Cached, because a user's many connections all have the same TLS details.
@lru_cache(maxsize=64)
def _of_tls(version: str | None, subject: Any) -> dict[str, dict[str, Any]]:
    """Return the ASGI extensions of a connection; ``subject`` is None without a certificate."""
    certificate = None if subject is None else {"subject": subject}
    name = subject_name(certificate)
    made: dict[str, dict[str, Any]] = {
        "tls": {"tls_version": version, "cipher_suite": None, "client_cert_name": name}
    }
    if certificate:
        made["kube_actors.client_certificate"] = subject_of(certificate)
    return made


def subject_of(certificate: Any) -> dict[str, Any]:
    """Return the ``common_name`` and ``organizations`` in a client certificate's subject."""
    pairs = [pair for relative in certificate.get("subject", ()) for pair in relative]
    names = [value for key, value in pairs if key == "commonName"]
    organizations = tuple(value for key, value in pairs if key == "organizationName")
    return {"common_name": names[-1] if names else "", "organizations": organizations}


def subject_name(certificate: Any) -> str | None:
    """Format a client certificate's subject as ``CN=…,O=…``, for ASGI's TLS extension.

    Returns None if there is no certificate.
    """
    if not certificate:
        return None
    subject = subject_of(certificate)
    organizations = [f"O={name}" for name in subject["organizations"]]
    return ",".join([f"CN={subject['common_name']}", *organizations])


def _pair(address: Any) -> tuple[str, int] | None:
    if isinstance(address, tuple) and len(address) >= 2:
        return str(address[0]), int(address[1])
    return None
