"""Recognizes the bookkeeping fields that kopf and kubectl store in an object. Pure."""

import re
from collections import defaultdict
from collections.abc import Iterator
from fnmatch import fnmatchcase
from itertools import takewhile
from typing import NamedTuple

from kube_actors.api import Object
from kube_actors.faults import Traced
from kube_actors.operators.record.events import (
    Change,
    CleanUpStarted,
    Key,
    RestartRequested,
    Started,
)
from kube_actors.operators.record.fields import Difference, fields_of, is_annotation
from kube_actors.operators.record.record import OperatorRecord, is_successful_write

_COPY = re.compile(
    r"(\.metadata\.annotations\..*/|\.status\.kopf\.)last-(handled|applied)-configuration(-\w+)?"
)
_TRANSIENT = re.compile(
    r"\.metadata\.annotations\..*/touch-dummy|\.status\.kopf\.(dummy|progress\..*\.retries)"
)
_KOPF = re.compile(
    r"\.status\.kopf\.|\.metadata\.annotations\.(kopf\.(zalando\.org|dev)/|.*/kopf-managed$)"
)
_PROGRESS = re.compile(r'\{"started":.*"retries":')
_Field = tuple[Key, str]
"""An object, and a field at the top of its status."""


def is_redundant(path: str) -> bool:
    """Check whether a field is a retry counter, or a tool's stored copy of the whole object.

    Comparing such a copy would repeat every difference of the object.
    """
    return bool(_COPY.fullmatch(path) or _TRANSIENT.fullmatch(path))


def is_bookkeeping(path: str, *values: object) -> bool:
    """Check whether a field is bookkeeping of kopf or kubectl.

    If kopf uses a custom annotation prefix, its fields are recognized by their ``values``.
    """
    is_progress = is_annotation(path) and any(_PROGRESS.match(str(value)) for value in values)
    return is_progress or is_redundant(path) or bool(_KOPF.match(path))


class _Handling(NamedTuple):
    """An object's versions before and after a change that kopf handled; ``old`` is "" if new."""

    old: str
    new: str


class _Handled:
    """Which kopf handler results a run wrote, and which change of an object caused each.

    kopf stores a result along with its own record of the handling, or in its very next write.

    Attributes:
        handlings: For each object, the changes to it that kopf handled.
        causes: For each write of a status field, the handled change that caused the write, or None.
        resumed: The fields that first appeared because a restarted operator took over an object.
    """

    def __init__(self, record: OperatorRecord) -> None:
        self.handlings: dict[Key, list[_Handling]] = defaultdict(list)
        self.causes: dict[_Field, list[_Handling | None]] = defaultdict(list)
        self.resumed: set[_Field] = set()
        self.starts = 0
        writes: dict[Key, list[tuple[int, Change]]] = defaultdict(list)
        events = _scenario(record)
        requests = (event for event in events if isinstance(event, Traced))
        versions = {line.version for line in requests if is_successful_write(line)}
        for event in events:
            self.starts += isinstance(event, Started)
            if isinstance(event, Change) and event.after and event.revision in versions:
                writes[event.key].append((self.starts, event))
        for key, changes in writes.items():
            self._add(key, changes)

    def _add(self, key: Key, writes: list[tuple[int, Change]]) -> None:
        """Attribute the operator's writes of one object to the changes that kopf was handling.

        Each write comes with the number of the operator instance that made it.
        """
        states = [(_state(change.before), _state(change.after)) for _, change in writes]
        moves = [_Handling(_version(before), _version(after)) for before, after in states]
        self.handlings[key] = [move for move in moves if move.old != move.new]
        for index, (instance, change) in enumerate(writes):
            is_first = not index or writes[index - 1][0] != instance
            near = [index] if is_first else [index, index - 1]
            recorded = next((at for at in near if states[at][0] != states[at][1]), None)
            later = () if recorded is None else moves[recorded:]
            cause = next((move for move in later if move.old != move.new), None)
            takes_over = is_first and recorded is None and bool(moves[index].old)
            for name in _changed_in_status(change):
                is_handler = takes_over or (recorded is not None and _names(states[recorded], name))
                if instance > 1 and is_handler and (key, name) not in self.causes:
                    self.resumed.add((key, name))
                self.causes[key, name].append(cause)


def incomparable_results(
    record: OperatorRecord, other: OperatorRecord, differences: list[Difference]
) -> list[Difference]:
    """Return the ``differences`` that arise because two runs called kopf's handlers differently.

    That happens if a run saw two changes of an object at once, or restarted the operator more
    often.
    """
    if not any(difference.path.startswith(".status.") for difference in differences):
        return []
    runs = _Handled(record), _Handled(other)
    fields = [
        field
        for field in runs[0].causes.keys() | runs[1].causes.keys()
        if _follows_merged_steps(field, *runs) or _follows_restart(field, *runs)
    ]
    return [
        difference
        for difference in differences
        if any(
            all(map(fnmatchcase, key, difference.key, strict=False))
            and f"{difference.path}.".replace("[", ".").startswith(f".status.{name}.")
            for key, name in fields
        )
    ]


def _follows_merged_steps(field: _Field, one: _Handled, other: _Handled) -> bool:
    """Check whether a kopf handler's result differs because one run saw two changes as one.

    Only creation handlers or only update handlers may have written the field, once for each change
    that they handled, and for different versions of the object in the two runs. Any other field
    describes the object, and so is still compared.
    """
    key = field[0]
    written = [run.causes.get(field, []) for run in (one, other)]
    causes = [cause for each in written for cause in each if cause]
    is_once = all(None not in each and len(set(each)) == len(each) for each in written)
    if not is_once or len(one.handlings[key]) == len(other.handlings[key]):
        return False
    if not any(cause.old for cause in causes):
        return all(written) and written[0] != written[1]
    latest = (each[-1] for each in written if each)
    is_shared = all(
        cause in one.handlings[key] and cause in other.handlings[key] for cause in latest
    )
    return all(cause.old for cause in causes) and not is_shared


def _follows_restart(field: _Field, one: _Handled, other: _Handled) -> bool:
    fewer, more = sorted((one, other), key=lambda run: run.starts)
    return fewer.starts < more.starts and field in more.resumed and field not in fewer.causes


def _scenario(record: OperatorRecord) -> list[object]:
    """Return a run's events before the test finally restarts the operator or starts cleaning up."""
    events = (moment.what for moment in record.moments)
    return [
        *takewhile(lambda event: not isinstance(event, RestartRequested | CleanUpStarted), events)
    ]


def _changed_in_status(change: Change) -> Iterator[str]:
    """Yield the changed top-level status fields that may hold the result of a kopf handler."""
    statuses = ((obj or {}).get("status") for obj in (change.before, change.after))
    before, after = (status if isinstance(status, dict) else {} for status in statuses)
    for name in before | after:
        if name not in ("kopf", "conditions") and before.get(name) != after.get(name):
            yield name


def _state(obj: Object | None) -> dict[str, object]:
    """Return the fields in which kopf stores its progress on an object."""
    return {path: value for path, value in fields_of(obj) if is_bookkeeping(path, value)}


def _version(state: dict[str, object]) -> str:
    copies = (path for path in state if (copy := _COPY.fullmatch(path)) and copy[2] == "handled")
    return "".join(str(state[path]) for path in copies)


def _names(states: tuple[dict[str, object], ...], handler: str) -> bool:
    """Check whether kopf's stored progress names ``handler``, as when several handlers run."""
    return any(
        path.endswith(f"/{handler}") or path.startswith(f".status.kopf.progress.{handler}.")
        for state in states
        for path in state
    )
