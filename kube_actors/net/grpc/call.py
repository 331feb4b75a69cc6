"""A single gRPC call: a stream of messages in each direction, ended by trailers or a failure."""

from collections import deque
from collections.abc import Callable
from typing import Any, Protocol

from kube_actors.net.grpc.framing import MessageReader, framed
from kube_actors.net.grpc.link import Link
from kube_actors.net.grpc.signal import Signal
from kube_actors.net.grpc.status import Code, GrpcError, Headers, trailers_of

BACKLOG_BYTES = 256 << 10
"""``send`` blocks while more than this many bytes wait for the peer's flow-control window."""
UNREAD_BYTES = 256 << 10
"""The receive window is not reopened while more than this many bytes are unread."""


class Carrier(Protocol):
    """The interface that a ``Call`` needs from its connection."""

    message_bytes_max: int
    closed: bool

    @property
    def link(self) -> Link:
        """The state machine of the HTTP/2 connection, which does no I/O itself."""

    def flush(self) -> None:
        """Schedule writing the connection's pending output."""

    def forget(self, call: "Call") -> None:
        """Remove a finished call from the connection."""


class Call:
    """One gRPC call, on the client or the server. Concurrent sends do not interleave."""

    __slots__ = (
        "_answered",
        "_changed",
        "_connection",
        "_held",
        "_inbox",
        "_inbox_bytes",
        "_reader",
        "ended",
        "error",
        "finished",
        "headers",
        "method",
        "on_failure",
        "received_bytes",
        "stream",
        "trailers",
    )

    def __init__(self, connection: Carrier, stream: int, headers: Headers) -> None:
        self._connection = connection
        self._reader = MessageReader(connection.message_bytes_max)
        self._inbox: deque[bytes] = deque()
        self._inbox_bytes = 0
        self._held = 0
        self._changed = Signal()
        self._answered = False
        self.received_bytes = 0
        self.stream = stream
        self.headers = headers
        self.trailers: Headers | None = None
        self.ended = False
        self.error: GrpcError | None = None
        self.finished = False
        self.method: Any = None
        self.on_failure: Callable[[], None] | None = None

    # -- called by the connection

    def arrived(self, data: bytes, weight: int) -> None:
        """Process the payload of a received HTTP/2 DATA frame.

        ``weight`` is how many bytes of the flow-control window the frame used. Raises GrpcError for
        invalid message framing.
        """
        self.received_bytes += len(data)
        for message in self._reader.feed(data):
            self._inbox.append(message)
            self._inbox_bytes += len(message)
        if self._inbox_bytes > UNREAD_BYTES:
            self._held += weight
        else:
            self._connection.link.consumed(self.stream, weight)
        self._changed.notify()

    def end(self) -> None:
        """Record that the peer has finished sending."""
        if self._reader.partial and self.error is None:
            self.error = GrpcError(Code.INTERNAL, "grpc: the stream ended inside a message")
        self.ended = True
        self._changed.notify()

    def fail(self, error: GrpcError) -> None:
        """End the call with ``error``; messages already received can still be read."""
        if self.error is None:
            self.error = error
        self.ended = True
        self._changed.notify()
        if self.on_failure is not None:
            self.on_failure()

    def release(self) -> None:
        """Give the flow-control window used by this call's unread data back to the connection."""
        held, self._held = self._held, 0
        self._connection.link.consumed(self.stream, held)

    def drained(self) -> None:
        """Wake blocked senders after some queued data has been written."""
        self._changed.notify()

    # -- called by the user of the call

    @property
    def messages(self) -> int:
        """The number of received messages that have not been read yet."""
        return len(self._inbox)

    async def receive(self) -> bytes | None:
        """Return the next message, None after the last; raises GrpcError when the call failed."""
        while not self._inbox:
            if self.ended:
                if self.error is not None:
                    raise self.error
                return None
            await self._changed.wait()
        message = self._inbox.popleft()
        self._inbox_bytes -= len(message)
        if self._held and self._inbox_bytes <= UNREAD_BYTES:
            self._connection.link.consumed(self.stream, self._held)
            self._held = 0
            self._connection.flush()
        return message

    def send_nowait(self, *pieces: bytes, end: bool = False) -> None:
        """Queue one message for sending, without waiting for flow control.

        The message is the concatenation of ``pieces``. If ``end`` is true, it is the call's last.
        """
        first, *others = pieces
        link = self._connection.link
        more = sum(map(len, others))
        link.data(self.stream, framed(first, more=more), end=end and not others)
        for number, piece in enumerate(others, 1):
            link.data(self.stream, piece, end=end and number == len(others))
        self._connection.flush()

    async def send(self, *pieces: bytes) -> None:
        """Queue a message, first waiting if too much earlier data is still unsent.

        Raises GrpcError if the call has ended.
        """
        link = self._connection.link
        while link.waiting(self.stream) > BACKLOG_BYTES and not self._gone:
            await self._changed.wait()
        if self._gone:
            raise self.error or GrpcError(Code.CANCELLED, "the call has ended")
        self.send_nowait(*pieces)

    @property
    def _gone(self) -> bool:
        return self.finished or self.error is not None or self._connection.closed

    def end_sending(self) -> None:
        """Half-close the call: no more messages will be sent."""
        self._connection.link.data(self.stream, b"", end=True)
        self._connection.flush()

    def answer_headers(self) -> None:
        """Send the response headers, unless they have been sent already."""
        if not self._answered:
            self._answered = True
            self._connection.link.headers(
                self.stream, [(b":status", b"200"), (b"content-type", b"application/grpc")]
            )

    def finish(self, code: Code, text: str = "") -> None:
        """End the call from the server's side by sending its gRPC status.

        If no response headers were sent yet, this is gRPC's "Trailers-Only" response.
        """
        if self.finished:
            return
        self.finished = True
        trailers = trailers_of(code, text)
        if not self._answered:
            trailers = [(b":status", b"200"), (b"content-type", b"application/grpc"), *trailers]
        self._connection.link.trailers(self.stream, trailers)
        self._connection.forget(self)

    def cancel(self) -> None:
        """Cancel the call, from either side, by resetting its stream."""
        if not self.finished:
            self.finished = True
            self._connection.link.reset(self.stream)
            self._connection.forget(self)
