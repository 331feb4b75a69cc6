"""Formats the nodes' logs, and finds the first entry that a report or page should show."""

import re
from collections.abc import Collection
from typing import Any

from kube_actors._base.invariants import Violation
from kube_actors.consensus import LabError, Status
from kube_actors.lab.untimed.values import freeze, show


def first_conflict(statuses: Collection[Status], violation: Violation | None) -> int | None:
    """Return the position, from 0, of the first entry on which the nodes' logs differ, or None.

    If ``violation`` is about agreement, its index is used, since one of the two conflicting entries
    may have been overwritten by now. Otherwise committed entries are compared first, because
    uncommitted entries also differ in correct runs.
    """
    if violation is not None and violation.invariant == "agreement":
        match = re.search(r" at index (\d+),", violation.text)
        if match:
            return int(match[1]) - 1
    committed = [status.entries(0, status.committed) for status in statuses]
    for logs in (committed, [status.entries(0, status.last_index) for status in statuses]):
        for index in sorted({index for log in logs for index in log}):
            entries = [log[index] for log in logs if index in log]
            if any(entry != entries[0] for entry in entries):
                return index
    return None


def show_entry(entry: object) -> str:
    """Format a log entry with its own ``__str__`` if defined, and otherwise with ``show``."""
    kind: Any = type(entry)
    return show(entry) if kind.__str__ is object.__str__ else str(entry)


def check_compacted(node: int, status: Status) -> None:
    """Raise LabError unless ``status.compacted`` is a valid count of compacted log entries."""
    if type(status.compacted) is not int or status.compacted < 0:
        raise LabError(
            f"status() of node/{node} has compacted={status.compacted!r}; give the number of "
            "entries before log[0], which is 0 without a snapshot"
        )


def check_comparable(first: object, second: object) -> None:
    """Raise LabError if log entries differ only because they are compared by identity."""
    if first != second and freeze(first) == freeze(second):
        raise LabError(
            f"a copy of {show(first)} in a node's log is not equal to the original: "
            "make the log's entries tuples or frozen dataclasses, or define __eq__ and __hash__"
        )
