"""Pending handshakes: connections whose peer is not yet identified and accepted.

A connection becomes a peer once TLS is established, its hello is accepted, and it does not lose the
tie-break against another connection to the same process. Otherwise it is closed, with a reason
where that helps, at the latest after ``handshake_s``.
"""

import socket
from collections.abc import Callable

from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.messaging import Envelope
from kube_actors.actor.tcp.config import TcpConfig, Tls
from kube_actors.actor.tcp.connection import Connection
from kube_actors.actor.tcp.control import close_rejected, control, text_of
from kube_actors.actor.tcp.events.events import CallbackQueue, Events
from kube_actors.actor.tcp.frames import HELLO, REFUSED
from kube_actors.actor.tcp.handshake import HandshakeRejected, Hello, certified_name, check_hello
from kube_actors.actor.tcp.listening import accept
from kube_actors.actor.tcp.rate_limited_log import RateLimitedLog
from kube_actors.actor.tcp.statistics import TcpStatistics


class PendingHandshakes:
    """Runs the handshakes of new connections, in which each process identifies itself.

    ``on_identified`` is called for each peer with a valid hello; it may still raise
    HandshakeRejected. ``closed`` is a callback that receives the reason when a connection ends.
    """

    def __init__(
        self,
        hello: Hello,
        tls: Tls | None,
        events: Events,
        callbacks: CallbackQueue,
        config: TcpConfig,
        *,
        warnings: RateLimitedLog,
        counts: TcpStatistics,
        refusals: dict[str, str],
        on_identified: Callable[[Connection, Hello], None],
        closed: Callable[[Connection, str], None],
    ) -> None:
        self.waiting: dict[Connection, float] = {}
        """The handshake deadline of each pending connection."""
        self._hello = hello
        self._tls = tls
        self._events = events
        self._callbacks = callbacks
        self._config = config
        self._warnings = warnings
        self._counts = counts
        self._refusals = refusals
        self._on_identified = on_identified
        self._on_closed = closed

    async def accept(self, listener: socket.socket) -> None:
        """Accept connections forever; close new ones while too many handshakes are pending."""
        while True:
            sock, host = await accept(listener, self._warn)
            if len(self.waiting) < self._config.handshakes_max:
                self.greet(sock, dialled="", peer=host)
            else:
                sock.close()
                self._warn("too many connections have not completed the handshake")

    def greet(self, sock: socket.socket, *, dialled: str, peer: str) -> Connection:
        """Start the handshake on a connected socket; the connection closes itself on failure."""
        context = None
        if self._tls is not None:
            context = self._tls.client if dialled else self._tls.server
        sock.setblocking(False)
        connection = Connection(
            sock, context, self._events, self._callbacks, self._config, dialled=dialled, peer=peer
        )
        connection.received = self._on_frame
        connection.closed = self._on_closed
        connection.secured = self._send_hello
        self.waiting[connection] = self._events.time() + self._config.handshake_s
        connection.start()
        return connection

    def refuse(self, connection: Connection, text: str) -> None:
        """Close a connection and tell the other side why."""
        self._counts.refused += 1
        connection.send(control(REFUSED, text.encode()))
        connection.close_after_sending(f"refused: {text}")

    def refused(self, connection: Connection, envelope: Envelope, prefix: str) -> None:
        """Close a connection that the peer rejected, and record the reason."""
        close_rejected(connection, envelope, prefix)
        if connection.refused:
            self._refusals[connection.name or connection.peer] = text_of(envelope)

    def close_late(self, now_s: float) -> None:
        """Close the connections whose handshake has timed out."""
        for connection, deadline_s in list(self.waiting.items()):
            if now_s >= deadline_s:
                connection.close("the peer did not complete the handshake in time")

    def _warn(self, text: str) -> None:
        self._warnings.warn_once("accepting", text)

    def _send_hello(self, connection: Connection) -> None:
        connection.send(control(HELLO, self._hello.to_bytes()))

    def _on_frame(self, connection: Connection, envelope: Envelope) -> None:
        """Handle a connection's first frame: accept a valid hello, and close on anything else."""
        try:
            if envelope.kind == REFUSED:
                self.refused(connection, envelope, "the peer refused this process")
                return
            if envelope.kind != HELLO:
                raise MalformedMessage("another frame before its hello")
            peer_hello = Hello.from_bytes(envelope.frame.header)
            certified = certified_name(connection.certificate) if connection.secure else None
            check_hello(self._hello, peer_hello, expected=connection.dialled, certified=certified)
            self._on_identified(connection, peer_hello)
        except MalformedMessage as error:
            connection.close(f"the peer sent {error}")
        except HandshakeRejected as error:
            self.refuse(connection, str(error))


def should_replace(
    existing: Connection, candidate: Connection, peer_hello: Hello, *, local_name: str, alive: bool
) -> bool:
    """Check whether a new connection to a process should replace the existing one.

    ``candidate`` is the new connection. ``alive`` says whether the
    existing one was heard from recently: a lost host goes silent without closing it. Raises
    HandshakeRejected if it is alive and belongs to a different process with the same name.
    """
    if existing.incarnation != peer_hello.incarnation:
        if alive:
            raise HandshakeRejected(f"another process called {peer_hello.name} is connected")
        return True
    if bool(existing.dialled) == bool(candidate.dialled):
        return True
    dialer_name = local_name if candidate.dialled else peer_hello.name
    return dialer_name == min(local_name, peer_hello.name)
