"""Checks a watch against the store's history: no event is skipped, repeated or reordered.

Pure. A watch may run ahead of the history, so events wait here until it has caught up.
"""

from collections import deque

from kube_actors._base.invariants import Violations
from kube_actors.selftest.cluster.history import Change, History


class WatchChecker:
    """Checks ``watch-complete`` for one client's view of a resource, across all its watches."""

    def __init__(self, name: str, resource: str, history: History, violations: Violations) -> None:
        self.name = name
        self.resource = resource
        self.revision = 0
        self._history = history
        self._violations = violations
        self._cursor = 0
        self._list_revision = 0
        self._waiting: deque[tuple[int, str]] = deque()

    def listed(self, revision: int) -> None:
        """Note that the client has listed at ``revision``, so its watch continues from there."""
        self.settle()
        self._waiting.clear()
        self.revision = revision
        self._list_revision = revision

    def on_event(self, revision: int, key: str) -> None:
        """Queue a watch event that the client received; an empty ``key`` means a bookmark."""
        if revision < self.revision:
            self._report(f"{key or 'a bookmark'} at revision {revision} after {self.revision}")
        self.revision = max(revision, self.revision)
        self._waiting.append((revision, key))

    def _seek_past(self, revision: int) -> None:
        changes = self._changes
        self._cursor = 0
        while self._cursor < len(changes) and changes[self._cursor].revision <= revision:
            self._cursor += 1

    @property
    def _changes(self) -> list[Change]:
        return self._history.by_resource.get(self.resource, [])

    def settle(self) -> None:
        """Check the queued watch events whose revisions the store's history already contains."""
        if self._history.revision < self._list_revision:
            return
        if self._list_revision:
            self._seek_past(self._list_revision)
            self._list_revision = 0
        waiting = self._waiting
        changes = self._changes
        while waiting and waiting[0][0] <= self._history.revision:
            revision, key = waiting.popleft()
            expected = changes[self._cursor] if self._cursor < len(changes) else None
            if not key:
                if expected is not None and expected.revision <= revision:
                    self._report(f"a bookmark at {revision} skips {_describe(expected)}")
                    self._seek_past(revision)
            elif expected is None or (expected.revision, expected.key) != (revision, key):
                expected_text = _describe(expected) if expected else "nothing more"
                self._report(f"{key} at revision {revision} where the history has {expected_text}")
                self._seek_past(revision)
            else:
                self._cursor += 1

    def missing(self) -> Change | None:
        """Return the first change that has not come yet."""
        self.settle()
        changes = self._changes
        return changes[self._cursor] if self._cursor < len(changes) else None

    def _report(self, text: str) -> None:
        self._violations.report("watch-complete", f"{self.name}: {text}", object=self.name)


def _describe(change: Change) -> str:
    return f"{change.key} at revision {change.revision}"
