"""Distinguishes an operator's real work from its framework's bookkeeping. Pure.

Bookkeeping is what a framework writes for any object, whatever the operator then does: finalizers,
kopf's annotations and peering, the observed generation, leader election and Events.
"""

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from kube_actors.api import Object
from kube_actors.faults import Traced
from kube_actors.operators.judge.bookkeeping import is_bookkeeping
from kube_actors.operators.record.events import Change, Key, Moment
from kube_actors.operators.record.record import (
    OUTSIDE_API,
    STAND_IN,
    OperatorRecord,
    is_custom,
    is_write,
    key_of,
)


class Work(NamedTuple):
    """One effect that the operator had, such as creating an object.

    ``is_status`` means that only a status changed.

    ``change`` is the stored change; a deletion or a call has none.
    """

    key: Key
    text: str
    is_status: bool = False
    change: Change | None = None


def real_work(moments: Sequence[Moment]) -> Iterator[Work]:
    """Yield the operator's effects in a part of a run, without bookkeeping and no-op writes."""
    changes = {
        (event.key, event.revision): event for _, _, event in moments if isinstance(event, Change)
    }
    for _, step, event in moments:
        if isinstance(event, Change) and event.key.resource in OUTSIDE_API:
            if step > 0 and event.before is None:
                yield Work(event.key, f"write {event.key}", change=event)
        elif isinstance(event, Traced) and 0 < event.code < 300:
            key = key_of(event)
            if event.resource == STAND_IN:
                yield Work(key, event.about)
            elif is_write(event) and not key.resource.endswith("kopfpeerings"):
                yield from _effect(event, changes.get((key, event.version)))


def has_done_main_job(record: OperatorRecord, steps: int) -> bool:
    """Check whether the operator did more than write statuses and edit the user's resources."""
    first_step = 1 if steps else 0
    for work in real_work([each for each in record.moments if first_step <= each.step <= steps]):
        is_own_input = is_custom(work.key) and work.key in record.supplied and work.change
        if not (work.is_status or is_own_input):
            return True
    return False


def _effect(line: Traced, change: Change | None) -> Iterator[Work]:
    key = key_of(line)
    may_set_status = is_custom(key) or line.resource.endswith("/status")
    if line.verb.startswith("delete") or line.resource in ("pods/eviction", "pods/binding"):
        yield Work(key, line.about)
    elif line.verb != "create" and not line.version:
        yield Work(key, line.about)  # Its effect is unknown, as with a response in YAML.
    elif change is None or change.after is None:
        return
    elif change.before is None:
        # A write that changes nothing returns the version of whoever wrote last.
        if line.code == 201:
            yield Work(key, line.about, change=change)
    elif _content(change.before) != _content(change.after):
        yield Work(key, line.about, change=change)
    elif may_set_status and _status(change.before) != _status(change.after):
        yield Work(key, line.about, is_status=True, change=change)


def _content(obj: Object) -> Object:
    metadata = obj["metadata"]
    annotations = {
        name: text
        for name, text in (metadata.get("annotations") or {}).items()
        if not is_bookkeeping(f".metadata.annotations.{name}", text)
    }
    kept = annotations, metadata.get("labels") or {}, metadata.get("ownerReferences") or []
    return _without_empty(obj | {"metadata": kept, "status": None})


def _status(obj: Object) -> Any:
    status = obj.get("status") or {}
    if not isinstance(status, dict):
        return status
    return _without_empty(status | {"kopf": None, "observedGeneration": None})


def _without_empty(fields: Object) -> Object:
    """Drop an object's empty fields, which a typed client may add in any update."""
    pruned = {
        name: _without_empty(value) if isinstance(value, dict) else value
        for name, value in fields.items()
    }
    return {name: value for name, value in pruned.items() if value not in (None, "", {}, [])}
