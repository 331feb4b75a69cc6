"""Recognizes what kopf and kubectl store in an object about their own handling of it. Pure."""

import re
from itertools import takewhile

from kube_actors.api import Object
from kube_actors.operators.record import (
    Change,
    CleanUpStarted,
    Record,
    RestartRequested,
    Started,
    fields_of,
    is_annotation,
)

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
_HANDLER = re.compile(r"Handler '([^']+)' (?:succeeded|failed)")


def is_redundant(path: str) -> bool:
    """Check for a copy of the object, which would repeat every difference, or a count of tries."""
    return bool(_COPY.fullmatch(path) or _TRANSIENT.fullmatch(path))


def is_bookkeeping(path: str, *values: object) -> bool:
    """Check for any field of kopf or kubectl. Under a custom prefix, its ``values`` show that."""
    is_progress = is_annotation(path) and any(_PROGRESS.match(str(value)) for value in values)
    return is_progress or is_redundant(path) or bool(_KOPF.match(path))


def incomparable_results(record: Record, other: Record) -> tuple[str, ...]:
    """Return the paths, each with a final dot, at which kopf stores results that may differ.

    There are none unless the runs gave kopf reason to call other handlers: it has handled fewer
    versions of the objects, or was started more often. Only kopf's log has the handlers' names.
    """
    handlers, other_handlers = _handlers(record), _handlers(other)
    if handlers == other_handlers:
        return ()
    names: set[str] = set()
    if _versions_handled(record) != _versions_handled(other):
        names = handlers | other_handlers
    elif _starts(record) != _starts(other):
        names = handlers ^ other_handlers
    return tuple(f".status.{name}." for name in names)


def _scenario(record: Record) -> list[object]:
    """Return the events before the test's own restart and clean-up."""
    events = (moment.what for moment in record.moments)
    return [
        *takewhile(lambda event: not isinstance(event, RestartRequested | CleanUpStarted), events)
    ]


def _handlers(record: Record) -> set[str]:
    log = record.log
    if (end := len(_scenario(record))) < len(record.moments):
        log = "\n".join(line.text for line in record.output if line.position <= end)
    return set(_HANDLER.findall(log))


def _starts(record: Record) -> int:
    return sum(isinstance(event, Started) for event in _scenario(record))


def _versions_handled(record: Record) -> int:
    changes = (event for event in _scenario(record) if isinstance(event, Change))
    return sum(_copies(change.after) not in ([], _copies(change.before)) for change in changes)


def _copies(obj: Object | None) -> list[object]:
    return [value for path, value in fields_of(obj) if _COPY.fullmatch(path)]
