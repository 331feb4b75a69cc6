"""A single watch on one API server, which yields its events in order.

The server may end it at any time; resuming from the last revision is up to the caller. Failures on
opening or during the watch are raised as exceptions.
"""

from collections.abc import Iterator
from types import TracebackType

import orjson

from kube_actors._base.compat_hooks import accepts_old_keywords
from kube_actors.actor import ActorError
from kube_actors.api import from_status
from kube_actors.client.errors import api_error
from kube_actors.client.messages import ApiRefused, ApiRequest, WatchBatch, WatchEvent
from kube_actors.client.transport import FailoverTransport, status_of

INITIAL_EVENTS_END = "k8s.io/initial-events-end"


class Watch:
    """A Kubernetes watch on one API server.

    Use it as ``async with Watch(…) as events: async for event in events: …``. Entry and iteration
    raise ``StatusError`` when the server refuses the watch or sends an ERROR event, and
    ``NoResponse`` when the server is gone.
    """

    @accepts_old_keywords
    def __init__(
        self, transport: FailoverTransport, request: ApiRequest, *, credit: int = 64
    ) -> None:
        self.apiserver = transport.apiserver
        self._transport = transport
        self.stream = transport.actor.stream(
            self.apiserver, transport.signed(request), credit=credit
        )
        self._events: Iterator[WatchEvent] = iter(())

    async def __aenter__(self) -> "Watch":
        try:
            await self.stream.__aenter__()
        except ActorError as error:
            raise self._translated(error) from error
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.stream.__aexit__(kind, error, traceback)

    def __aiter__(self) -> "Watch":
        return self

    async def __anext__(self) -> WatchEvent:
        event = next(self._events, None)
        while event is None:
            self._events = iter((await self.next_batch()).events)
            event = next(self._events, None)
        if event.type == "ERROR":
            raise from_status(orjson.loads(event.object))
        return event

    async def next_batch(self) -> WatchBatch:
        """Return the next batch of events; raises StopAsyncIteration at the end."""
        try:
            batch: WatchBatch = await anext(self.stream)
        except ActorError as error:
            raise self._translated(error) from error
        return batch

    def _translated(self, error: ActorError) -> Exception:
        if not isinstance(error, ApiRefused):
            self._transport.avoid(self.apiserver, error)
            return api_error(error)
        if error.status in {500, 503, 504}:
            self._transport.avoid(self.apiserver)
        return status_of(error)
