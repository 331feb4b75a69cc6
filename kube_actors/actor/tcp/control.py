"""Control frames between processes: address announcements and close reasons."""

import contextlib
from typing import Final

from kube_actors.actor.address import Address
from kube_actors.actor.messaging import EMPTY, Envelope, Frame
from kube_actors.actor.tcp.connection import Connection
from kube_actors.actor.tcp.frames import REFUSED
from kube_actors.actor.tcp.handshake import write_addresses

NOBODY: Final = Address("")
DUPLICATE: Final = b"another connection stays"


def close_duplicate(connection: Connection) -> None:
    """Close a duplicate connection to the same process, without logging it."""
    connection.send(control(REFUSED, DUPLICATE))
    connection.close_after_sending("")


def close_rejected(connection: Connection, envelope: Envelope, prefix: str) -> None:
    """Close a connection because the peer has sent a frame that rejects it.

    The close reason is the peer's text, prefixed with ``prefix``. It is empty if the connection was
    merely a duplicate.
    """
    payload = envelope.frame.header
    connection.refused = payload != DUPLICATE
    connection.close("" if payload == DUPLICATE else f"{prefix}: {text_of(envelope)}")


def control(kind: int, payload: bytes) -> Envelope:
    """Build a control frame, such as a hello or a ping, with the given payload.

    Control frames are for the peer process itself and never reach an actor.
    """
    return Envelope(kind, NOBODY, NOBODY, 0, Frame(payload) if payload else EMPTY)


def address_announcement(kind: int, addresses: list[Address]) -> Envelope:
    """Build the control frame that tells a peer which actor addresses are in this process.

    ``kind`` is ``HELD`` to add the addresses, or ``GONE`` to withdraw them.
    """
    return control(kind, write_addresses(addresses))


def text_of(envelope: Envelope) -> str:
    """Return the reason given in a peer's rejection frame, up to 500 bytes; never raises."""
    with contextlib.suppress(UnicodeDecodeError):
        return envelope.frame.header[:500].decode()
    return "without a readable reason"
