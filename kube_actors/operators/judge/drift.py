"""Checks the ``drift`` invariant: the operator repairs objects that others edit or delete. Pure."""

from typing import Any, NamedTuple

from attrs import evolve

from kube_actors.api import Object
from kube_actors.operators.judge.exemptions import BY_DESIGN, SLOW
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.record import OperatorRecord

DRIFT = "drift"
_SERVING = ("deployments", "statefulsets", "daemonsets", "services")
"""The resources that must keep running. Any other may be a result, which is made only once."""


class Drift(NamedTuple):
    """Damage that the test does to ``key``, an object that the operator manages.

    The test edits the field ``path``, or deletes the object.
    """

    key: Key
    path: tuple[str, ...] = ()
    value: Any = None

    def shows_in(self, obj: Object) -> bool:
        """Check whether an object is still damaged: it is terminating, or has the test's edit."""
        found: Any = obj
        for name in self.path:
            found = found.get(name) if isinstance(found, dict) else None
        return "deletionTimestamp" in obj["metadata"] or found == self.value


def is_repaired(record: OperatorRecord, drift: Drift, step: int, by_step: int) -> bool:
    """Check whether an object edited or deleted in ``step`` is restored by the end of ``by_step``.

    Intact objects are counted, since a replacement may have another name and new generated values.
    """
    return _count_intact(record, drift, by_step) >= _count_intact(record, drift, step - 1)


def judge_repair(record: OperatorRecord, drift: Drift, step: int, waited_s: float) -> Symptom:
    """Judge whether the operator repaired drift after a long wait, only after a restart, or never.

    The test edited or deleted one of the operator's objects in ``step``.
    """
    symptom = Symptom(DRIFT, SymptomType.ONLY_RESTART_REPAIRS, ".".join(drift.path), key=drift.key)
    symptom = evolve(symptom, count=round(waited_s))
    if is_repaired(record, drift, step, step + 1):
        return evolve(symptom, exemption=SLOW)
    if is_repaired(record, drift, step, step + 2):
        return symptom
    symptom = evolve(symptom, kind=SymptomType.NEVER_REPAIRED)
    # An edit may be left to an autoscaler. An operator that has no watch promises no repair.
    watched = {line.resource for line in record.lines if line.verb == "watch"}
    is_kept = not drift.path and drift.key.resource in watched.intersection(_SERVING)
    return symptom if is_kept else symptom.as_note(BY_DESIGN)


def _count_intact(record: OperatorRecord, drift: Drift, last_step: int) -> int:
    objects = {
        event.key: event.after
        for _, step, event in record.moments
        if step <= last_step and isinstance(event, Change) and event.key[:2] == drift.key[:2]
    }
    return sum(obj is not None and not drift.shows_in(obj) for obj in objects.values())
