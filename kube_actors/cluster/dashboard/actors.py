"""Debug API handlers that show the messages between actors.

They serve the dashboard's actor graph and sequence diagrams, and ``kube-actors trace --actors``.
"""

import math
from collections import Counter
from itertools import islice
from typing import Any, Final, cast

import anyio

from kube_actors.actor import ActorSystem, Supervisor
from kube_actors.client.admin_api import REQUESTS, Nothing
from kube_actors.cluster.faults import Faults
from kube_actors.cluster.tracing import ActorMessage, Change, MessageStream, causal_trace, changes
from kube_actors.faults import AskedMessages, AskedSequence

IDLE_S: Final = 60.0
"""A recording that the dashboard started ends when it has not asked for this long."""
LINKS_MAX: Final = 5000
_PAGE: Final = 200
_STEPS_MAX: Final = 500
_CHANGES_MAX: Final = 50


class _Recording(MessageStream):
    """The recent messages between actors, and a count of them per sender and receiver."""

    def __init__(self, system: ActorSystem) -> None:
        super().__init__(system)
        self.links: Counter[tuple[str, str]] = Counter()
        self.until_s = 0.0

    def add(self, message: ActorMessage) -> None:
        link = (message.source, message.target)
        if link in self.links or len(self.links) < LINKS_MAX:
            self.links[link] += 1
        super().add(message)
        if message.time_s > self.until_s:
            self.drain()
            self.close()


class ActorInspector:
    """Answers debug API requests about actors' messages; the first request starts the recording."""

    def __init__(self, system: ActorSystem, faults: Faults) -> None:
        self._system, self._faults = system, faults
        self._recording: _Recording | None = None

    async def answer(self, what: str, body: object) -> dict[str, Any]:
        """Handle the debug API request with the path ``what`` and the decoded body ``body``.

        ``actors`` returns the graph of actors and their traffic, ``messages`` a page of recorded
        messages, and ``sequence`` the messages that one change of an object caused. Raises
        ValueError.
        """
        if what == "messages":
            return self._page(REQUESTS.read(AskedMessages, body))
        if what == "sequence":
            return await self._sequence(REQUESTS.read(AskedSequence, body))
        REQUESTS.read(Nothing, body)
        return self._graph()

    def _record(self, for_s: float) -> _Recording:
        if self._recording is None or self._recording.closed:
            self._recording = _Recording(self._system)
        self._recording.until_s = max(self._recording.until_s, self._system.clock.now() + for_s)
        return self._recording

    def _page(self, request: AskedMessages) -> dict[str, Any]:
        recording = self._record(math.inf)
        begin = min(max(request.after - recording.missed, 0), len(recording.buffered))
        page = [] if request.stop else list(islice(recording.buffered, begin, begin + _PAGE))
        if request.stop:
            recording.close()
            self._recording = None
        return {
            "messages": [_line(each, fields=request.fields) for each in page],
            "end": recording.missed + begin + len(page),
            "missed": 0 if request.stop else max(recording.missed - request.after, 0),
            "more": len(page) == _PAGE,
        }

    def _graph(self) -> dict[str, Any]:
        recording = self._record(IDLE_S)
        actors = {
            str(address): {"state": "running", "mailbox": len(port.mailbox), "restarts": 0}
            for address, port in self._system.ports.items()
        }
        for supervisor in cast("list[Supervisor]", list(self._system.open_supervisors)):
            for child in supervisor.statistics().children:
                state = {"state": child.state.value, "restarts": child.restarts}
                actors[child.address] = {"mailbox": child.mailbox, **state}
        faulty = bool(self._faults.active)
        links = [
            [source, target, count, self._faults.between(source, target)[0] if faulty else 0]
            for (source, target), count in recording.links.items()
        ]
        return {"time_s": self._system.clock.now(), "actors": actors, "links": links}

    async def _sequence(self, request: AskedSequence) -> dict[str, Any]:
        recording = self._record(IDLE_S)
        messages = list(recording.buffered)
        for index, message in enumerate(messages):
            # Decode in small steps, so that the functions below do not hold the event loop.
            if (message.objects or message.type) and not index % _PAGE:
                await anyio.lowlevel.checkpoint()
        found = {_key(each): each for each in changes(messages)[-_CHANGES_MAX:]}
        change = found.get(request.change) or next(reversed(found.values()), None)
        steps = causal_trace(messages, change) if change else []
        return {
            "changes": [{"key": key, "label": _label(each)} for key, each in found.items()],
            "steps": [_line(each.message) | {"parent": each.parent} for each in steps[:_STEPS_MAX]],
            "more": max(len(steps) - _STEPS_MAX, 0),
        }


def _key(change: Change) -> str:
    return f"{change.object.uid}/{change.object.generation}"


def _label(change: Change) -> str:
    found = change.object
    where = f" in {found.namespace}" if found.namespace else ""
    return f"{found}{where}" + (f", generation {found.generation}" if found.generation else "")


def _line(message: ActorMessage, *, fields: bool = False) -> dict[str, Any]:
    names = ("time_s", "kind", "source", "target", "type", "summary", "size_bytes")
    return {name: getattr(message, name) for name in (*names, *(["fields"] if fields else []))}
