"""One connection to another process: socket, TLS and framing as a state machine without tasks.

Everything runs in event loop callbacks. Envelopes sent while the socket is busy are batched into
one write. Any socket, TLS or framing error closes the connection and reports the reason once;
nothing raises.
"""

import contextlib
import socket
import ssl
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Final

from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.messaging import REPLY, Envelope
from kube_actors.actor.tcp.config import TcpConfig
from kube_actors.actor.tcp.events.events import CallbackQueue, Events
from kube_actors.actor.tcp.frames import FrameReader, pack, size_of

READ_BYTES: Final = 1 << 18
"""Maximum size of one socket read."""
WRITE_BYTES: Final = 1 << 18
"""Maximum size of one batched write; the rest follows when the socket is writable."""
HELLO_BYTES_MAX: Final = 1 << 17
"""Maximum frame size before the peer is identified."""


class Connection:
    """A TCP connection that exchanges actor messages with another process, driven by callbacks.

    It calls ``received`` for each incoming message, and ``closed`` once with the reason. ``peer``
    labels log messages: first an address, then the peer's name once it is known. ``dialled`` is the
    name that was dialled, or "" for an accepted connection.
    """

    def __init__(
        self,
        sock: socket.socket,
        tls: ssl.SSLContext | None,
        events: Events,
        callbacks: CallbackQueue,
        config: TcpConfig,
        *,
        dialled: str,
        peer: str,
    ) -> None:
        self.dialled = dialled
        self.peer = peer
        self.name = ""
        self.incarnation = 0
        self.open = False
        self.refused = False
        self.is_closed = False
        self.heard_s = events.time()
        self.sent_since_ping = False
        self.queued_bytes = 0
        self.received: Callable[[Connection, Envelope], None]
        self.secured: Callable[[Connection], None]
        self.closed: Callable[[Connection, str], None]
        self._sock = sock
        self._events = events
        self._callbacks = callbacks
        self._config = config
        self._reader = FrameReader(min(HELLO_BYTES_MAX, config.frame_bytes_max))
        self._queue: deque[Envelope] = deque()
        self._parts: deque[bytes | memoryview] = deque()
        self._unsent: bytes | memoryview = b""
        self._flush_scheduled = False
        self._close_reason = ""
        self._tls: ssl.SSLObject | None = None
        self._handshake_done = tls is None
        if tls is not None:
            self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
            self._tls = tls.wrap_bio(
                self._incoming,
                self._outgoing,
                server_side=not dialled,
                server_hostname=dialled or None,
            )

    def start(self) -> None:
        """Start reading from the socket, and begin the TLS handshake if there is one.

        Set the callbacks first. The ``secured`` callback runs once messages can be sent.
        """
        with contextlib.suppress(OSError):
            self._sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._events.watch(self._sock, self._on_readable)
        if self._handshake_done:
            self.secured(self)
        else:
            self._do_handshake()

    @property
    def certificate(self) -> Mapping[str, Any] | None:
        """The peer's verified certificate as ``ssl`` describes it; None without TLS."""
        return None if self._tls is None else self._tls.getpeercert() or {}

    @property
    def secure(self) -> bool:
        """True if the connection uses TLS, even before the handshake is complete."""
        return self._tls is not None

    @property
    def queued(self) -> int:
        """The number of envelopes whose transmission has not started."""
        return len(self._queue)

    def opened(self, name: str, incarnation: int) -> None:
        """Mark the handshake as complete, and record the peer's name and process run ID.

        From now on, frames up to the configured size limit are accepted.
        """
        self.open = True
        self.peer = self.name = name
        self.incarnation = incarnation
        self._reader.frame_bytes_max = self._config.frame_bytes_max

    def send(self, envelope: Envelope) -> None:
        """Queue a packet for the peer. Queued packets are sent together in one socket write."""
        if self.is_closed:
            return
        self._queue.append(envelope)
        self.queued_bytes += size_of(envelope)
        if not self._flush_scheduled and not self._unsent:
            self._flush_scheduled = True
            self._callbacks.add(self.flush, first=envelope.kind == REPLY)

    def unsent(self) -> list[Envelope]:
        """Remove and return the envelopes still queued, so that their senders can be notified."""
        envelopes = list(self._queue)
        self._queue.clear()
        return envelopes

    def close(self, reason: str) -> None:
        """Close the connection immediately."""
        if self.is_closed:
            return
        self.is_closed = True
        self._events.unwatch(self._sock)
        self._sock.close()
        self._parts.clear()
        self._unsent = b""
        self.closed(self, reason)

    def close_after_sending(self, reason: str) -> None:
        """Send as much of the queue as possible without blocking, then close."""
        self._close_reason = reason
        self.flush()
        self.close(reason)

    # -- reading

    def _on_readable(self) -> None:
        """Read once, and pass the bytes through TLS, if any, to the frame parser."""
        if self.is_closed:
            return
        try:
            data = self._sock.recv(READ_BYTES)
        except BlockingIOError, InterruptedError:
            return
        except OSError as error:
            self.close(error.strerror or str(error))
            return
        if not data:
            self._on_eof()
            return
        self.heard_s = self._events.time()
        if self._tls is None:
            self._feed(data)
            return
        self._incoming.write(data)
        if not self._handshake_done:
            self._do_handshake()
        if self._handshake_done and not self.is_closed:
            self._decrypt(self._tls)

    def _on_eof(self) -> None:
        if not self._handshake_done:
            self.close("the peer closed the connection during the TLS handshake")
        elif self._reader.held_bytes:
            self.close("the peer closed the connection in the middle of a frame")
        else:
            self.close("the peer closed the connection")

    def _do_handshake(self) -> None:
        """Advance the TLS handshake; call ``secured`` once it is complete, or close on failure."""
        assert self._tls is not None
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            self._flush_tls()
            return
        except (ssl.SSLError, ssl.CertificateError, OSError, ValueError) as error:
            self._flush_tls()
            self.close(f"TLS: {_describe_ssl_error(error)}")
            return
        self._handshake_done = True
        self._flush_tls()
        if not self.is_closed:
            self.secured(self)

    def _decrypt(self, tls: ssl.SSLObject) -> None:
        """Decrypt and parse the buffered input, and only then close if TLS has ended or failed."""
        close_reason = ""
        plaintext = []
        try:
            while chunk := tls.read(READ_BYTES):
                plaintext.append(chunk)
                if not (self._incoming.pending or tls.pending()):
                    break
            else:
                close_reason = "the peer closed the connection"
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            close_reason = "the peer closed the connection"
        except (ssl.SSLError, OSError, ValueError) as error:
            close_reason = f"TLS: {_describe_ssl_error(error)}"
        if self._outgoing.pending:
            self._flush_tls()
        if plaintext and not self.is_closed:
            self._feed(plaintext[0] if len(plaintext) == 1 else b"".join(plaintext))
        if close_reason and not self.is_closed:
            self.close(close_reason)

    def _feed(self, data: bytes) -> None:
        try:
            for envelope in self._reader.feed(data):
                self.received(self, envelope)
                if self.is_closed:
                    return
        except MalformedMessage as error:
            self.close(f"the peer sent {error}")

    # -- writing

    def flush(self) -> None:
        """Write as many of the queued packets as the socket accepts without blocking."""
        self._flush_scheduled = False
        while not self.is_closed and self._handshake_done and not self._unsent:
            data = self._gather()
            if not data:
                return
            self.sent_since_ping = True
            if self._tls is not None:
                try:
                    self._tls.write(data)
                except (ssl.SSLError, OSError, ValueError) as error:
                    self.close(f"TLS: {_describe_ssl_error(error)}")
                    return
                data = self._outgoing.read()
            self._write(data)

    def _gather(self) -> bytes:
        """Join the bytes of one write."""
        size = 0
        batch = []
        while size < WRITE_BYTES:
            if not self._parts:
                if not self._queue:
                    break
                self._serialize(self._queue.popleft())
                continue
            part = self._parts.popleft()
            if size + len(part) > WRITE_BYTES:
                view = memoryview(part)
                free_bytes = WRITE_BYTES - size
                self._parts.appendleft(view[free_bytes:])
                part = view[:free_bytes]
            batch.append(part)
            size += len(part)
        return b"".join(batch)

    def _serialize(self, envelope: Envelope) -> None:
        self.queued_bytes -= size_of(envelope)
        parts: list[bytes] = []
        with contextlib.suppress(MalformedMessage):
            pack(envelope, parts)
            self._parts.extend(parts)

    def _flush_tls(self) -> None:
        """Send pending TLS protocol data."""
        data = self._outgoing.read()
        if data and not self.is_closed:
            self._write(b"".join((self._unsent, data)) if self._unsent else data)

    def _write(self, data: bytes | memoryview) -> None:
        """Send without blocking, and keep the rest in ``_unsent`` until the socket is writable."""
        try:
            sent = self._sock.send(data)
        except BlockingIOError, InterruptedError:
            sent = 0
        except OSError as error:
            self._unsent = b""
            self.close(error.strerror or str(error))
            return
        if sent == len(data):
            self._unsent = b""
            return
        self._unsent = memoryview(data)[sent:]
        if not self._close_reason:
            self._events.when_writable(self._sock, self._on_writable)

    def _on_writable(self) -> None:
        if self.is_closed:
            return
        data, self._unsent = self._unsent, b""
        if data:
            self._write(data)
        if not self._unsent:
            self.flush()


def _describe_ssl_error(error: BaseException) -> str:
    """Describe an OpenSSL error, without its source file and line."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"the peer's certificate was rejected: {error.verify_message.rstrip('.')}"
    if isinstance(error, ssl.SSLError) and error.reason:
        reason = error.reason.replace("_", " ").lower()
        if "alert" in reason or "certificate" in reason:
            return f"the peer rejected this process's certificate, or has none itself: {reason}"
        return reason
    return str(error)
