"""Checks that each write, whose value is unique, takes effect at most once, and never if
rejected.
"""

from collections import Counter

from kube_actors._base.invariants import Violations
from kube_actors.selftest.store.history import History
from kube_actors.store import EventType


class WriteOnceChecker:
    """Checks ``write-once`` at the end of a run, when the history is complete."""

    def __init__(self, history: History, violations: Violations) -> None:
        self._history = history
        self._violations = violations
        self._rejected: dict[bytes, str] = {}

    def refused(self, value: bytes, client_name: str, why: str) -> None:
        """Note that the write of this value was rejected as certainly not applied."""
        self._rejected[value] = (
            f"{client_name} had its write of {value[:12].decode()} rejected ({why})"
        )

    def check(self) -> None:
        """Check every write in the history."""
        counts: Counter[tuple[bytes, bytes]] = Counter()
        for revision, events in self._history.events.items():
            for event in events:
                if event.type is not EventType.PUT:
                    continue
                value = bytes(event.kv.value)
                if value in self._rejected:
                    text = (
                        f"{self._rejected[value]}, but the write took effect at revision {revision}"
                    )
                    self._violations.report("write-once", text)
                counts[event.kv.key, value] += 1
        for (key, value), count in counts.items():
            if count > 1:
                text = f"{value[:12].decode()} was written to {key.decode()} {count} times"
                self._violations.report("write-once", text)
