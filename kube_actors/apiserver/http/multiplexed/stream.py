"""One HTTP/2 request and response, exposed as ASGI's ``receive`` and ``send``."""

from collections.abc import Iterable
from typing import Protocol

import anyio

from kube_actors.actor.loop import loop_time
from kube_actors.apiserver.asgi_types import Message
from kube_actors.apiserver.http.exchange import ClientGone
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.parsing import BadRequest, Incoming
from kube_actors.net.grpc import Signal, link

_OF_ONE_HOP = frozenset(
    (b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade")
)


class Shared(Protocol):
    """The interface that a ``Stream`` needs from its connection."""

    link: link.Link
    limits: Limits

    def flush(self) -> bool:
        """Start sending the pending HTTP/2 frames, and return whether all are sent already."""

    @property
    def is_crowded(self) -> bool:
        """True if more than half of the server's limit on HTTP/2 streams is in use."""

    async def wait_sent(self, stream: int) -> None:
        """Wait until a stream's queued data has been written, or the connection has ended."""


def request_of(headers: Iterable[tuple[bytes, bytes]]) -> Incoming:
    """Build a request from HTTP/2 headers that ``h2`` has validated (RFC 9113, 8.3.1)."""
    request = Incoming()
    request.version = "2"
    for name, value in headers:
        if name == b":method":
            request.method = value.decode("latin-1")
        elif name == b":path":
            request.target = value
        elif name == b":authority":
            request.headers.append((b"host", value))
        elif name == b"expect":
            request.expects_continue = True
        elif not name.startswith(b":"):
            request.headers.append((name, value))
    return request


class Stream:
    """One HTTP/2 request and its response, as ASGI's ``receive`` and ``send``.

    The connection adds the body to ``request``, sets ``gone`` if the client leaves, and notifies
    ``changed`` of either. ``unread`` is how much of the flow-control window the buffered body uses.
    ``problem`` is an error in the request, to which the connection responds.
    """

    def __init__(self, shared: Shared, number: int, request: Incoming) -> None:
        self._shared = shared
        self._head: list[tuple[bytes, bytes]] = []
        self._body_given = False
        self._body_deadline_s = loop_time() + shared.limits.body_timeout_s
        self.number = number
        self.request = request
        self.changed = Signal()
        self.unread = 0
        self.problem: BadRequest | None = None
        self.gone = self.started = self.finished = False

    async def receive(self) -> Message:
        """ASGI ``receive``: return the body as it arrives, and finally ``http.disconnect``."""
        request = self.request
        while not (self.gone or self.finished or self.problem):
            if self._body_given:
                await self.changed.wait()
            elif request.chunks or request.complete:
                self._body_given = request.complete
                body = self.take()
                if not request.complete:
                    self._shared.flush()
                return {"type": "http.request", "body": body, "more_body": not request.complete}
            else:
                await self._wait_body()
        return {"type": "http.disconnect"}

    def take(self) -> bytes:
        """Return the buffered body bytes, and reopen the flow-control window by that amount."""
        body = b"".join(self.request.chunks)
        self.request.chunks.clear()
        self._shared.link.consumed(self.number, self.unread)
        self.unread = 0
        return body

    async def _wait_body(self) -> None:
        if self.request.expects_continue and not self.started:
            self.request.expects_continue = False
            self._shared.link.headers(self.number, [(b":status", b"100")])
            self._shared.flush()
        with anyio.CancelScope(deadline=self._body_deadline_s):
            await self.changed.wait()
            return
        self.problem = BadRequest(408, "timed out reading the request body")

    async def send(self, message: Message) -> None:
        """ASGI ``send``; raises ``ClientGone`` if the response can no longer be delivered.

        Fault injection can ask to send only half of a response's headers. HTTP/2 cannot do that, so
        that message is ignored here, and the stream is then reset with nothing sent.
        """
        if message["type"] == "http.response.start":
            given = ((name.lower(), value.strip()) for name, value in message.get("headers", ()))
            self._head = [(b":status", b"%d" % message["status"])]
            self._head += [each for each in given if each[0] not in _OF_ONE_HOP]
        elif message["type"] == "http.response.body":
            body = b"" if self.request.method == "HEAD" else message.get("body", b"")
            size, more = self._shared.limits.piece_bytes, message.get("more_body", False)
            for start in range(0, len(body) or 1, size):
                last = not more and start + size >= len(body)
                await self._send_piece(body[start : start + size], last)

    async def _send_piece(self, piece: bytes, last: bool) -> None:
        shared = self._shared
        if self.gone or self.problem:
            raise ClientGone("the stream has ended")
        whole = last and not self.started
        if not self.started:
            self.started = True
            self.take()
            shared.link.headers(self.number, self._head)
            self._head = []
        if piece or last:
            shared.link.data(self.number, piece, end=last)
        if not shared.flush():
            await self._wait_sent(whole)
        if last:
            self.finished = True
            self.changed.notify()

    async def _wait_sent(self, whole: bool) -> None:
        # Under load, time out sooner: otherwise untrusted clients with closed flow-control windows
        # could fill every stream slot with undelivered error responses.
        shared, limits = self._shared, self._shared.limits
        hurry = whole and shared.is_crowded and shared.link.waiting(self.number)
        with anyio.move_on_after(limits.lingering_timeout_s if hurry else limits.send_timeout_s):
            await shared.wait_sent(self.number)
            return
        self.gone = True
        raise ClientGone("the client is not reading the response")
