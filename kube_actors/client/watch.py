"""A single watch on one API server, which yields its events in order.

The server may end it at any time; resuming from the last revision is up to the caller. Failures on
opening or during the watch are raised as exceptions.
"""

from collections.abc import Awaitable, Callable, Iterator
from types import TracebackType
from typing import Self, cast

import orjson

from kube_actors.actor import ActorError
from kube_actors.api import from_status
from kube_actors.api.resource_classes import from_object
from kube_actors.client.errors import api_error
from kube_actors.client.messages import ApiRefused, ApiRequest, WatchBatch, WatchEvent
from kube_actors.client.transport import FailoverTransport, status_of

INITIAL_EVENTS_END = "k8s.io/initial-events-end"


class Event[T](WatchEvent):
    """One change that a watch reports: its ``type``, and the object, which ``decode`` returns.

    ``object`` is the undecoded JSON.
    """

    __slots__ = ("_class",)
    _class: object

    def decode(self) -> T:
        """Return the object as a new dict, or as an instance of the class that is watched."""
        obj = orjson.loads(self.object)
        if self.type == "BOOKMARK" and isinstance(self._class, type):
            raise ValueError("a BOOKMARK has no instance: skip it, or read its resource_version")
        return cast("T", from_object(self._class, obj))

    def __eq__(self, other: object) -> bool:
        return WatchEvent(self.type, self.object, self.resource_version) == other

    def __hash__(self) -> int:
        return WatchEvent.__hash__(self)


class Watch[T]:
    """A Kubernetes watch on one API server.

    Use it as ``async with client.watch(…) as events: async for event in events: …``. Entry and
    iteration raise ``StatusError`` when the server refuses the watch or sends an ERROR event, and
    ``NoResponse`` when the server is gone.

    Args:
        transport: Chooses the server.
        request: The request, or a function that builds it once the block is entered.
        credit: The stream's flow control window.
        kind: A ``custom_resource`` class for the events' objects.
    """

    def __init__(
        self,
        transport: FailoverTransport,
        request: ApiRequest | Callable[[], Awaitable[ApiRequest]],
        *,
        credit: int = 64,
        kind: object = None,
    ) -> None:
        self._transport, self._credit, self._class = transport, credit, kind
        self._build = None if isinstance(request, ApiRequest) else request
        self._is_open = False
        self._events: Iterator[WatchEvent] = iter(())
        if isinstance(request, ApiRequest):
            self._connect(request)

    def _connect(self, request: ApiRequest) -> None:
        transport = self._transport
        self.apiserver = transport.apiserver
        self.stream = transport.actor.stream(
            self.apiserver, transport.signed(request), credit=self._credit
        )

    async def __aenter__(self) -> Self:
        if self._build:
            self._connect(await self._build())
        try:
            await self.stream.__aenter__()
        except ActorError as error:
            raise self._translated(error) from error
        self._is_open = True
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._is_open = False
        await self.stream.__aexit__(kind, error, traceback)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event[T]:
        while (event := self._next_received()) is None:
            self._events = iter((await self.next_batch()).events)
        return event

    def _next_received(self) -> Event[T] | None:
        """Return the next buffered watch event, or None. This needs no event loop."""
        if (event := next(self._events, None)) is None:
            return None
        if event.type == "ERROR":
            raise from_status(orjson.loads(event.object))
        typed: Event[T] = Event(event.type, event.object, event.resource_version)
        object.__setattr__(typed, "_class", self._class)
        return typed

    async def next_batch(self) -> WatchBatch:
        """Return the next batch of events; raises StopAsyncIteration at the end."""
        if not self._is_open:
            raise TypeError(
                "a watch has events only inside its block: write `async with client.watch(…) as "
                "events:`, and in it `async for event in events:`"
            )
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
