"""The HTTP client of the load and of ``--requests``: one request, on a connection of its own.

It is more tolerant than ``outbound.HttpConnection``, which follows Go's rules. A pod may be a shell
script whose malformed headers every browser accepts, and such a response is no outage.
"""

import re
import ssl
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

import anyio
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream

from kube_actors.net.outbound import unverified_tls

NOT_HTTP: Final = "got no HTTP response"
INCOMPLETE: Final = "got an incomplete response"
_SWITCHING_PROTOCOLS: Final = 101
_NO_BODY: Final = (_SWITCHING_PROTOCOLS, 204, 304)
_HEAD_END: Final = re.compile(rb"\n\r?\n")
_LENGTH: Final = re.compile("[0-9]{1,18}")
_HEAD_BYTES_MAX: Final = 1 << 16
_BODY_BYTES_MAX: Final = 64 << 20
_CHUNKED_BYTES_MAX: Final = 16 << 20
"""A page whose body has no Content-Length and is longer is taken for a stream that never ends."""


class Exchange:
    """One HTTP/1.1 request and its response. Call either ``check`` or ``fetch``, once.

    Both return why the request failed, or "". They raise the stream's errors, and
    ``anyio.EndOfStream`` if the server closes the connection without a response.

    Attributes:
        status: The response's status, or 0 while there is none.
        location: The response's ``Location`` header, or "".
        sets_cookie: True if the response has a ``Set-Cookie`` header.
        is_empty: True until a byte of the body has been received.
        media_type: The response's ``Content-Type``; "websocket" if any header has that word.
        body: As much of the response's body as ``fetch`` has received.
    """

    _stream: ByteStream

    def __init__(
        self, method: str, path: str, headers: Iterable[tuple[str, str]], body: bytes = b""
    ) -> None:
        lines = [f"{method} {path} HTTP/1.1", *map(": ".join, headers), "", ""]
        self._request = "\r\n".join(lines).encode() + body
        self._buffer = bytearray()
        self._keeps_body = False
        self.status = 0
        self.location = ""
        self.sets_cookie, self.is_empty, self.media_type = False, True, ""
        self.body = bytearray()

    async def check(
        self,
        stream: ByteStream,
        accepts: Callable[[int], bool],
        *,
        is_shallow: bool = False,
        tls_host: str | None = None,
    ) -> str:
        """Check that a page has a status that ``accepts`` allows, and that its body is complete.

        The body is discarded. With ``is_shallow``, a body without a length is not awaited. With
        ``tls_host``, the request uses TLS, and accepts any certificate, as a kubelet's probe does.
        """
        try:
            if tls_host is not None:
                stream = await TLSStream.wrap(
                    stream,
                    hostname=tls_host,
                    ssl_context=unverified_tls(),
                    standard_compatible=False,
                )
            self.status = await self._send(stream)
            if not self.status:
                return NOT_HTTP
            if not accepts(self.status):
                return f"got status {self.status}"
            if self.status in _NO_BODY:
                return ""
            head = await self._head()
            self.location = _header(head, "location")
            self.sets_cookie = bool(_header(head, "set-cookie"))
            is_websocket = "websocket" in head.lower()
            self.media_type = "websocket" if is_websocket else _header(head, "content-type")
            if not (_is_chunked(head) or _header(head, "content-length")):
                # The body ends with the connection, which a shell script may end with a reset.
                if not is_shallow and self.status // 100 == 2:
                    with suppress(anyio.EndOfStream, anyio.BrokenResourceError, ConnectionError):
                        await self._receive_body(_CHUNKED_BYTES_MAX)
                return ""
            if is_shallow and (_is_chunked(head) or not head.endswith("\r\n\r\n")):
                return ""
            return "" if await self._framed_body(head, _CHUNKED_BYTES_MAX) else INCOMPLETE
        except ssl.SSLError:
            return "got a TLS error"

    async def fetch(self, stream: ByteStream) -> str:
        """Read the whole response into ``status`` and ``body``, whatever its status is.

        The response's head must be complete, and must say where the body ends in a valid way.
        Otherwise values that a read never received would be reported as lost.
        """
        self._keeps_body = True
        if not (status := await self._send(stream)):
            return NOT_HTTP
        await self._await_head()
        head = await self._head()
        length = _header(head, "content-length")
        if not _HEAD_END.search(head.encode("latin-1")) or not _LENGTH.fullmatch(length or "0"):
            return NOT_HTTP
        self.status, is_whole = status, True
        if status in _NO_BODY or self._request.startswith(b"HEAD "):
            return ""
        if length or _is_chunked(head):
            is_whole = await self._framed_body(head, _BODY_BYTES_MAX + 1)
        else:
            with suppress(anyio.EndOfStream):  # A body without a length ends with its connection.
                await self._receive_body(_BODY_BYTES_MAX + 1)
        if len(self.body) > _BODY_BYTES_MAX:
            return f"got a response of more than {_BODY_BYTES_MAX >> 20} MiB"
        return "" if is_whole else INCOMPLETE

    async def _send(self, stream: ByteStream) -> int:
        """Send the request, and return the status of the final response; 0 if that is not HTTP."""
        self._stream = stream
        await stream.send(self._request)
        while True:
            while len(self._buffer) < len(b"HTTP/1.1 200"):
                self._buffer += await stream.receive()
            found = re.match(rb"HTTP/1\.[01] (\d{3})", self._buffer)
            status = int(found[1]) if found else 0
            if status // 100 != 1 or status == _SWITCHING_PROTOCOLS:
                return status
            await self._head()

    async def _await_head(self) -> None:
        while not _HEAD_END.search(self._buffer) and len(self._buffer) < _HEAD_BYTES_MAX:
            self._buffer += await self._stream.receive()

    async def _head(self) -> str:
        """Read the status line and the headers. A shell script may omit the empty line."""
        with suppress(anyio.EndOfStream):
            await self._await_head()
        end = _HEAD_END.search(self._buffer)
        return self._take(end.end() if end else len(self._buffer)).decode("latin-1")

    async def _framed_body(self, head: str, chunked_bytes_max: int) -> bool:
        """Read a body by its chunks or Content-Length; False if it is cut short or malformed."""
        try:
            if _is_chunked(head):
                return await self._chunks(chunked_bytes_max)
            if _LENGTH.fullmatch(length := _header(head, "content-length")):
                await self._receive_body(int(length))
        except anyio.EndOfStream:
            return False
        return True

    async def _chunks(self, bytes_max: int) -> bool:
        total = 0
        while total < bytes_max:
            # The line of a chunk's size follows the line break that ends the previous chunk.
            while not (line := re.match(rb"(?:\r?\n)?([^\r\n]+)\r?\n", self._buffer)):
                if len(self._buffer) > _HEAD_BYTES_MAX:
                    return False
                self._buffer += await self._stream.receive()
            digits = re.match(rb"\s*([0-9a-fA-F]{1,16})\s*(;|$)", self._take(line.end()))
            if digits is None:
                return False
            if (size := int(digits[1], 16)) == 0:
                break
            await self._receive_body(size)
            total += size
        return True

    async def _receive_body(self, count: int) -> None:
        """Receive ``count`` bytes of the body, or stop once ``body`` has exceeded its limit."""
        while True:
            piece = self._take(count)
            if self._keeps_body:
                self.body += piece
            count -= len(piece)
            self.is_empty &= not piece
            if not count or len(self.body) > _BODY_BYTES_MAX:
                return
            self._buffer += await self._stream.receive()

    def _take(self, count: int) -> bytes:
        taken = bytes(self._buffer[:count])
        del self._buffer[:count]
        return taken


def _header(head: str, name: str) -> str:
    found = re.search(rf"(?im)^{name}:(.*)$", head)
    return found[1].strip() if found else ""


def _is_chunked(head: str) -> bool:
    return _header(head, "transfer-encoding").lower().endswith("chunked")
