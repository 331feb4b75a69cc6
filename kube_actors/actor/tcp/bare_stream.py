"""Lightweight byte streams directly on a socket, with or without TLS.

anyio's socket stream adds a transport, and a second stream for TLS. A server pays for those on
every request and every idle watch (``benchmarks/apiserver/watches.py``).
"""

import socket
import ssl
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

import anyio
from anyio.abc import ByteStream, SocketAttribute
from anyio.streams.tls import TLSAttribute

from kube_actors.actor.tcp.events.read_waiters import ReadWaiter, create_read_waiter

SENDS_AT_ONCE = 8
"""Non-blocking sends allowed before yielding to other tasks."""
_RECORD_BYTES = 16 * 1024


class BareStream(ByteStream):
    """Byte stream that owns ``sock``; one task may receive while another sends.

    The constructor raises OSError if the connection has already ended.
    """

    def __init__(self, sock: socket.socket, read_waiter: ReadWaiter | None = None) -> None:
        sock.setblocking(False)
        if sock.family in (socket.AF_INET, socket.AF_INET6):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._peer = sock.getpeername()
        self._sock = sock
        self._read_waiter = read_waiter or create_read_waiter(sock)
        self._sends = 0
        self._unsent: bytes | memoryview = b""

    async def receive(self, max_bytes: int = 65536) -> bytes:
        """Wait for bytes; raises EndOfStream and BrokenResourceError."""
        self._sends = 0
        self._require_socket()
        try:
            data = await self._read_waiter.receive(max_bytes)
        except OSError as error:
            raise anyio.BrokenResourceError(str(error)) from error
        if not data:
            raise anyio.EndOfStream
        return data

    def when_readable(self, callback: Callable[[], None] | None) -> None:
        """Wait for input without a task: call ``callback`` once, when there may be data to read.

        Passing None removes the callback.
        """
        self._read_waiter.when_readable(callback)

    async def send(self, item: bytes) -> None:
        """Send bytes, and return once all are in the kernel's buffer. Raises
        BrokenResourceError.
        """
        if not self.send_nowait(item):
            await self.flush()

    def send_nowait(self, item: bytes) -> bool:
        """Send as much of ``item`` as possible without blocking, and buffer the rest.

        Returns False if the caller must then await ``flush``. Raises BrokenResourceError.
        """
        self._unsent = bytes(self._unsent) + item
        self._send_buffered()
        self._sends += 1
        return not self._unsent and self._sends % SENDS_AT_ONCE > 0

    async def flush(self) -> None:
        """Yield to other tasks, then wait until all buffered bytes are sent. Raises as ``send``."""
        await anyio.lowlevel.checkpoint()
        while self._unsent:
            await anyio.wait_writable(self._require_socket())
            self._send_buffered()

    def _send_buffered(self) -> None:
        """Make one non-blocking send, and keep in ``_unsent`` what the socket does not take."""
        try:
            sent_bytes = self._require_socket().send(self._unsent)
        except BlockingIOError:
            return
        except OSError as error:
            raise anyio.BrokenResourceError(str(error)) from error
        self._unsent = (
            memoryview(self._unsent)[sent_bytes:] if sent_bytes < len(self._unsent) else b""
        )

    def _require_socket(self) -> socket.socket:
        if self._sock.fileno() < 0:
            raise anyio.ClosedResourceError
        return self._sock

    async def send_eof(self) -> None:
        """Half-close the TCP connection, below TLS; the peer's data can still be read."""
        with suppress(OSError):
            self._require_socket().shutdown(socket.SHUT_WR)

    async def aclose(self) -> None:
        """Close immediately; waiting tasks get ClosedResourceError."""
        if self._sock.fileno() >= 0:
            self._read_waiter.close()
            self._sock.close()

    @property
    def extra_attributes(self) -> Mapping[Any, Callable[[], Any]]:
        """The anyio attributes of the stream: local and remote address, and the raw socket."""
        return {
            SocketAttribute.raw_socket: lambda: self._sock,
            SocketAttribute.local_address: self._sock.getsockname,
            SocketAttribute.remote_address: lambda: self._peer,
            SocketAttribute.remote_port: lambda: self._peer[1],
        }


class SecureStream(BareStream):
    """Server-side TLS stream, usable after ``handshake``; it does not require close_notify.

    OpenSSL is fed one record's worth at a time and never gets the socket. Otherwise it would not
    return for as long as a peer sends records without data, such as KeyUpdates.
    """

    def __init__(self, raw: BareStream, context: ssl.SSLContext) -> None:
        # Both streams share the socket, so closing either one closes both.
        super().__init__(raw._sock, raw._read_waiter)
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)

    async def handshake(self) -> None:
        """Do the TLS handshake; raises ssl.SSLError, EndOfStream and BrokenResourceError."""
        while True:
            try:
                with suppress(ssl.SSLWantReadError):
                    return self._tls.do_handshake()
            finally:
                # Flush the handshake's output, including the alert after a failure.
                await self.send(b"")
            self._incoming.write(await super().receive(_RECORD_BYTES))

    async def receive(self, max_bytes: int = 65536) -> bytes:
        """Wait for bytes; raises EndOfStream, BrokenResourceError and ssl.SSLError."""
        parts: list[bytes] = []
        fed_bytes = 0
        if self._has_buffered_input():
            await anyio.lowlevel.checkpoint()
        while not (size := self._decrypt(parts, max_bytes)):
            fed_bytes = self._incoming.write(await super().receive(_RECORD_BYTES))
        # After a full read, keep reading without waiting, as long as most of the input is payload.
        # A reset must not discard what is decrypted already; the next call finds the stream ended.
        with suppress(BlockingIOError, ConnectionError):
            while size < max_bytes:
                reads_were_full = fed_bytes > 0 and fed_bytes % _RECORD_BYTES == 0
                mostly_payload = fed_bytes <= 2 * size + _RECORD_BYTES
                if not (reads_were_full and mostly_payload):
                    break
                ciphertext = self._sock.recv(_RECORD_BYTES)
                if not ciphertext:
                    break
                fed_bytes += self._incoming.write(ciphertext)
                size += self._decrypt(parts, max_bytes - size)
        return b"".join(parts)

    def when_readable(self, callback: Callable[[], None] | None) -> None:
        """Call ``callback`` once there may be data to read, in the socket or in TLS buffers."""
        if callback is not None and self._has_buffered_input():
            callback()
        else:
            super().when_readable(callback)

    def _has_buffered_input(self) -> bool:
        return bool(self._incoming.pending or self._tls.pending())

    def _decrypt(self, parts: list[bytes], max_bytes: int) -> int:
        """Append up to ``max_bytes`` of buffered plaintext to ``parts``; return its size."""
        size = 0
        try:
            while size < max_bytes and self._has_buffered_input():
                part = self._tls.read(min(max_bytes - size, _RECORD_BYTES))
                if not part:
                    # close_notify. The dummy byte makes the next call get here too, and raise.
                    self._incoming.write(b"\0")
                    if parts:
                        break
                    raise anyio.EndOfStream
                parts.append(part)
                size += len(part)
        except ssl.SSLWantReadError:
            pass
        return size

    def send_nowait(self, item: bytes) -> bool:
        """Encrypt and send without blocking; return False if ``flush`` must follow.

        The data is encrypted one TLS record at a time, because OpenSSL's buffers never shrink.
        """
        records = [self._outgoing.read()]
        for start in range(0, len(item), _RECORD_BYTES):
            self._tls.write(item[start : start + _RECORD_BYTES])
            records.append(self._outgoing.read())
        return super().send_nowait(b"".join(records))

    @property
    def extra_attributes(self) -> Mapping[Any, Callable[[], Any]]:
        """The socket attributes, plus the negotiated TLS parameters."""
        return {
            **super().extra_attributes,
            TLSAttribute.peer_certificate: self._tls.getpeercert,
            TLSAttribute.tls_version: self._tls.version,
            TLSAttribute.alpn_protocol: self._tls.selected_alpn_protocol,
        }
