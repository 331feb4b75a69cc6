"""The HTTP/1.1 client connection that webhooks, aggregation, the proxy and probes share.

Callers write their own requests, and decide about redirects, timeouts and pooling. Responses are
read by the rules of Go's ``net/http``, which Kubernetes uses for all of these: it accepts bare line
feeds, folded headers and a repeated ``Content-Length``, which llhttp rejects.
"""

import re
import ssl
from functools import cache

import anyio
from anyio.abc import ByteStream, SocketAttribute
from anyio.streams.tls import TLSStream

from kube_actors.host import is_readable
from kube_actors.net.outbound.routes import connect_tcp

HEAD_BYTES_MAX = 1 << 20
_CHUNK_LINE_BYTES_MAX = 4096
_STATUS_LINE = re.compile(rb"HTTP/(\d\.\d) +([1-9]\d\d)(?: .*)?", re.DOTALL)
_FIELD = re.compile(rb"([-!#$%&'*+.^_`|~0-9A-Za-z]+)( *):([^\x00-\x08\x0a-\x1f\x7f]*)")
_FOLDED = re.compile(rb"[ \t][^\x00-\x08\x0a-\x1f\x7f]*")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,16})[ \t]*(?:;.*)?", re.DOTALL)
_LENGTH = re.compile(rb"\d{1,18}")


class MalformedResponse(Exception):
    """The peer's response is not valid HTTP/1.x; the message says what is wrong."""


class StaleConnection(Exception):
    """The peer closed a reused connection without responding, so the request may be repeated."""


@cache
def unverified_tls() -> ssl.SSLContext:
    """Return a client's TLS context that accepts any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def is_plaintext(stream: ByteStream) -> bool:
    """Check whether a stream leads to a simulated server that serves ``https`` without TLS."""
    return getattr(getattr(stream, "socket", None), "plaintext", False)


class HttpConnection:
    """One connection, with one request at a time: ``request``, then ``read`` until it returns b"".

    Both raise ``MalformedResponse``, ``anyio.EndOfStream`` if the response is cut short, and the
    stream's own errors (``OSError``, ``anyio.BrokenResourceError``).

    Attributes:
        status: The status of the current response.
        fields: Its headers in order, with lower-case names. Trailers are dropped.
        headers: The first value of each of them, decoded as Latin-1.
    """

    def __init__(self, stream: ByteStream) -> None:
        self.stream = stream
        self.status = 0
        self.fields: list[tuple[bytes, bytes]] = []
        self.headers: dict[str, str] = {}
        self._buffer = bytearray()
        self._budget = 0
        self._used = self._keep_alive = self._chunked = self._complete = False
        self._in_chunk = False
        self._left: int | None = None
        """Bytes left of the body or of the current chunk; None if the body ends at EOF."""

    @classmethod
    async def open(
        cls, host: str, port: int, context: ssl.SSLContext | None, server_name: str
    ) -> "HttpConnection":
        """Connect to a server, with TLS for ``server_name`` if an SSL context is given.

        The made-up address of a simulated pod, node or Service is refused.
        """
        connection = cls(await connect_tcp(host, port))
        if context is not None:
            await connection.start_tls(context, server_name)
        return connection

    async def start_tls(self, context: ssl.SSLContext, server_name: str) -> None:
        """Upgrade the connection to TLS; it is closed if the handshake fails."""
        try:
            self.stream = await TLSStream.wrap(
                self.stream, hostname=server_name, ssl_context=context, standard_compatible=False
            )
        except BaseException:
            await self.aclose()
            raise

    async def request(self, data: bytes, head_bytes_max: int = HEAD_BYTES_MAX) -> None:
        """Send a whole request and read the head of its final response.

        Raises:
            StaleConnection: The connection was used before, and the peer has closed it.
        """
        reused, self._used, self._complete, self.status = self._used, True, False, 0
        try:
            await self.stream.send(data)
            self._buffer += await self.stream.receive()
        except anyio.EndOfStream, anyio.BrokenResourceError:
            if reused:
                raise StaleConnection from None
            raise
        await self.read_head(head_bytes_max, is_head=data.startswith(b"HEAD "))

    async def read_head(self, head_bytes_max: int = HEAD_BYTES_MAX, *, is_head: bool) -> None:
        """Read the head of the final response, for a caller that writes to ``stream`` itself."""
        self._budget, version, status = head_bytes_max, b"", 100
        while status < 200 and status != 101:
            line = await self._line()
            if (found := _STATUS_LINE.fullmatch(line)) is None:
                raise MalformedResponse(f"illegal status line {line[:80]!r}")
            version, status, self.fields = found[1], int(found[2]), await self._read_fields()
        self._choose_framing(version, status, is_head)
        self.headers = {
            name.decode(): value.decode("latin-1") for name, value in reversed(self.fields)
        }
        self.status = status

    async def read(self) -> bytes:
        """Return the next piece of the response body, or b"" at its end.

        After a 101 (Switching Protocols) response, it returns the raw bytes of the connection.
        """
        if self._chunked and not self._left and not self._complete:
            await self._next_chunk()
        if self._complete:
            return b""
        if self._buffer:
            piece = bytes(self._buffer[: self._left])
            del self._buffer[: len(piece)]
        elif self._left is not None:
            piece = await self.stream.receive(min(self._left, 1 << 16))
        else:
            piece = await anext(self.stream, b"")
            self._complete = not piece
        if self._left is not None:
            self._left -= len(piece)
            self._complete = not self._left and not self._chunked
        return piece

    @property
    def reusable(self) -> bool:
        """True if the connection can carry another request.

        That requires the last response to be fully read, and the peer to allow keep-alive.
        """
        return self._complete and self._keep_alive and not self._buffer

    def is_stale(self) -> bool:
        """Check whether the peer has closed this idle connection or sent unexpected data on it."""
        return is_readable(self.stream.extra(SocketAttribute.raw_socket).fileno())

    async def aclose(self) -> None:
        """Close at once, without waiting for the peer, even if the task is cancelled."""
        with anyio.CancelScope(shield=True):
            await anyio.aclose_forcefully(self.stream)

    async def _line(self) -> bytes:
        searched = 0
        while (end := self._buffer.find(b"\n", searched, self._budget)) < 0:
            searched = len(self._buffer)
            if searched >= self._budget:
                raise MalformedResponse("too many bytes of headers")
            self._buffer += await self.stream.receive()
        line = bytes(self._buffer[:end])
        del self._buffer[: end + 1]
        self._budget -= end + 1
        return line.removesuffix(b"\r")

    async def _read_fields(self) -> list[tuple[bytes, bytes]]:
        fields: list[tuple[bytes, list[bytes]]] = []
        while line := await self._line():
            if found := _FIELD.fullmatch(line):
                # Go accepts a space before the colon, but then does not recognise the name.
                fields.append((b"" if found[2] else found[1].lower(), [found[3].strip()]))
            elif fields and _FOLDED.fullmatch(line):
                fields[-1][1].append(line.strip())
            else:
                raise MalformedResponse(f"malformed header line {line[:80]!r}")
        return [(name, b" ".join(parts).strip()) for name, parts in fields if name]

    def _choose_framing(self, version: bytes, status: int, is_head: bool) -> None:
        """Decide where the body ends (RFC 9112, 6.3), and keep at most one ``Content-Length``."""
        values: dict[bytes, list[bytes]] = {}
        for name, value in self.fields:
            values.setdefault(name, []).append(value)
        codings = values.get(b"transfer-encoding", []) if version >= b"1.1" else []
        if codings and [each.lower() for each in codings] != [b"chunked"]:
            raise MalformedResponse(f"unsupported transfer encoding {b', '.join(codings)[:80]!r}")
        given = values.get(b"content-length", [])
        if given and (len(set(given)) > 1 or not _LENGTH.fullmatch(given[0])):
            raise MalformedResponse(f"bad Content-Length {b', '.join(given)[:80]!r}")
        lengths = [] if codings else given[:1]
        if lengths != given:
            self.fields = [each for each in self.fields if each[0] != b"content-length"]
            self.fields += [(b"content-length", each) for each in lengths]
        self._chunked, self._in_chunk = bool(codings) and status != 101, False
        self._complete = is_head or status in (204, 304)
        self._left = 0 if self._chunked else int(lengths[0]) if lengths and status != 101 else None
        self._complete |= self._left == 0 and not self._chunked
        options = b",".join(values.get(b"connection", ())).lower()
        wanted = b"close" not in options and (version >= b"1.1" or b"keep-alive" in options)
        self._keep_alive = wanted and (self._complete or self._left is not None)

    async def _next_chunk(self) -> None:
        self._budget = _CHUNK_LINE_BYTES_MAX
        if self._in_chunk and await self._line():
            raise MalformedResponse("malformed chunked encoding")
        if (found := _CHUNK_SIZE.fullmatch(await self._line())) is None:
            raise MalformedResponse("invalid chunk length")
        self._left, self._in_chunk = int(found[1], 16), True
        if not self._left:
            self._budget = HEAD_BYTES_MAX
            await self._read_fields()
            self._complete = True
