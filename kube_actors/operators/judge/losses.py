"""Finds objects that an operator deleted and created again, which loses their data. Pure."""

from collections import Counter
from typing import NamedTuple

from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.record import OperatorRecord, is_successful_write, key_of


class Loss(NamedTuple):
    """An object that the operator deleted and recreated more often under faults than without.

    ``times`` is the count in the run with faults, and ``allowed`` the count in the fault-free run.
    """

    key: Key
    times: int
    allowed: int


def loss(
    record: OperatorRecord, fault_free: OperatorRecord, steps: int, *, real_time: bool = False
) -> Loss | None:
    """Find an object that the operator deleted and recreated more often than without faults.

    With ``real_time``, objects with a ``generateName`` are skipped: forks of one cluster generate
    the same names, but for different objects.
    """
    allowed = Counter(
        event.key
        for _, step, event in fault_free.moments
        if isinstance(event, Change) and event.after is None and step <= steps
    )
    deletions = Counter(change.key for change in record.changes if change.after is None)
    writes = filter(is_successful_write, record.lines)
    delete_requests = Counter(key_of(line) for line in writes if line.verb == "delete")
    for key, times in (deletions & delete_requests).items():
        if times > allowed[key] and key in fault_free.end:
            if real_time and "generateName" in fault_free.end[key]["metadata"]:
                continue
            return Loss(key, times, allowed[key])
    return None
