"""Messaging between actors: serialization, envelopes, mailboxes, calls and streams.

A message passes through these steps. ``codec`` type-checks it and turns it into a tuple of plain
values. ``wire`` packs that as the msgpack header of a ``Frame``, with the blobs beside it. An
``Envelope`` adds the source, the target and the ID of the call or stream. The sender's ``Port``
hands it to a ``Network``: the in-memory network passes it on unchanged, and the TCP network
serializes it (``tcp.frames``). The receiver's ``Port`` puts it in the mailbox as a ``Delivery``,
which ``wire`` decodes and validates when it is taken out. This package depends neither on
supervision nor on a particular network.
"""

from kube_actors.actor.messaging.delivery import Delivery, StreamWriter
from kube_actors.actor.messaging.envelope import (
    CALL,
    CANCEL,
    EMPTY,
    END,
    FAIL,
    ITEM,
    KEEPALIVE,
    KINDS,
    REPLY,
    STREAM,
    TELL,
    UNKNOWN,
    Envelope,
)
from kube_actors.actor.messaging.frame import Frame
from kube_actors.actor.messaging.mailbox import Mailbox, Overflow
from kube_actors.actor.messaging.network import Network
from kube_actors.actor.messaging.port import Port
from kube_actors.actor.messaging.stream import StreamReader
from kube_actors.actor.messaging.undeliverable import failure, undeliverable
from kube_actors.actor.messaging.wire import decode, encode

__all__ = [
    "CALL",
    "CANCEL",
    "Delivery",
    "EMPTY",
    "END",
    "Envelope",
    "FAIL",
    "Frame",
    "ITEM",
    "KEEPALIVE",
    "KINDS",
    "Mailbox",
    "Network",
    "Overflow",
    "Port",
    "REPLY",
    "STREAM",
    "StreamReader",
    "StreamWriter",
    "TELL",
    "UNKNOWN",
    "decode",
    "encode",
    "failure",
    "undeliverable",
]
