"""One HTTP GET of the load generator, on a connection of its own."""

import re
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Final

import anyio
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream

from kube_actors.chaos.plan import Page

NOT_HTTP: Final = "got no HTTP response"
INCOMPLETE: Final = "got an incomplete response"
_NO_BODY: Final = (101, 204, 304)
_INTERIM: Final = (100, 102, 103)
_HEAD_BYTES_MAX: Final = 1 << 16
_CHUNKED_BYTES_MAX: Final = 16 << 20
"""A chunked body that is longer is taken for a stream that never ends."""


class Get:
    """An HTTP GET of one page. The function ``accepts`` says which statuses count as success.

    Attributes:
        status: The response's status, or 0 while there is none.
        location: Its ``Location`` header, or "".
    """

    def __init__(
        self, host: str, page: Page, accepts: Callable[[int], bool], *, uses_tls: bool = False
    ) -> None:
        self._host, self._page, self._accepts, self._uses_tls = host, page, accepts, uses_tls
        self._buffer = bytearray()
        self.status = 0
        self.location = ""

    async def talk(self, stream: ByteStream) -> str:
        """Send the request, and return why it failed, or ""."""
        page = self._page
        headers = {"host": ("Host", self._host)} | {pair[0].lower(): pair for pair in page.headers}
        headers["connection"] = ("Connection", "close")
        lines = [f"GET {page.path} HTTP/1.1", *map(": ".join, headers.values()), "", ""]
        try:
            if self._uses_tls:
                stream = await TLSStream.wrap(
                    stream,
                    hostname=self._host,
                    ssl_context=_any_certificate(),
                    standard_compatible=False,
                )
            await stream.send("\r\n".join(lines).encode())
            return await self._response(stream)
        except ssl.SSLError:
            return "got a TLS error"

    async def _response(self, stream: ByteStream) -> str:
        while len(self._buffer) < len(b"HTTP/1.1 200"):
            self._buffer += await stream.receive()
        if (found := re.match(rb"HTTP/1\.[01] (\d{3})", self._buffer)) is None:
            return NOT_HTTP
        status = int(found[1])
        if status in _INTERIM:
            await self._head(stream)
            return await self._response(stream)
        self.status = status
        if not self._accepts(status):
            return f"got status {status}"
        if status in _NO_BODY:
            return ""
        head = await self._head(stream)
        self.location = _header(head, "location")
        try:
            is_whole = await self._body(stream, head)
        except anyio.EndOfStream:
            is_whole = False
        return "" if is_whole else INCOMPLETE

    async def _head(self, stream: ByteStream) -> str:
        """Read the status line and the headers. A shell script may omit the empty line."""
        with suppress(anyio.EndOfStream):
            while not re.search(rb"\n\r?\n", self._buffer) and len(self._buffer) < _HEAD_BYTES_MAX:
                self._buffer += await stream.receive()
        end = re.search(rb"\n\r?\n", self._buffer)
        return self._take(end.end() if end else len(self._buffer)).decode("latin-1")

    async def _body(self, stream: ByteStream, head: str) -> bool:
        """Read an HTTP body by its Content-Length or chunks; False if a chunk is malformed."""
        if _header(head, "transfer-encoding").lower().endswith("chunked"):
            return self._page.is_shallow or await self._chunks(stream)
        length = _header(head, "content-length")
        is_ignored = self._page.is_shallow and not head.endswith("\r\n\r\n")
        if re.fullmatch("[0-9]{1,18}", length) and not is_ignored:
            await self._skip(stream, int(length))
        return True

    async def _chunks(self, stream: ByteStream) -> bool:
        total = 0
        while total < _CHUNKED_BYTES_MAX:
            # The line of a chunk's size follows the line break that ends the previous chunk.
            while not (line := re.match(rb"(?:\r?\n)?([^\r\n]+)\r?\n", self._buffer)):
                if len(self._buffer) > _HEAD_BYTES_MAX:
                    return False
                self._buffer += await stream.receive()
            digits = re.match(rb"\s*([0-9a-fA-F]{1,16})\s*(;|$)", self._take(line.end()))
            if digits is None:
                return False
            if (size := int(digits[1], 16)) == 0:
                break
            await self._skip(stream, size)
            total += size
        return True

    async def _skip(self, stream: ByteStream, count: int) -> None:
        while (count := count - len(self._take(count))) > 0:
            self._buffer += await stream.receive()

    def _take(self, count: int) -> bytes:
        taken = bytes(self._buffer[:count])
        del self._buffer[:count]
        return taken


def _header(head: str, name: str) -> str:
    found = re.search(rf"(?im)^{name}:(.*)$", head)
    return found[1].strip() if found else ""


@cache
def _any_certificate() -> ssl.SSLContext:
    """Return a TLS context that accepts any certificate, as a kubelet's probe does."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
