"""The store's history as its members report it: the ground truth for all checkers. Pure."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence

from kube_actors._base.invariants import Violations
from kube_actors.store import Event, EventType, KeyValue

FIRST_REVISION = 1
"""The revision of an empty store, as in etcd."""


class ReportedHistory(ABC):
    """The first member to report a revision defines it, and ``invariant`` is that all agree.

    ``events`` keeps compacted revisions too. ``applied`` is the newest that each member reported.
    """

    def __init__(self, violations: Violations, invariant: str) -> None:
        self.violations, self._invariant = violations, invariant
        self.revision = FIRST_REVISION
        self.applied: dict[int, int] = {}
        self.events: dict[int, tuple[Event, ...]] = {}

    def record(self, slot: int, revision: int, events: Iterable[Event]) -> None:
        """Record the events that a member applied since its last report, up to ``revision``."""
        applied = self.applied.get(slot, FIRST_REVISION)
        by_revision: dict[int, list[Event]] = {}
        for event in events:
            by_revision.setdefault(event.kv.mod_revision, []).append(event)
        for event_revision, revision_events in by_revision.items():
            if event_revision != applied + 1:
                self._report_mismatch(slot, f"went from revision {applied} to {event_revision}")
            if event_revision > applied:
                applied = event_revision
                self._append_or_compare(slot, event_revision, tuple(revision_events))
        if revision > applied:
            self._report_mismatch(slot, f"is at revision {revision} but reported only {applied}")
        self.applied[slot] = max(applied, revision)

    def on_compacted(self, slot: int, compacted: int) -> None:
        """Note that a member has compacted its history, and reports only what follows."""
        self.applied[slot] = max(self.applied.get(slot, FIRST_REVISION), compacted - 1)

    def begins(self, slot: int, revision: int = FIRST_REVISION) -> None:
        """Note that a member starts from a revision, and applies the later ones again."""
        self.applied[slot] = revision

    def keys_at(self, revision: int) -> dict[bytes, KeyValue]:
        """Return every key that existed at a revision."""
        newest = {
            event.kv.key: event
            for earlier in range(revision + 1)
            for event in self.events.get(earlier, ())
        }
        return {key: event.kv for key, event in newest.items() if event.type is EventType.PUT}

    @abstractmethod
    def _append(self, revision: int) -> None:
        """Take in a revision at its first report."""

    def _report_mismatch(self, slot: int, text: str) -> None:
        self.violations.report(self._invariant, f"store/{slot} {text}", object=f"store/{slot}")

    def _append_or_compare(self, slot: int, revision: int, events: tuple[Event, ...]) -> None:
        recorded = self.events.setdefault(revision, events)
        if recorded is events:
            self._append(revision)
        elif not same_events(recorded, events):
            text = f"has {describe_events(events)} at revision {revision}"
            self._report_mismatch(slot, f"{text}, another {describe_events(recorded)}")


def same_events(one: Iterable[Event], other: Iterable[Event]) -> bool:
    """Compare two lists of events, apart from the previous values that they may carry."""
    return [(event.type, event.kv) for event in one] == [(event.type, event.kv) for event in other]


def describe_events(events: Sequence[Event]) -> str:
    """Describe the changes of a revision for a report."""
    changes = (f"{event.type} {event.kv.key.decode(errors='replace')}" for event in events)
    return ", ".join(changes) or "nothing"
