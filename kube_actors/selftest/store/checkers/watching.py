"""Checks a watch against the store's history: no item is skipped, repeated or reordered.

Pure. A watch may run ahead of the history, so items wait here until it has caught up.
"""

from collections import deque

from kube_actors._base.invariants import Violations
from kube_actors.selftest.harness.history import describe_events, same_events
from kube_actors.selftest.store.history import History, covers
from kube_actors.store import Event


class WatchChecker:
    """Checks ``watch-complete`` for one client's view of a range, across all its watches.

    ``revision`` is the revision up to which the store claims to have delivered every event.
    """

    def __init__(
        self, name: str, key: bytes, end: bytes, history: History, violations: Violations
    ) -> None:
        self.name = name
        self.key = key
        self.end = end
        self.revision = 1
        self._history = history
        self._violations = violations
        self._unchecked: deque[tuple[int, int, tuple[Event, ...]]] = deque()

    def on_compacted(self, start: int, compacted: int) -> None:
        """Resume a watch from ``start`` after a compaction, as a client does that lists again."""
        if start >= compacted:
            text = f"watched from revision {start} and got the compact revision {compacted}"
            self._violations.report("compaction-honest", f"{self.name} {text}", object=self.name)
        self.revision = max(self.revision, compacted)

    def on_event(self, revision: int, events: tuple[Event, ...]) -> None:
        """Queue a watch item, which claims that all events up to ``revision`` were delivered."""
        if revision < self.revision and not events:
            # A progress notice from another member, which lags behind.
            return
        self._unchecked.append((self.revision, revision, events))
        self.revision = max(self.revision, revision)

    def settle(self) -> None:
        """Check the queued watch events whose revisions the store's history already contains."""
        while self._unchecked and self._unchecked[0][1] <= self._history.revision:
            after, revision, events = self._unchecked.popleft()
            expected = self._history.between(after, revision, self.key, self.end)
            if not same_events(events, expected):
                text = f"{self.name} was shown {describe_events(events)} after revision {after},"
                text += f" up to {revision}: there was {describe_events(expected)}"
                self._violations.report("watch-complete", text, object=self.name)

    def missing(self, revision: int) -> bool:
        """Return True if the watch has not yet delivered every event up to a revision."""
        self.settle()
        return any(
            covers(self.key, self.end, event.kv.key)
            for pending_revision in range(self.revision + 1, revision + 1)
            for event in self._history.events.get(pending_revision, ())
        )
