"""One HTTP/1.1 request and response, exposed as ASGI's ``receive`` and ``send``.

A body given in one message is sent in one write; a body in several uses chunked encoding. During a
response, a disconnect is noticed only if the application waits in ``receive``, or when a write
raises ``ClientGone``.
"""

from collections.abc import Iterable
from typing import Protocol

from kube_actors.apiserver.asgi_types import Message
from kube_actors.apiserver.http.parsing import BadRequest, Incoming
from kube_actors.apiserver.http.response import CONTINUE, LAST_CHUNK, encode_chunk, encode_head

HALF_A_HEAD = "kube_actors.response.half_a_head"
"""Custom ASGI message for fault injection: sends half the headers; the application then aborts."""
ONE_WAY = "kube_actors.one_way"
"""``websocket.accept`` key that applies the limits of a streamed HTTP response to the socket."""
MORE = "kube_actors.more"
"""``websocket.send`` key that buffers the message, to be written with the next one or the Close."""
_BODILESS = frozenset((204, 304))
_REFUSED = frozenset((401, 403, 408, 413, 429))
"""Statuses that close the connection if the request has a body, instead of reading the rest."""


class ClientGone(OSError):
    """The client disconnected before the response was complete."""


class Line(Protocol):
    """The interface that an ``Exchange`` needs from its connection."""

    started: bool
    """Set once the head of the response is being sent."""

    problem: BadRequest | None
    """The error in the request's body, if any; only the connection may respond to it."""

    async def read(self) -> bool:
        """Read more of the request from the connection, and pass it to the HTTP parser.

        Returns False if the client has disconnected, or its body is malformed or timed out.
        """

    async def write(self, data: bytes) -> None:
        """Send bytes and wait until the transport accepts them; raises ``ClientGone``."""

    async def wait_gone(self) -> None:
        """Return when the peer has closed its side."""

    @property
    def closing(self) -> bool:
        """True if the server is shutting down, so that this response must be the last."""

    def can_skip(self, request: Incoming) -> bool:
        """Check whether the unread body is small enough to skip, keeping the connection open."""


class Exchange:
    """One HTTP/1.1 request and its response, as ASGI's ``receive`` and ``send``.

    Once it is ``finished``, ``keep_alive`` says whether the connection can serve another request.
    """

    __slots__ = (
        "_bodiless",
        "_body_given",
        "_chunked",
        "_head_sent",
        "_headers",
        "_line",
        "_request",
        "_status",
        "finished",
        "keep_alive",
    )

    def __init__(self, line: Line, request: Incoming) -> None:
        self._line = line
        self._request = request
        self._status = 0
        self._headers: Iterable[tuple[bytes, bytes]] = ()
        self._body_given = False
        self._head_sent = False
        self._chunked = False
        self._bodiless = False
        self.finished = False
        self.keep_alive = request.keep_alive

    async def receive(self) -> Message:
        """ASGI ``receive``: return the body as it arrives, and finally ``http.disconnect``."""
        request = self._request
        if self._body_given or self.finished:
            if not self.finished:
                await self._line.wait_gone()
            return {"type": "http.disconnect"}
        while not request.chunks and not request.complete:
            if request.expects_continue:
                request.expects_continue = False
                await self._line.write(CONTINUE)
            if not await self._line.read():
                return {"type": "http.disconnect"}
        chunks = request.chunks
        body = chunks[0] if len(chunks) == 1 else b"".join(chunks)
        chunks.clear()
        self._body_given = request.complete
        return {"type": "http.request", "body": body, "more_body": not request.complete}

    async def send(self, message: Message) -> None:
        """ASGI ``send``: the headers are written together with the first part of the body.

        Raises ``ClientGone`` if the response can no longer be delivered.
        """
        if self._line.problem is not None:
            raise ClientGone(self._line.problem.text)
        kind = message["type"]
        if kind == "http.response.start":
            assert self._status == 0, "the response was already started"
            self._status = message["status"]
            self._headers = message.get("headers", ())
        elif kind == "http.response.body":
            assert self._status, "a response body was sent before its headers"
            assert not self.finished, "the response was already finished"
            await self._send_body(message.get("body", b""), message.get("more_body", False))
        elif kind == HALF_A_HEAD:
            head = self._begin(b"", more=True)
            await self._line.write(head[: len(head) // 2])
        else:
            raise AssertionError(f"unknown ASGI message {kind!r}")

    async def _send_body(self, body: bytes, more: bool) -> None:
        if self._bodiless:
            data = b""
        elif self._chunked:
            data = encode_chunk(body) if body else b""
            if not more:
                data += LAST_CHUNK
        else:
            data = body
        if not self._head_sent:
            data = self._begin(body, more)
        self.finished = not more
        if data:
            await self._line.write(data)

    def _begin(self, body: bytes, more: bool) -> bytes:
        self._head_sent = self._line.started = True
        request = self._request
        if (
            request.expects_continue
            or self._line.closing
            or (self._status in _REFUSED and request.has_body)
            or not self._line.can_skip(request)
        ):
            # The peer may still send a body that will not be read, so close. Announce the close, or
            # it would race with the peer's next request.
            self.keep_alive = False
        self._bodiless = self._status in _BODILESS or request.method == "HEAD"
        sized = b"content-length" in [name.lower() for name, _ in self._headers]
        framing = b""
        if sized or self._status in _BODILESS:
            pass
        elif not more:
            framing = b"content-length: %d\r\n" % len(body)
        elif request.version == "1.1":
            self._chunked = not self._bodiless
            framing = b"transfer-encoding: chunked\r\n"
        else:
            self.keep_alive = False
        if not self.keep_alive:
            framing += b"connection: close\r\n"
        head = encode_head(self._status, self._headers, framing)
        if self._bodiless or not body:
            return head + (LAST_CHUNK if self._chunked and not more else b"")
        return head + (encode_chunk(body) if self._chunked else body)
