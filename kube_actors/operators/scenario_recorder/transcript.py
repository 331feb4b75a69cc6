"""A client's requests, and every version of the cluster's objects while it ran. Pure."""

from bisect import bisect_right
from operator import itemgetter
from typing import NamedTuple

from attrs import Factory, define

from kube_actors.api import Object
from kube_actors.api.selectors import parse_label_selector
from kube_actors.faults import Traced
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.record import key_of


class Call(NamedTuple):
    """A request or a watch event. ``revision`` is the store's revision when the request came.

    ``body`` is the object or the options of the request, and ``labels`` is its label selector.
    """

    line: Traced
    revision: int
    body: Object | None = None
    labels: str = ""


@define
class Transcript:
    """The API ``calls`` of a recorded client, which started at the store revision ``began``.

    ``versions`` has each object's states by revision, with None for a deletion. ``date_s`` is the
    Unix time of the start, and ``ended_s`` is the end on the clock of the calls.
    """

    began: int = 0
    calls: list[Call] = Factory(list)
    versions: dict[Key, list[tuple[int, Object | None]]] = Factory(dict)
    date_s: float | None = None
    ended_s: float = 0.0

    def version(self, key: Key, revision: int) -> tuple[int, Object | None]:
        """Return an object's last change at or before a revision."""
        versions = self.versions.get(key, [])
        index = bisect_right(versions, revision, key=itemgetter(0))
        return versions[index - 1] if index else (0, None)

    def at(self, key: Key, revision: int) -> Object | None:
        """Return an object as it was at a revision, or None if it did not exist."""
        return self.version(key, revision)[1]

    def last(self, key: Key) -> Object:
        """Return an object's last version before its deletion, or its latest if it still exists."""
        return next(obj for _, obj in reversed(self.versions[key]) if obj)

    def targets(self, call: Call) -> list[Key]:
        """List the objects that a request names or selects, even if they did not exist then."""
        named = key_of(call.line)
        if named.name:
            return [named] if named in self.versions else []
        selector = parse_label_selector(call.labels)
        return [
            key
            for key in self.versions
            if key[:2] == named[:2] and named.namespace in ("", key.namespace)
            if selector.matches(
                (self.at(key, call.revision) or self.last(key))["metadata"].get("labels")
            )
        ]
