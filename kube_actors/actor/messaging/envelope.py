"""What a network carries: a frame with who, to whom, and which conversation it belongs to.

``number`` names the conversation (a call or a stream) at the side that opened it. ``amount`` is
the conversation's own measure: seconds left for CALL, items allowed so far for STREAM and CREDIT,
the place of an ITEM in its stream (from 1), the last place for END and KEEPALIVE, the place
up to which all has come for ACK, and for DOUBT the seconds since a STREAM that is not answered.
UNHEARD answers that: it never came to this incarnation, which has lived for so many seconds.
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
DOUBT: Final = 11
UNHEARD: Final = 12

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
"""As the amount of END: whoever has this address holds no such stream."""

LONG_AGO_S: Final = 1e12
"""As the amount of DOUBT about a CALL: no incarnation is old enough to be asked again."""

EMPTY: Final = Frame(b"", ())


class Envelope(NamedTuple):
    """One thing under way between two addresses; ``kind`` is one of the constants above."""

    kind: int
    source: Address
    target: Address
    number: int = 0
    frame: Frame = EMPTY
    amount: float = 0


def unknown_stream(envelope: Envelope) -> Envelope:
    """Answer credit for a stream that nobody holds here."""
    return Envelope(END, envelope.target, envelope.source, envelope.number, EMPTY, UNKNOWN)


def unheard_stream(envelope: Envelope, lived_s: float) -> Envelope:
    """Answer doubt about a stream whose start was lost."""
    return Envelope(UNHEARD, envelope.target, envelope.source, envelope.number, EMPTY, lived_s)
