"""The checker of a queue that delivers each element at least once, in any order."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, Final

from attrs import frozen

from kube_actors.checkers.consistency.calls import (
    Anomaly,
    Call,
    brief,
    by_key,
    completed,
    hashable,
    malformed,
)

_EXAMPLES_MAX: Final = 3


@frozen
class QueueAudit:
    """What became of the elements of a queue.

    Attributes:
        lost: Acknowledged, but never dequeued.
        invented: Dequeued, although their enqueue failed or had not been requested.
        duplicated: Dequeued more often than enqueued, which is allowed.
        excused: Missing, but a dequeue of unknown outcome may have taken each. The history does not
            say which elements those took, so the oldest missing ones are excused.
        is_drained: A final dequeue found the queue empty after the last acknowledged enqueue.
            Until then, no element counts as missing.
    """

    lost: tuple[Any, ...]
    invented: tuple[Any, ...]
    duplicated: tuple[Any, ...]
    excused: tuple[Any, ...]
    is_drained: bool


def audit_queue(history: Sequence[Call]) -> QueueAudit:
    """Account for each element of a history. Raises HistoryError."""
    queues = _queues(history)
    return QueueAudit(
        lost=tuple(call.value for queue in queues for call in queue.lost),
        invented=tuple(element for queue in queues for element, _ in queue.invented),
        duplicated=tuple(element for queue in queues for element in queue.duplicated),
        excused=tuple(call.value for queue in queues for call in queue.excused),
        is_drained=bool(queues) and all(queue.emptied_by for queue in queues),
    )


def check_queue(history: Sequence[Call]) -> Anomaly | None:
    """Check that no element is invented, and that no acknowledged one is lost."""
    return next((anomaly for queue in _queues(history) for anomaly in queue.anomalies()), None)


def _queues(history: Sequence[Call]) -> list["_Queue"]:
    return [_Queue(calls) for calls in by_key(history, "enqueue", "dequeue", "drain")]


def _elements(call: Call) -> Sequence[Any]:
    """Return what a successful dequeue, or Jepsen's ``drain``, took from the queue."""
    if call.function == "dequeue":
        return () if call.result is None else (call.result,)
    if not isinstance(call.result, tuple | frozenset | None):
        raise malformed(call, call.result, "a list or a set")
    return tuple(call.result or ())


class _Queue:
    """The calls of one key, matched by their elements."""

    def __init__(self, calls: list[Call]) -> None:
        self._enqueues: dict[Hashable, list[Call]] = {}
        for call in calls:
            if call.function == "enqueue":
                if call.value is None:
                    raise malformed(call, None, "an element")
                self._enqueues.setdefault(hashable(call.value), []).append(call)
        self._acknowledged = completed(calls, "enqueue")
        removals = [call for call in calls if call.function != "enqueue"]
        self.invented: list[tuple[Any, Call]] = []
        self.duplicated: list[Any] = []
        self._deliveries: Counter[Hashable] = Counter()
        self.emptied_by: Call | None = None
        last_enqueued = max((call.returned for call in self._acknowledged), default=-1)
        for call in removals:
            if call.outcome != "ok":
                continue
            for element in _elements(call):
                self._deliver(element, call)
            found_empty = call.function == "drain" or (call.final and call.result is None)
            if found_empty and call.invoked > last_enqueued:
                self.emptied_by = call
        missing = list(self._missing()) if self.emptied_by else []
        unknown = [call.function for call in removals if call.outcome == "info"]
        excused_count = len(missing) if "drain" in unknown else len(unknown)
        self.excused = missing[:excused_count]
        self.lost = missing[excused_count:]

    def _deliver(self, element: Any, removal: Call) -> None:
        identity = hashable(element)
        sources = [call for call in self._enqueues.get(identity, ()) if call.outcome != "fail"]
        if not any(source.invoked < removal.returned for source in sources):
            self.invented.append((element, removal))
            return
        self._deliveries[identity] += 1
        if self._deliveries[identity] == len(sources) + 1:
            self.duplicated.append(element)

    def _missing(self) -> Iterator[Call]:
        unmatched = self._deliveries.copy()
        for call in self._acknowledged:
            unmatched[hashable(call.value)] -= 1
            if unmatched[hashable(call.value)] < 0:
                yield call

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield the first invented element, and then a few of the lost ones."""
        for element, removal in self.invented[:1]:
            enqueues = self._enqueues.get(hashable(element), [])[:1]
            if not enqueues:
                reason = "which nobody enqueued"
            elif enqueues[0].outcome == "fail":
                reason = f"although {enqueues[0]} failed"
            else:
                reason = f"before {enqueues[0]} began"
            text = f"{removal} returned {brief(element)}, {reason}"
            yield Anomaly("invented-element", text, (*enqueues, removal))
        if self.lost and self.emptied_by:
            examples = self.lost[:_EXAMPLES_MAX]
            missing = len(self.lost) + len(self.excused)
            lines = [
                f"{missing:,} of {len(self._acknowledged):,} acknowledged elements were never "
                f"dequeued, and {self.emptied_by} found the queue empty"
            ]
            if self.excused:
                lines.append(f"dequeues of unknown outcome explain at most {len(self.excused):,}")
            lines += (f"  missing: {call}" for call in examples)
            yield Anomaly("lost-element", "\n".join(lines), (*examples, self.emptied_by))
