"""``MessageStream``: a bounded, filtered buffer of the messages that actors send."""

import logging
import weakref
from collections import deque
from collections.abc import Sequence
from typing import Final, Self

import anyio

from kube_actors.actor import ActorSystem, known_tags
from kube_actors.actor.messaging import KINDS, Envelope
from kube_actors.cluster.tracing.filters import is_machine, matches, unmatched
from kube_actors.cluster.tracing.observed import ActorMessage

BUFFER_BYTES_MAX: Final = 64 << 20
_log = logging.getLogger(__name__)


def _patterns(given: str | Sequence[str]) -> tuple[str, ...]:
    return (given,) if isinstance(given, str) else tuple(given)


class MessageStream:
    """The messages that were sent since this stream was made: ``async for message in stream``.

    It never slows the actors. When its buffer is full the oldest message is dropped, and counted in
    ``missed``. It ends with its ``async with`` block, with ``close``, or with the actor system.
    A filter that matches no actor or type of message is logged as a warning.
    """

    def __init__(
        self,
        system: ActorSystem,
        *,
        actor: str | Sequence[str] = (),
        source: str | Sequence[str] = (),
        target: str | Sequence[str] = (),
        type: str | Sequence[str] = (),
        buffer: int = 10_000,
    ) -> None:
        if buffer < 1:
            raise ValueError(f"buffer must hold at least 1 message, not {buffer}")
        self.missed = 0
        self.buffered: deque[ActorMessage] = deque()
        """The unread messages, oldest first."""
        self._filters = tuple(map(_patterns, (actor, source, target, type)))
        actors = [name for name in system.ports if not is_machine(name)]
        for option, patterns in zip(
            ("actor", "source", "target", "type"), self._filters, strict=True
        ):
            for text in unmatched(option, patterns, known_tags() if option == "type" else actors):
                _log.warning("cluster.messages: %s", text)
        self._now, self._size_max, self._bytes = system.clock.now, buffer, 0
        self._arrived = system.library.parking()
        # The system holds this stream weakly, so that `async for` needs no `async with`.
        weak = weakref.WeakMethod(self._observe)

        def observer(envelope: Envelope | None) -> None:
            if observe := weak():
                observe(envelope)

        system.observers.append(observer)
        self._detach = weakref.finalize(self, system.observers.remove, observer)

    def _observe(self, envelope: Envelope | None) -> None:
        if envelope is None:
            self.close()
            return
        if not envelope.frame.header:
            return  # Flow control and keepalives carry no message.
        actor, sources, targets, types = self._filters
        source, target = envelope.source, envelope.target
        if (
            (actor and not (matches(source, actor) or matches(target, actor)))
            or (sources and not matches(source, sources))
            or (targets and not matches(target, targets))
        ):
            return
        kind = KINDS[envelope.kind]
        message = ActorMessage(self._now(), kind, source, target, envelope.number, envelope.frame)
        if not types or matches(message.type, types):
            self.add(message)

    def add(self, message: ActorMessage) -> None:
        """Buffer a message that has passed the filters."""
        self.buffered.append(message)
        self._bytes += message.size_bytes
        while len(self.buffered) > self._size_max or self._bytes > BUFFER_BYTES_MAX:
            self._take()
            self.missed += 1
        self._arrived.wake()

    def _take(self) -> ActorMessage:
        message = self.buffered.popleft()
        self._bytes -= message.size_bytes
        return message

    def drain(self) -> list[ActorMessage]:
        """Remove and return the unread messages, without waiting."""
        return [self._take() for _ in range(len(self.buffered))]

    @property
    def closed(self) -> bool:
        """True if the stream has stopped observing."""
        return not self._detach.alive

    def close(self) -> None:
        """Stop observing. The unread messages can still be read."""
        self._detach()
        self._arrived.wake_all()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ActorMessage:
        await anyio.lowlevel.checkpoint()
        while not self.buffered:
            if self.closed:
                raise StopAsyncIteration
            await self._arrived.wait()
        return self._take()
