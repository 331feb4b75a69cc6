"""Envelopes, the unit that a network carries: a frame with source, target, kind and request ID.

``number`` identifies the call or stream at the side that opened it. The meaning of ``amount``
depends on the kind:

- CALL: seconds until the deadline.
- STREAM, CREDIT: total number of items allowed so far.
- ITEM: its sequence number, from 1.
- END, KEEPALIVE: the last sequence number sent.
- ACK: the sequence number up to which all items have arrived.
- PROBE (a probe asking whether a request arrived): seconds since the STREAM was sent.
- NOT_RECEIVED (the reply that it did not): the age in seconds of the replying incarnation.
"""

from typing import Final, NamedTuple

from kube_actors.actor.address import Address
from kube_actors.actor.messaging.frame import Frame

TELL: Final = 0
CALL: Final = 1
STREAM: Final = 2
REPLY: Final = 3
FAIL: Final = 4
ITEM: Final = 5
END: Final = 6
CREDIT: Final = 7
CANCEL: Final = 8
KEEPALIVE: Final = 9
ACK: Final = 10
PROBE: Final = 11
NOT_RECEIVED: Final = 12

KINDS: Final = (
    "tell",
    "call",
    "stream",
    "reply",
    "fail",
    "item",
    "end",
    "credit",
    "cancel",
    "keepalive",
    "ack",
    "doubt",
    "unheard",
)

UNKNOWN: Final = -1.0
"""``amount`` of an END that means the actor at this address has no such stream."""

LONG_AGO_S: Final = 1e12
"""``amount`` of a PROBE about a CALL: older than any incarnation, so calls are never resent."""

EMPTY: Final = Frame(b"", ())


class Envelope(NamedTuple):
    """One packet between two addresses; ``kind`` is one of the constants above."""

    kind: int
    source: Address
    target: Address
    number: int = 0
    frame: Frame = EMPTY
    amount: float = 0


def unknown_stream(envelope: Envelope) -> Envelope:
    """Build the reply that tells a stream's reader that this actor has no such stream."""
    return Envelope(END, envelope.target, envelope.source, envelope.number, EMPTY, UNKNOWN)


def stream_not_received(envelope: Envelope, uptime_s: float) -> Envelope:
    """Build the reply that tells a probing reader that its request for a stream never arrived.

    ``uptime_s`` is how long the replying actor has run since it last started.
    """
    return Envelope(
        NOT_RECEIVED, envelope.target, envelope.source, envelope.number, EMPTY, uptime_s
    )
