"""Reading end of a stream: ordered, exactly-once items with credit-based flow control.

The writer may be ahead by ``credit`` items, so a slow reader buffers at most that many and slows
only its own stream. Sequence numbers correct duplication and reordering, and lost items are resent
(``window``). After several missed keepalives the stream fails with ``ActorCrashed``. Items are
never skipped silently.
"""

from functools import partial
from types import TracebackType
from typing import Any, Protocol

from kube_actors.actor.address import Address
from kube_actors.actor.errors import ActorCrashed, ActorEnded, ActorError
from kube_actors.actor.loop import WaitQueue
from kube_actors.actor.messaging.envelope import (
    ACK,
    CANCEL,
    CREDIT,
    EMPTY,
    END,
    PROBE,
    STREAM,
    UNKNOWN,
    Envelope,
)
from kube_actors.actor.messaging.frame import Frame
from kube_actors.actor.messaging.sender import Sender
from kube_actors.actor.messaging.window import RETRANSMIT_S, RETRANSMIT_S_MAX, ReceiveWindow
from kube_actors.actor.messaging.wire import decode, encode


class Opener(Sender, Protocol):
    """The interface through which a stream's reader registers with its actor's ``Port``."""

    failure: Exception | None

    def open_stream(self, reader: "StreamReader") -> int:
        """Register ``reader`` for a new stream and return the stream's number."""

    def close_stream(self, number: int) -> None:
        """Unregister a stream's reader."""


class StreamReader:
    """The reading end of a stream from another actor.

    Enter it with ``async with`` to send the request, then iterate over it to get the replies.
    """

    def __init__(self, port: Opener, target: Address, message: Any, credit: int) -> None:
        if credit < 1:
            raise ValueError(f"credit must be at least 1, not {credit}")
        self._port = port
        self._request_frame = encode(message)
        self._credit = credit
        self._wait_queue = port.library.parking()
        self._flow: ReceiveWindow[Frame] = ReceiveWindow(credit)
        self._error: Exception | None = None
        self._end_error: ActorError | None = None
        self._reported_unknown = False
        self._reported_unknown_before = False
        self.target = target
        self.number = 0
        self.heard_s = self._opened_s = port.time()

    async def __aenter__(self) -> "StreamReader":
        self.number = self._port.open_stream(self)
        if self._port.closed:
            self._error = self._port.failure or ActorEnded(str(self._port.address))
        self._send(STREAM, self._credit, self._request_frame)
        if self._port.network.lossy:
            self._schedule_probe(RETRANSMIT_S)
        else:
            self._request_frame = EMPTY
        error = self._error or self._end_error
        if error and self._ended and not self._flow.items:
            await self._port.maybe_yield(always=True)
            self._detach()
            raise error
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if not self._ended:
            self._send(CANCEL)
        self._detach()

    def __aiter__(self) -> "StreamReader":
        return self

    async def __anext__(self) -> Any:
        window = self._flow
        while not window.items or self._port.paused:
            if self._port.paused:
                await self._wait_queue.wait()
                continue
            if self._ended:
                await self._port.maybe_yield(always=True)
                raise self._error or self._end_error or StopAsyncIteration
            await self._wait_queue.wait()
        await self._port.maybe_yield()
        frame = window.take()
        if window.is_due:
            self._give_credit()
        return decode(frame)

    @property
    def _ended(self) -> bool:
        return self._error is not None or self._flow.is_complete

    def _give_credit(self) -> None:
        """Send the total number of items allowed so far; idempotent."""
        if self._flow.last is None and self._error is None:
            self._send(CREDIT, self._flow.move())

    def keep_alive(self) -> None:
        """Show the writer that this reader is alive, by resending the flow-control limit.

        The stream is aborted if, for two keepalives in a row, the writer has replied that it has no
        such stream. One such reply may only mean that the end-of-stream packet is still in flight,
        or that the opening request was lost.
        """
        if self._reported_unknown and self._reported_unknown_before:
            self.lose()
        self._reported_unknown_before = self._reported_unknown
        if self._reported_unknown:
            self._probe(RETRANSMIT_S_MAX)
        self._give_credit()

    def accept(self, place: int, frame: Frame) -> None:
        """Accept an item; ``place`` is its sequence number, from 1."""
        if self._error is None and self._flow.accept(place, frame):
            self._on_activity()

    def end(self, envelope: Envelope) -> None:
        """Handle a packet in which the writer reports that the stream has ended or failed."""
        if envelope.amount == UNKNOWN:
            self._reported_unknown = True
            return
        error = _error_of(envelope) if envelope.frame.header else None
        # A crashed writer cannot retransmit, so do not wait for missing items.
        if error is not None and (envelope.kind != END or isinstance(error, ActorCrashed)):
            self.break_off(error)
        elif envelope.kind == END:
            self._flow.last = int(envelope.amount)
            self._end_error = error
            self.accept_keepalive(self._flow.last)

    def break_off(self, error: Exception) -> None:
        """Make the iteration raise ``error``, after it has yielded the items already received."""
        if not self._ended:
            self._error = error
            self._wait_queue.wake_all()

    def accept_keepalive(self, place: int) -> None:
        """Handle a keepalive, in which ``place`` is the last sequence number that the writer sent.

        If items are missing, an acknowledgement asks for them again. Such a keepalive does not
        count as a sign of life, so a stream whose items never arrive times out.
        """
        port = self._port
        window = self._flow
        if self._error is not None:
            self._send(CANCEL)
        elif place > window.received:
            self._request_frame = EMPTY
            self._reported_unknown = False
            self._send(ACK, window.received)
        else:
            self._on_activity()
            if not self._ended and port.network.loses(port.address, self.target):
                self._send(ACK, window.received)
                self._give_credit()

    def begin_again(self, lived_s: float) -> None:
        """Resend the request that opens the stream, after the peer reported it never arrived.

        ``lived_s`` is the peer's uptime. If the peer has restarted since the request, nothing is
        resent, because its previous run may have begun the work. Only this end can check that,
        since the probe may have been delayed.
        """
        is_same_incarnation = lived_s >= self._port.time() - self._opened_s
        if is_same_incarnation and self._request_frame is not EMPTY and not self._ended:
            self._send(STREAM, self._credit, self._request_frame)

    def _on_activity(self) -> None:
        self.heard_s = self._port.time()
        self._request_frame = EMPTY
        self._reported_unknown = False
        if self._flow.items or self._flow.is_complete:
            self._wait_queue.wake_all()
        if self._flow.is_complete and self._port.network.lossy:
            # The writer waits to hear that it may forget the stream.
            self._send(CANCEL)

    def _probe(self, after_s: float) -> None:
        """Probe whether the opening request arrived, as long as there is no response."""
        port = self._port
        if self._request_frame is not EMPTY and not (self._ended or port.paused or port.closed):
            self._send(PROBE, port.time() - self._opened_s)
            self._schedule_probe(min(after_s * 2, RETRANSMIT_S_MAX))

    def _schedule_probe(self, after_s: float) -> None:
        if self._port.network.loses(self._port.address, self.target):
            self._port.timers.after(after_s, partial(self._probe, after_s))

    def wait_in(self, parking: WaitQueue) -> None:
        """Replace the wait queue in which the reading task sleeps until items arrive."""
        self._wait_queue = parking

    def wake(self) -> None:
        """Wake the reading task."""
        self._wait_queue.wake_all()

    def lose(self) -> None:
        """Abort the stream because its link broke."""
        if not self._ended:
            self._send(CANCEL)
            self.break_off(ActorCrashed(str(self.target)))

    def _send(self, kind: int, amount: float = 0, frame: Frame = EMPTY) -> None:
        self._port.send(Envelope(kind, self._port.address, self.target, self.number, frame, amount))

    def _detach(self) -> None:
        self._port.close_stream(self.number)
        self._flow.items.clear()
        if not self._ended:
            self._error = ActorCrashed(str(self.target))


def _error_of(envelope: Envelope) -> ActorError:
    error = decode(envelope.frame)
    return error if isinstance(error, ActorError) else ActorCrashed(str(envelope.source))
