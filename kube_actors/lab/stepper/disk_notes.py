"""Describes what a step did to a node's disk, for the printed steps of a trace."""

from collections.abc import Sequence
from typing import Any, Final

from kube_actors.lab.untimed import Process, show

_RECORDS_MAX: Final = 3
_RECORD_CHARS_MAX: Final = 100


def unfinished_records(process: Process) -> list[Any]:
    """List the records that a node has written, and that are not yet durable."""
    return [record for record, _ in process.writes]


def show_records(records: Sequence[Any]) -> str:
    """Format the first few records on one line."""
    texts = [show(record) for record in records[:_RECORDS_MAX]]
    texts = [t if len(t) <= _RECORD_CHARS_MAX else f"{t[:_RECORD_CHARS_MAX]}…" for t in texts]
    more = f" and {len(records) - len(texts)} more" if len(records) > len(texts) else ""
    return ", ".join(texts) + more


def describe_disk_change(action: str, before: Process, after: Process) -> str:
    """Describe which records a step made durable, lost or wrote, to append to the step's text."""
    durable = after.disk[len(before.disk) :]
    waiting = unfinished_records(before)
    lost: Sequence[Any] = before.disk[len(after.disk) :]
    if action == "restart" or after.node is None:
        lost = [*lost, *waiting[len(durable) :]]
        written = unfinished_records(after)
    else:
        written = unfinished_records(after)[len(waiting[len(durable) :]) :]
    parts = {"durable": durable, "LOST": lost, "written, not yet durable": written}
    return "".join(f"  [{label}: {show_records(each)}]" for label, each in parts.items() if each)
