"""One committed change of one object, encoded at most once per form and shared by watchers."""

from collections.abc import Awaitable, Callable, Iterable
from typing import ClassVar

import attrs
import orjson

from kube_actors.actor import Blob
from kube_actors.apiserver.cache.entry import Entry
from kube_actors.apiserver.objects import splice
from kube_actors.client import WatchEvent

ADDED, MODIFIED, DELETED, BOOKMARK, ERROR = "ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"
INITIAL_EVENTS_END = "k8s.io/initial-events-end"


@attrs.frozen
class Form:
    """A watcher's output format: ``encode`` makes JSON of a value at a revision.

    Forms with the same ``name`` encode alike, so they share bytes. ``bookmark`` encodes bookmarks,
    if these differ. ``prepare``, if set, is awaited with all values that are about to be encoded.
    """

    name: str
    encode: Callable[[bytes, int], bytes]
    bookmark: Callable[[bytes, int], bytes] | None = None
    prepare: Callable[[Iterable[bytes]], Awaitable[None]] | None = None


SERVED = Form("", splice)
STORED = Form("stored", lambda value, _: value, splice)
"""The store's own bytes, by reference, for who knows their revision from the event."""


class Change:
    """A change of one object. ``before`` is None for a creation, ``after`` for a deletion."""

    __slots__ = ("_memo", "after", "before", "revision")

    def __init__(self, revision: int, before: Entry | None, after: Entry | None) -> None:
        self.revision = revision
        self.before = before
        self.after = after
        # Events with the names of their forms: one or two, for which a dict is too large.
        self._memo: tuple[tuple[str, WatchEvent], ...] = ()

    @property
    def subject(self) -> Entry:
        """The object that changed: as it is now, or as it was last."""
        subject = self.after or self.before
        assert subject is not None
        return subject

    @property
    def size(self) -> int:
        """The bytes of the object that it shows."""
        return len(self.subject.value)

    @property
    def kind(self) -> str:
        """The event type for a watcher without selectors."""
        return DELETED if self.after is None else ADDED if self.before is None else MODIFIED

    def shown(self, kind: str) -> Entry:
        """Return the state that an event shows; a DELETED one shows the last."""
        entry = self.before if kind == DELETED else self.after
        assert entry is not None
        return entry

    def event(self, kind: str, form: Form) -> WatchEvent:
        """Return the event to deliver; a DELETED one shows the last state, newly numbered."""
        for name, event in self._memo:
            if name == form.name and event.type == kind:
                return event
        body = form.encode(self.shown(kind).value, self.revision)
        event = WatchEvent(kind, Blob(body), self.revision)
        self._memo += ((form.name, event),)
        return event

    def forget(self) -> None:
        """Drop the encoded bytes; they are made again if somebody still asks."""
        self._memo = ()


@attrs.frozen
class Bookmark:
    """Everything up to ``revision`` was delivered; ``initial`` ends the initial events."""

    api_version: str
    kind: str
    revision: int
    initial: bool = False
    size: ClassVar[int] = 64

    def event(self, kind: str, form: Form) -> WatchEvent:
        """Encode a BOOKMARK: a resourceVersion alone, and whether it ends the initial events."""
        metadata: dict[str, object] = {}
        if self.initial:
            metadata["annotations"] = {INITIAL_EVENTS_END: "true"}
        metadata["creationTimestamp"] = None
        value = orjson.dumps(
            {"apiVersion": self.api_version, "kind": self.kind, "metadata": metadata}
        )
        encode = form.bookmark or form.encode
        return WatchEvent(kind, Blob(encode(value, self.revision)), self.revision)
