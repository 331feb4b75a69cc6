"""A connection as a byte stream on its socket alone, with TLS or without.

anyio's own has a transport below it, and for TLS two buffers in memory and a second stream above:
a server pays for them with every request and every idle watch
(``benchmarks/apiserver_watches.py``). Here OpenSSL reads and writes the socket itself, and nothing
is kept that the kernel has not taken.
"""

import socket
import ssl
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import anyio
from anyio.abc import ByteStream, SocketAttribute
from anyio.streams.tls import TLSAttribute

T = TypeVar("T")

SENDS_AT_ONCE = 8
"""Sends that may succeed without waiting before others have a turn."""
_RECORD_BYTES, _RECORDS_MAX = 16 * 1024, 256


class BareStream(ByteStream):
    """Owns ``sock``. One task may receive while another sends; a cancelled send is its last.

    Raises OSError when it is made of a connection that has ended.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        if sock.family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._peer = sock.getpeername()
        self._sock = sock
        self._sends = 0
        self._bulky = False

    async def start_tls(self, context: ssl.SSLContext) -> None:
        """Do the server's side of a handshake; raises OSError and BrokenResourceError."""
        # Of a socket that was reset meanwhile ``wrap_socket`` makes a second, and leaves that open.
        self._sock.getpeername()
        self._sock = context.wrap_socket(
            self._sock, server_side=True, do_handshake_on_connect=False
        )
        await self._do(self._sock.do_handshake)

    async def receive(self, max_bytes: int = 65536) -> bytes:
        """Wait for bytes; raises EndOfStream, also where TLS was not ended by an alert."""
        sock, self._sends = self._open(), 0
        secure = isinstance(sock, ssl.SSLSocket)
        if not (isinstance(sock, ssl.SSLSocket) and sock.pending()):
            await anyio.wait_readable(sock)
        data = await self._do(sock.recv, min(max_bytes, _RECORD_BYTES) if secure else max_bytes)
        if not data:
            raise anyio.EndOfStream
        return self._with_next_records(data, max_bytes) if secure else data

    def _with_next_records(self, first: bytes, max_bytes: int) -> bytes:
        """OpenSSL gives one record at a time; who has sent long ones often has more waiting."""
        self._bulky = self._bulky or len(first) > _RECORD_BYTES // 4
        records, left = [first], max_bytes - len(first)
        try:
            while self._bulky and left and records[-1] and len(records) < _RECORDS_MAX:
                records.append(self._sock.recv(min(left, _RECORD_BYTES)))
                left -= len(records[-1])
        except OSError:
            # Nothing yet, or an end that the next receive meets again.
            pass
        return b"".join(records)

    def send_nowait(self, item: bytes) -> bytes:
        """Return what the kernel does not take at once; that must be given to ``send`` next.

        Raises OSError.
        """
        if (self._sends + 1) % SENDS_AT_ONCE:
            try:
                left = item[self._sock.send(item) :]
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                return item
            self._sends += 1
            return left
        return item

    async def send(self, item: bytes) -> None:
        """Return when the kernel has all of it; raises BrokenResourceError."""
        self._sends += 1
        if self._sends % SENDS_AT_ONCE == 0:
            await anyio.lowlevel.checkpoint()
        left = memoryview(item)
        while left:
            left = left[await self._do(self._open().send, left, writes=True) :]

    async def _do(self, step: Callable[..., T], *arguments: Any, writes: bool = False) -> T:
        while True:
            try:
                return step(*arguments)
            except ssl.SSLWantReadError:
                wait = anyio.wait_readable
            except ssl.SSLWantWriteError:
                wait = anyio.wait_writable
            except BlockingIOError:
                wait = anyio.wait_writable if writes else anyio.wait_readable
            except OSError as error:
                self._open()
                raise anyio.BrokenResourceError(str(error)) from error
            try:
                await wait(self._sock)
            except anyio.BusyResourceError as error:
                # A peer that asks for new keys while it does not read.
                raise anyio.BrokenResourceError("TLS is stuck both ways") from error

    def _open(self) -> socket.socket:
        if self._sock.fileno() < 0:
            raise anyio.ClosedResourceError
        return self._sock

    async def send_eof(self) -> None:
        """End our side, below TLS: what the peer still says can be read."""
        await self._do(socket.socket.shutdown, self._open(), socket.SHUT_WR)

    async def aclose(self) -> None:
        """Close at once; who waits for it gets ClosedResourceError."""
        if self._sock.fileno() >= 0:
            anyio.notify_closing(self._sock)
            self._sock.close()

    @property
    def extra_attributes(self) -> Mapping[Any, Callable[[], Any]]:
        """Both addresses, the socket, and what the handshake has settled."""
        sock = self._sock
        known: dict[Any, Callable[[], Any]] = {
            SocketAttribute.raw_socket: lambda: sock,
            SocketAttribute.local_address: sock.getsockname,
            SocketAttribute.remote_address: lambda: self._peer,
            SocketAttribute.remote_port: lambda: self._peer[1],
        }
        if isinstance(sock, ssl.SSLSocket):
            known[TLSAttribute.peer_certificate] = sock.getpeercert
            known[TLSAttribute.tls_version] = sock.version
            known[TLSAttribute.alpn_protocol] = sock.selected_alpn_protocol
        return known
