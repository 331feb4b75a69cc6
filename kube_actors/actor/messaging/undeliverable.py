"""Error responses for messages that cannot be delivered.

All networks handle an address without an actor in the same way. A call or a new stream fails with
``Unreachable``. The reader of an open stream is told that the stream is unknown, and its writer
that it is cancelled. Requests buffered for a paused actor fail with ``ActorCrashed`` if it exits.
"""

from collections.abc import Iterable, Iterator

from kube_actors.actor.errors import ActorCrashed, ActorError, Unreachable
from kube_actors.actor.messaging.envelope import (
    ACK,
    CALL,
    CANCEL,
    CREDIT,
    END,
    FAIL,
    ITEM,
    KEEPALIVE,
    PROBE,
    REPLY,
    STREAM,
    Envelope,
    unknown_stream,
)
from kube_actors.actor.messaging.wire import encode


def undeliverable(envelope: Envelope) -> Envelope | None:
    """Return the response on behalf of a missing receiver, or None if none is needed."""
    kind, source, target, number = envelope[:4]
    if kind in (CALL, STREAM):
        return failure(envelope, Unreachable(str(target)))
    if kind == PROBE:
        return failure(envelope, ActorCrashed(str(target)))
    if kind in (CREDIT, ACK):
        return unknown_stream(envelope)
    if kind in (ITEM, KEEPALIVE):
        return Envelope(CANCEL, target, source, number)
    return None


def failure(envelope: Envelope, error: ActorError) -> Envelope:
    """Build the reply to ``envelope`` that makes the sender's call or stream raise ``error``."""
    return Envelope(FAIL, envelope.target, envelope.source, envelope.number, encode(error))


def lost_in_pause(incoming: Iterable[Envelope], outgoing: Iterable[Envelope]) -> Iterator[Envelope]:
    """Yield the ``ActorCrashed`` failures to send when an actor exits while it is paused.

    ``incoming`` holds the incoming messages buffered during the pause, and ``outgoing`` the
    outgoing ones. Each buffered request or reply becomes a failure for its caller.
    """
    for envelope in incoming:
        if envelope.kind in (CALL, STREAM):
            yield failure(envelope, ActorCrashed(str(envelope.target)))
    for envelope in outgoing:
        if envelope.kind in (REPLY, FAIL, END):
            yield envelope._replace(
                kind=END if envelope.kind == END else FAIL,
                frame=encode(ActorCrashed(str(envelope.source))),
            )
