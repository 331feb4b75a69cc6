"""The versions of each key in the history of a simulated store. Pure."""

from bisect import bisect_right
from collections.abc import Callable
from operator import attrgetter

from kube_actors._base.invariants import Violations
from kube_actors.selftest.harness.history import ReportedHistory
from kube_actors.store import Event, EventType, KeyValue

_MOD_REVISION = attrgetter("mod_revision")


class History(ReportedHistory):
    """All revisions up to ``revision``, which advances only once all earlier ones are known."""

    def __init__(self, violations: Violations) -> None:
        super().__init__(violations, "history-whole")
        self.listeners: list[Callable[[Event], None]] = []
        self._keys: dict[bytes, list[KeyValue]] = {}

    def _append(self, revision: int) -> None:
        while self.revision + 1 in self.events:
            self.revision += 1
            for event in self.events[self.revision]:
                self._add_version(event)
                for listener in self.listeners:
                    listener(event)

    def _add_version(self, event: Event) -> None:
        """Add a version of a key, and check its version and creation revision."""
        kv = event.kv
        versions = self._keys.setdefault(kv.key, [])
        previous = versions[-1] if versions and versions[-1].version else None
        if event.type is EventType.PUT:
            created = previous.create_revision if previous else kv.mod_revision
            version = previous.version + 1 if previous else 1
            if (kv.create_revision, kv.version) != (created, version):
                text = (
                    f"{kv.key!r} at revision {kv.mod_revision} says created {kv.create_revision},"
                    f" version {kv.version}; it should be {created} and {version}"
                )
                self.violations.report("history-whole", text)
        versions.append(kv)

    # Queries.

    def at(self, key: bytes, revision: int) -> KeyValue | None:
        """Return a key as of a revision up to ``self.revision``; None when it was not there."""
        versions = self._keys.get(key, [])
        index = bisect_right(versions, revision, key=_MOD_REVISION)
        kv = versions[index - 1] if index else None
        return kv if kv is not None and kv.version else None

    def within(self, key: bytes, end: bytes, revision: int) -> tuple[KeyValue, ...]:
        """Return the keys of a range as of a revision, in their order."""
        keys = sorted(candidate for candidate in self._keys if covers(key, end, candidate))
        versions = (self.at(candidate, revision) for candidate in keys)
        return tuple(kv for kv in versions if kv is not None)

    def between(self, after: int, upto: int, key: bytes, end: bytes) -> list[Event]:
        """Return a key range's events after revision ``after``, up to and including ``upto``."""
        return [
            event
            for revision in range(after + 1, upto + 1)
            for event in self.events[revision]
            if covers(key, end, event.kv.key)
        ]


def covers(key: bytes, end: bytes, candidate: bytes) -> bool:
    """Return True if a range contains a key, by etcd's rule for ``range_end``."""
    if not end:
        return candidate == key
    return candidate >= key and (end == b"\0" or candidate < end)
