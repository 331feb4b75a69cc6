"""Receiver side of a message: ``Delivery`` for replying and ``StreamWriter`` for streaming.

Replies go straight to the calling task, bypassing its mailbox. If the caller stops waiting or its
deadline passes, the delivery becomes ``cancelled`` and replying does nothing. To respond to a
stream request, call ``open`` and send items through the returned writer.
"""

import math
from typing import Any, Literal, Protocol

import anyio

from kube_actors.actor.address import Address
from kube_actors.actor.errors import ActorError, MalformedMessage
from kube_actors.actor.loop import WaitQueue
from kube_actors.actor.messaging.envelope import (
    CALL,
    EMPTY,
    END,
    FAIL,
    ITEM,
    KEEPALIVE,
    REPLY,
    STREAM,
    TELL,
    Envelope,
)
from kube_actors.actor.messaging.frame import Frame
from kube_actors.actor.messaging.sender import Sender
from kube_actors.actor.messaging.window import RETRANSMIT_S, RETRANSMIT_S_MAX, SendWindow
from kube_actors.actor.messaging.wire import decode, encode

_EXPECTS: tuple[Literal["nothing", "reply", "stream"], ...] = ("nothing", "reply", "stream")


class Receiver(Sender, Protocol):
    """The interface through which a received message sends its reply, implemented by ``Port``."""

    def forget(self, delivery: "Delivery") -> None:
        """Stop tracking a delivery that is complete or cancelled."""


class Delivery:
    """A received message, with methods to reply to its sender."""

    __slots__ = (
        "_cancelled",
        "_envelope",
        "_expires_s",
        "_message",
        "_port",
        "_wait_queue",
        "closed",
        "writer",
    )

    def __init__(self, port: Receiver, envelope: Envelope) -> None:
        self._port = port
        self._envelope = envelope
        self._message: Any = None
        self._cancelled = False
        self._wait_queue: WaitQueue | None = None
        self._expires_s = port.time() + envelope.amount if envelope.kind == CALL else math.inf
        self.closed = envelope.kind == TELL
        self.writer: StreamWriter | None = None

    @property
    def source(self) -> Address:
        """The sender's address."""
        return self._envelope.source

    @property
    def message(self) -> Any:
        """The decoded message; decoded when taken out of the mailbox."""
        return self._message

    @property
    def expects(self) -> Literal["nothing", "reply", "stream"]:
        """What the sender is waiting for: nothing, a single reply, or a stream of replies."""
        return _EXPECTS[self._envelope.kind]

    @property
    def key(self) -> tuple[Address, int]:
        """The request's ID: the sender's address and its call or stream number."""
        return self._envelope.source, self._envelope.number

    def read(self) -> None:
        """Deserialize the received bytes into ``message``. Raises MalformedMessage."""
        self._message = decode(self._envelope.frame)

    def forget_message(self) -> None:
        """Free the request message; for streams that stay open long after it was processed."""
        self._message = None
        self._envelope = self._envelope._replace(frame=EMPTY)

    def bare(self) -> "Delivery":
        """Return a copy of this delivery that can still reply, but holds no message in memory."""
        return Delivery(self._port, self._envelope._replace(frame=EMPTY))

    def reply(self, message: Any) -> None:
        """Reply to a call; no-op if no reply is expected or the caller is gone."""
        if self._envelope.kind == STREAM:
            self.fail(
                MalformedMessage(
                    f"{type(self._message).__name__} must be sent with call, not with stream"
                )
            )
        elif not self.closed:
            frame = encode(message)
            self._close()
            self.answer(REPLY, frame)

    def fail(self, error: ActorError) -> None:
        """Make the sender's call or stream raise ``error``; no-op if the sender is not waiting."""
        if self.closed:
            return
        if self._envelope.kind == STREAM:
            self.open().close(error)
            return
        frame = encode(error.as_message())
        self._close()
        self.answer(FAIL, frame)

    @property
    def cancelled(self) -> bool:
        """True if the sender no longer waits for a reply: it cancelled, exited or timed out."""
        return self._cancelled or self._port.time() >= self._expires_s

    @property
    def remaining_s(self) -> float:
        """The time until the caller's deadline; infinite for a stream."""
        return self._expires_s - self._port.time()

    async def wait_cancelled(self) -> None:
        """Wait until ``cancelled`` is true, even if a reply was sent meanwhile."""
        if self.cancelled:
            await anyio.lowlevel.checkpoint()
            return
        if self._wait_queue is None:
            self._wait_queue = self._port.library.parking()
        with anyio.CancelScope(deadline=self._expires_s):
            await self._wait_queue.wait()

    def answer(self, kind: int, frame: Frame, amount: float = 0) -> None:
        """Send a low-level packet, such as a reply or a stream item, to the sender of this
        request.
        """
        envelope = self._envelope
        port = self._port
        port.send(Envelope(kind, port.address, envelope.source, envelope.number, frame, amount))

    def cancel(self) -> None:
        """Mark the delivery as cancelled because the caller is gone."""
        self._cancelled = True
        self.closed = True
        if self._wait_queue is not None:
            self._wait_queue.wake_all()
        if self.writer is not None:
            self.writer.gone()

    def open(self) -> "StreamWriter":
        """Accept a stream request and return its writer.

        If the message was not sent with ``stream``, the caller gets an error and the returned
        writer is already closed.
        """
        if self.writer is None:
            is_stream = self._envelope.kind == STREAM
            # The amount of a call is its deadline, which may be infinite.
            credit = int(self._envelope.amount) if is_stream else 0
            self.writer = StreamWriter(self._port, self, credit)
            if not is_stream:
                name = type(self._message).__name__
                self.fail(MalformedMessage(f"{name} must be sent with stream, not with call"))
                self.writer.gone()
            elif self.closed:
                self.writer.gone()
            else:
                self._port.stream_opened()
        return self.writer

    def _close(self) -> None:
        self.closed = True
        self._port.forget(self)


class StreamWriter:
    """The sending end of a stream between actors, with flow control and retransmission.

    The reader grants credit: the number of items that it is ready to receive. That bounds the items
    in flight and those kept for resending. Every keepalive carries the last sequence number sent,
    and on a lossy link it is repeated until acknowledged. Unacknowledged items are resent, as is
    the end of the stream.
    """

    __slots__ = (
        "_awaits_ack",
        "_delivery",
        "_end_frame",
        "_flow",
        "_open",
        "_port",
        "_retransmit_s",
        "_wait_queue",
        "heard_s",
    )

    def __init__(self, port: Receiver, delivery: Delivery, limit: int) -> None:
        self._port = port
        self._delivery = delivery
        self._flow: SendWindow[Frame] = SendWindow(limit)
        self._open = True
        self._end_frame: Frame | None = None
        self._awaits_ack = False
        self._retransmit_s = 0.0  # 0 while no retransmission timer is running.
        self._wait_queue: WaitQueue | None = None
        self.heard_s = port.time()

    @property
    def credit(self) -> int:
        """The number of items that flow control allows to be sent on this stream without
        waiting.
        """
        return self._flow.limit - self._flow.sent if self._open else 0

    async def send(self, message: Any) -> None:
        """Send one item, waiting while the reader's flow-control window is full.

        Raises BrokenResourceError if the reader is gone.
        """
        while self._open and self._flow.sent >= self._flow.limit:
            if self._wait_queue is None:
                self._wait_queue = self._port.library.parking()
            await self._wait_queue.wait()
        self.send_nowait(message)
        await self._port.maybe_yield()

    def send_nowait(self, message: Any) -> None:
        """Send one item without waiting.

        Raises WouldBlock if the reader's flow-control window is full, and BrokenResourceError if
        the reader is gone.
        """
        if not self._open:
            raise anyio.BrokenResourceError
        window = self._flow
        port = self._port
        if window.sent >= window.limit:
            raise anyio.WouldBlock
        frame = encode(message)
        size_bytes = 0
        if port.network.lossy or port.paused:
            size_bytes = sum(map(len, frame.blobs), len(frame.header))
            self._arm_retransmission()
        self._delivery.answer(ITEM, frame, window.add(frame, size_bytes))

    def close(self, error: ActorError | None = None) -> None:
        """End the stream after the items already sent, with ``error`` if one is given.

        Does nothing if the stream has already ended.
        """
        if self._open:
            self._open = False
            self._end_frame = EMPTY if error is None else encode(error.as_message())
            self._delivery.closed = True
            self._port.forget(self._delivery)
            # Free the request, which may be megabytes: a slow reader keeps this writer alive.
            self._delivery = self._delivery.bare()
            self.keep_alive()
            self._wake()

    def keep_alive(self) -> None:
        """Send the reader a keepalive with the last sequence number, so that it can detect losses.

        If the stream has ended, the end-of-stream packet is resent instead.
        """
        self._arm_retransmission()
        if self._end_frame is not None:
            self._delivery.answer(END, self._end_frame, self._flow.sent)
        elif self._open:
            self._delivery.answer(KEEPALIVE, EMPTY, self._flow.sent)

    def allow(self, limit: int) -> None:
        """Handle a flow-control update: the reader now allows ``limit`` items in total."""
        self.heard_s = self._port.time()
        if self._flow.allow(limit):
            self._retransmit_s = min(self._retransmit_s, RETRANSMIT_S / 2)
            self._wake()

    def acknowledged(self, received: int) -> None:
        """Handle a cumulative acknowledgement, and resend the items after it."""
        self.heard_s = self._port.time()
        unacknowledged = len(self._flow.kept)
        missing = self._flow.confirm(received)
        if len(self._flow.kept) < unacknowledged:
            self._retransmit_s = min(self._retransmit_s, RETRANSMIT_S / 2)
        # Without credit, or at the end, a further packet from the reader is due.
        self._awaits_ack = bool(missing) or not self.credit
        for sequence, frame in missing:
            self._delivery.answer(ITEM, frame, sequence)

    def gone(self) -> None:
        """Close the writer because the reader is gone, and wake blocked senders."""
        self._open = self._awaits_ack = False
        self._end_frame = None
        self._flow.kept.clear()
        # Break the reference cycle: a stream is old when it ends, and full collections are rare.
        self._delivery = self._delivery.bare()
        self._wake()

    def _arm_retransmission(self) -> None:
        """Start the retransmission timer if the link is lossy and no timer is running."""
        port = self._port
        if port.network.loses(port.address, self._delivery.source):
            self._awaits_ack = True
            if not self._retransmit_s:
                self._retransmit_s = RETRANSMIT_S
                port.timers.after(RETRANSMIT_S, self._retransmit)

    def _retransmit(self) -> None:
        """Ask the reader for an overdue acknowledgement, with exponential backoff."""
        port = self._port
        should_probe = (
            self._awaits_ack and not port.paused and (self._open or self._end_frame is not None)
        )
        self._awaits_ack = False
        if should_probe:
            self.keep_alive()
        if self._awaits_ack:  # Set again by ``keep_alive`` while the link is lossy.
            self._retransmit_s = min(self._retransmit_s * 2, RETRANSMIT_S_MAX)
            port.timers.after(self._retransmit_s, self._retransmit)
        else:
            self._retransmit_s = 0.0

    def _wake(self) -> None:
        if self._wait_queue is not None:
            self._wait_queue.wake_all()
