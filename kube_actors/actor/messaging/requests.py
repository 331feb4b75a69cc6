"""Tracking and deduplication of a port's incoming calls and streams.

A lossy network may duplicate a request that has finished, or lose the start or end of a stream. So
recently finished requests are remembered, and a stream's writer is kept until the reader has
acknowledged the end.
"""

from kube_actors.actor.address import Address
from kube_actors.actor.errors import ActorCrashed
from kube_actors.actor.messaging.delivery import Delivery, StreamWriter
from kube_actors.actor.messaging.envelope import (
    CANCEL,
    CREDIT,
    PROBE,
    Envelope,
    stream_not_received,
    unknown_stream,
)
from kube_actors.actor.messaging.sender import Sender
from kube_actors.actor.messaging.undeliverable import failure

DONE_MAX = 4096
"""Maximum number of remembered finished requests, and of unacknowledged stream ends."""

_Key = tuple[Address, int]


class Requests:
    """Tracks the calls and streams that an actor has received, and detects duplicates.

    ``open`` holds the unfinished ones, including those still in the mailbox.
    """

    __slots__ = ("_closing_writers", "_finished", "_port", "_started_s", "open")

    def __init__(self, port: Sender) -> None:
        self._port = port
        self._started_s = port.time()
        self.open: dict[_Key, Delivery] = {}
        self._closing_writers: dict[_Key, StreamWriter] = {}
        self._finished: dict[_Key, None] = {}

    def admit(self, delivery: Delivery) -> bool:
        """Register a call or stream; return False if it is a duplicate."""
        key = delivery.key
        if key in self.open or key in self._finished:
            return False
        self.open[key] = delivery
        return True

    def forget(self, delivery: Delivery) -> None:
        """Mark a call or stream as finished."""
        key = delivery.key
        if self.open.get(key) is delivery:
            del self.open[key]
            if self._port.network.lossy:
                self._finished[key] = None
                if len(self._finished) > DONE_MAX:
                    del self._finished[next(iter(self._finished))]
                if delivery.writer and delivery.closed and delivery.expects == "stream":
                    self._closing_writers[key] = delivery.writer
                    if len(self._closing_writers) > DONE_MAX:
                        self._drop(next(iter(self._closing_writers)))

    def on_control(self, envelope: Envelope) -> None:
        """Handle a requester's control packet: cancellation, flow control, ack or probe."""
        kind = envelope.kind
        key = (envelope.source, envelope.number)
        delivery = self.open.get(key)
        writer = self._closing_writers.get(key) if delivery is None else delivery.writer
        if kind == CANCEL:
            self._drop(key)
        elif writer is None:
            if delivery is None:
                self._port.send(self._reject_unknown(envelope))
        elif kind == CREDIT:
            writer.allow(int(envelope.amount))
        elif kind == PROBE:
            writer.keep_alive()
        else:
            writer.acknowledged(int(envelope.amount))

    def _reject_unknown(self, envelope: Envelope) -> Envelope:
        """Build the response to a control packet for a request that is not open here."""
        if envelope.kind != PROBE:
            # The stream's END is in flight, or the stream belonged to an earlier incarnation.
            return unknown_stream(envelope)
        # A request that an earlier incarnation may have started must not be retried.
        uptime_s = self._port.time() - self._started_s + 1e-6
        if uptime_s >= envelope.amount and (envelope.source, envelope.number) not in self._finished:
            return stream_not_received(envelope, uptime_s)
        return failure(envelope, ActorCrashed(str(envelope.target)))

    def _drop(self, key: _Key) -> None:
        if (delivery := self.open.get(key)) is not None:
            self.forget(delivery)
            delivery.cancel()
        if (writer := self._closing_writers.pop(key, None)) is not None:
            writer.gone()

    def keep_alive(self, silent_since_s: float) -> bool:
        """Send a keepalive on each stream that this actor writes; return whether there were any.

        A stream is dropped if its reader has been silent since before ``silent_since_s``.
        """
        writers = list(self._closing_writers.items())
        for key, delivery in list(self.open.items()):
            if delivery.writer is not None:
                writers.append((key, delivery.writer))
            elif delivery.cancelled:
                self.forget(delivery)
        for key, writer in writers:
            if writer.heard_s < silent_since_s:
                self._drop(key)
            else:
                writer.keep_alive()
        return bool(writers)

    def close(self, error: ActorCrashed) -> None:
        """Fail every unfinished incoming call and stream with ``error``."""
        for delivery in list(self.open.values()):
            delivery.fail(error)
            delivery.cancel()
        self.open.clear()
        for key in list(self._closing_writers):
            self._drop(key)
