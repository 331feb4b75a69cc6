"""Error responses for undeliverable envelopes.

All networks handle an unbound address the same way: a call or stream fails with ``Unreachable``,
credit gets an END for an unknown stream, and an item or keepalive gets a CANCEL. Requests buffered
by a paused port fail with ``ActorCrashed`` when that port closes.
"""

from collections.abc import Iterable, Iterator

from kube_actors.actor.errors import ActorCrashed, ActorError, Unreachable
from kube_actors.actor.messaging.envelope import (
    ACK,
    CALL,
    CANCEL,
    CREDIT,
    DOUBT,
    END,
    FAIL,
    ITEM,
    KEEPALIVE,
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
    if kind == DOUBT:
        return failure(envelope, ActorCrashed(str(target)))
    if kind in (CREDIT, ACK):
        return unknown_stream(envelope)
    if kind in (ITEM, KEEPALIVE):
        return Envelope(CANCEL, target, source, number)
    return None


def failure(envelope: Envelope, error: ActorError) -> Envelope:
    """Return the envelope that fails a call or stream with ``error``."""
    return Envelope(FAIL, envelope.target, envelope.source, envelope.number, encode(error))


def lost_in_pause(arrived: Iterable[Envelope], leaving: Iterable[Envelope]) -> Iterator[Envelope]:
    """Yield ``ActorCrashed`` failures for the envelopes buffered by a port closed while paused.

    ``arrived`` holds its incoming envelopes and ``leaving`` its outgoing ones.
    """
    for envelope in arrived:
        if envelope.kind in (CALL, STREAM):
            yield failure(envelope, ActorCrashed(str(envelope.target)))
    for envelope in leaving:
        if envelope.kind in (REPLY, FAIL, END):
            yield envelope._replace(
                kind=END if envelope.kind == END else FAIL,
                frame=encode(ActorCrashed(str(envelope.source))),
            )
