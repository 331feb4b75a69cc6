"""The store's history as its members report it: the ground truth for all checkers.

Pure. The first member to report a revision defines it and the others must agree. It keeps every
revision, including compacted ones.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter

from kube_actors.invariants import Violations
from kube_actors.store import Event, EventType, KeyValue

FIRST_REVISION = 1
"""Of an empty store, as in etcd."""

_MOD = attrgetter("mod_revision")


class History:
    """Every revision up to ``revision`` is known; ``told`` says how far each member has got."""

    def __init__(self, violations: Violations) -> None:
        self.revision = FIRST_REVISION
        self.told: dict[int, int] = {}
        self.events: dict[int, tuple[Event, ...]] = {}
        self.listeners: list[Callable[[Event], None]] = []
        self._violations = violations
        self._keys: dict[bytes, list[KeyValue]] = {}

    def tell(self, place: int, revision: int, events: Iterable[Event]) -> None:
        """A member says what happened up to ``revision``, since what it told before."""
        told = self.told.get(place, FIRST_REVISION)
        by_revision: dict[int, list[Event]] = {}
        for event in events:
            by_revision.setdefault(event.kv.mod_revision, []).append(event)
        for number, part in by_revision.items():
            if number != told + 1:
                self._torn(place, f"went from revision {told} to {number}")
            if number > told:
                told = number
                self._compare(place, number, tuple(part))
        if revision > told:
            self._torn(place, f"is at revision {revision} and told only {told}")
        self.told[place] = max(told, revision)

    def forgot(self, place: int, compacted: int) -> None:
        """A member cannot tell what was before a compaction: it goes on from there."""
        self.told[place] = max(self.told.get(place, FIRST_REVISION), compacted - 1)

    def replaced(self, place: int) -> None:
        """Note that a new member starts in this slot, from the first revision."""
        self.told.pop(place, None)

    def _torn(self, place: int, text: str) -> None:
        lane = f"store/{place}"
        self._violations.report("history-whole", f"{lane} {text}", object=lane)

    def _compare(self, place: int, revision: int, events: tuple[Event, ...]) -> None:
        known = self.events.get(revision)
        if known is None:
            self.events[revision] = events
            while self.revision + 1 in self.events:
                self.revision += 1
                for event in self.events[self.revision]:
                    self._follow(event)
                    for listener in self.listeners:
                        listener(event)
        elif [(e.type, e.kv) for e in known] != [(e.type, e.kv) for e in events]:
            self._torn(
                place, f"has {described(events)} at revision {revision}, another {described(known)}"
            )

    def _follow(self, event: Event) -> None:
        """Add a version of a key, whose counts must follow from the one before."""
        kv = event.kv
        versions = self._keys.setdefault(kv.key, [])
        before = versions[-1] if versions and versions[-1].version else None
        if event.type is EventType.PUT:
            created = before.create_revision if before else kv.mod_revision
            version = before.version + 1 if before else 1
            if (kv.create_revision, kv.version) != (created, version):
                text = (
                    f"{kv.key!r} at revision {kv.mod_revision} says created {kv.create_revision},"
                    f" version {kv.version}; it should be {created} and {version}"
                )
                self._violations.report("history-whole", text)
        versions.append(kv)

    # What can be asked.

    def at(self, key: bytes, revision: int) -> KeyValue | None:
        """Return a key as of a revision up to ``self.revision``; None when it was not there."""
        versions = self._keys.get(key, [])
        place = bisect_right(versions, revision, key=_MOD)
        found = versions[place - 1] if place else None
        return found if found is not None and found.version else None

    def within(self, key: bytes, end: bytes, revision: int) -> tuple[KeyValue, ...]:
        """Return the keys of a range as of a revision, in their order."""
        keys = sorted(one for one in self._keys if covers(key, end, one))
        found = (self.at(one, revision) for one in keys)
        return tuple(kv for kv in found if kv is not None)

    def between(self, after: int, upto: int, key: bytes, end: bytes) -> list[Event]:
        """Return what changed in a range after one revision, up to and with another."""
        return [
            event
            for revision in range(after + 1, upto + 1)
            for event in self.events[revision]
            if covers(key, end, event.kv.key)
        ]


def covers(key: bytes, end: bytes, one: bytes) -> bool:
    """Return True if a range contains a key, by etcd's rule for ``range_end``."""
    return one == key if not end else one >= key and (end == b"\0" or one < end)


def described(events: Sequence[Event]) -> str:
    """Describe the changes of a revision for a report."""
    return ", ".join(f"{event.type} {event.kv.key.decode()}" for event in events) or "nothing"
