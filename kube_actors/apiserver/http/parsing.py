"""HTTP/1.1 request parser, built on httptools' callbacks.

One read may give several pipelined requests, which are kept in order. A protocol or limit violation
raises ``BadRequest`` with the response status, and the connection must then close. Ambiguous
framing (request smuggling, RFC 9112, 11.2) is rejected: by httptools, and here where it is lenient.
Trailers are counted and dropped. Nothing here waits.
"""

import re
from itertools import chain

import httptools

from kube_actors.apiserver.http.limits import Limits

_HOST = re.compile(rb"[A-Za-z0-9!$%&'()*+,;=:\[\]_~.-]*")
_VERSIONS = ("1.0", "1.1")
_CHUNK_FRAMING_BYTES = 16
"""Framing bytes allowed per chunk without counting towards the header size limit."""


class BadRequest(Exception):
    """A protocol or limit violation; ``status`` is the HTTP status to send before closing."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status
        self.text = text


class Incoming:
    """An HTTP request whose headers are parsed and whose body may still be arriving.

    The body collects in ``chunks`` until ``complete`` is true.
    """

    __slots__ = (
        "chunked",
        "chunks",
        "complete",
        "expects_continue",
        "following",
        "headers",
        "keep_alive",
        "length",
        "method",
        "received",
        "target",
        "upgrade",
        "version",
    )

    def __init__(self) -> None:
        self.method = ""
        self.target = b""
        self.version = "1.1"
        self.headers: list[tuple[bytes, bytes]] = []
        # A list takes a tenth of a deque's memory, and thousands of watches keep their request.
        self.chunks: list[bytes] = []
        self.chunked = False
        self.complete = False
        self.length: int | None = None
        self.received = 0
        self.keep_alive = True
        self.expects_continue = False
        self.upgrade = ""
        # Bytes received after an upgrade request's headers: the start of the new protocol.
        self.following = b""

    @property
    def has_body(self) -> bool:
        """True if the headers announce a body: chunked, or a non-zero Content-Length."""
        return self.chunked or bool(self.length)

    def unread_bytes(self) -> float:
        """Return the number of unconsumed body bytes; infinite while the length is unknown."""
        queued = sum(map(len, self.chunks))
        if self.complete:
            return queued
        return float("inf") if self.length is None else self.length - self.received + queued


class RequestReader:
    """Incremental parser: ``feed`` it bytes, and take parsed requests from ``ready``."""

    __slots__ = (
        "_current",
        "_fields",
        "_hosts",
        "_in_head",
        "_limits",
        "_parser",
        "_problem",
        "_spent",
        "ready",
    )

    def __init__(self, limits: Limits) -> None:
        self.ready: list[Incoming] = []
        self._limits = limits
        self._current = Incoming()
        self._in_head = False
        self._hosts = 0
        self._fields = 0
        self._spent = 0
        self._problem: BadRequest | None = None
        self._parser = httptools.HttpRequestParser(self)

    @property
    def in_head(self) -> bool:
        """True while a request's headers are partly received."""
        return self._in_head

    def feed(self, data: bytes) -> None:
        """Parse ``data``; raises ``BadRequest``."""
        current, received = self._current, self._current.received
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserUpgrade as upgrade:
            # Whether or not the application accepts it, what follows on the wire is not HTTP.
            self._current.keep_alive = False
            self._current.complete = True
            self._current.following = data[upgrade.args[0] :]
        except httptools.HttpParserError as error:
            raise self._problem or _malformed(error) from None
        if self._problem is not None:
            raise self._problem
        if self._current is current and not current.complete:
            # The parser buffers a header until it ends, so count bytes to catch an endless one.
            self._spend(len(data) - (current.received - received))

    def _spend(self, size: int) -> None:
        """Count header, chunk extension or trailer bytes; raises a 431 over the limit."""
        self._spent += size
        if self._spent > self._limits.head_bytes_max + 2 * self._current.received:
            self._problem = BadRequest(431, "request header fields too large")
            raise self._problem

    def on_message_begin(self) -> None:
        """Begin a request (httptools' callback)."""
        self._current = Incoming()
        self._in_head = True
        self._hosts = self._fields = self._spent = 0

    def on_url(self, url: bytes) -> None:
        """Append to the request target, which may arrive in parts."""
        self._current.target += url

    def on_header(self, name: bytes, value: bytes) -> None:
        """Record a header, or count and drop a trailer; too many of them give a 431."""
        self._fields += 1
        if self._fields > self._limits.headers_max:
            self._refuse(431, "too many request header fields")
        if not self._in_head:
            # Trailers arrive after authentication, so they must not be able to change the request.
            self._spend(len(name) + len(value))
            return
        current = self._current
        # The parser does not strip trailing whitespace from a value (RFC 9112, 5.1).
        name, value = name.lower(), value.rstrip(b" \t")
        current.headers.append((name, value))
        if name == b"host":
            self._hosts += 1
            if self._hosts > 1 or not _HOST.fullmatch(value):
                self._refuse(400, "malformed HTTP request: bad Host header")
        elif name == b"content-length":
            current.length = int(value)
        elif name == b"transfer-encoding":
            if value.lower() != b"chunked":
                self._refuse(501, "only the chunked transfer encoding is supported")
            current.chunked = True
        elif name == b"upgrade":
            current.upgrade = value.decode("latin-1").lower()
        elif name == b"expect":
            if value.lower() != b"100-continue":
                self._refuse(417, "the only supported Expect value is 100-continue")
            current.expects_continue = True

    def on_headers_complete(self) -> None:
        """Validate the headers' size, HTTP version and body framing, then queue the request."""
        current, parser = self._current, self._parser
        size = len(current.target) + sum(map(len, chain.from_iterable(current.headers)))
        if size > self._limits.head_bytes_max:
            self._refuse(431, "request header fields too large")
        current.method = parser.get_method().decode("ascii")
        current.version = parser.get_http_version()
        if current.version not in _VERSIONS:
            self._refuse(400, "malformed HTTP request: only HTTP/1.0 and HTTP/1.1 are supported")
        if current.version == "1.0" and current.chunked:
            self._refuse(400, "malformed HTTP request: Transfer-Encoding requires HTTP/1.1")
        if current.version == "1.1" and not self._hosts:
            self._refuse(400, "malformed HTTP request: missing Host header")
        if parser.should_upgrade() and current.has_body:
            # The parser would mistake the body for data of the new protocol.
            self._refuse(501, "an upgrade with a body is not implemented")
        if len(self.ready) >= self._limits.pipelined_max:
            self._refuse(400, "too many requests were pipelined")
        if not parser.should_upgrade():
            current.upgrade = ""
        current.target = _origin_form(current.target)
        current.keep_alive = parser.should_keep_alive()
        self._in_head = False
        self._spent = 0
        self.ready.append(current)

    def on_chunk_header(self) -> None:
        """Exempt a body chunk's size line from the size limit for extensions and trailers."""
        self._spent -= min(_CHUNK_FRAMING_BYTES, self._spent)

    def on_body(self, body: bytes) -> None:
        """Buffer a part of the body; the application enforces the body size limit."""
        self._current.chunks.append(body)
        self._current.received += len(body)

    def on_message_complete(self) -> None:
        """Mark the request as complete."""
        self._current.complete = True

    def _refuse(self, status: int, text: str) -> None:
        self._problem = BadRequest(status, text)
        raise self._problem


def _origin_form(target: bytes) -> bytes:
    """Strip the scheme and host from an absolute-form request target (RFC 9112, 3.2.2)."""
    if target.startswith(b"/") or b"://" not in target:
        return target
    _, slash, path = target.partition(b"://")[2].partition(b"/")
    return slash + path if slash else b"/"


def _malformed(error: httptools.HttpParserError) -> BadRequest:
    """Map a parser error to 501 for an unsupported transfer coding, else 400 (RFC 9112, 6.1)."""
    text = str(error)
    if "`Transfer-Encoding`" in text:
        return BadRequest(501, "only the chunked transfer encoding is supported")
    return BadRequest(400, f"malformed HTTP request: {text}")
