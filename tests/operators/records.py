"""Small records for the tests of the judge, which need no cluster."""

from typing import Any

from kube_actors.faults import Traced
from kube_actors.operators import Change, JudgedRecord, Key, Moment
from kube_actors.operators.judge import Symptom, SymptomType

WIDGET = Key("example.com", "widgets", "n", "a")
CONFIG = Key("", "configmaps", "n", "settings")


def writing(*writes: tuple[Key, Any], first: int = 100) -> JudgedRecord:
    """Record an operator's writes in step 1, with revisions from ``first`` on; None deletes."""
    state: dict[Key, Any] = {}
    record = JudgedRecord(0, end=state, happened={0}, lasted_s=62, counts_refusals=True)
    for revision, (key, fields) in enumerate(writes, first):
        before = state.pop(key, None)
        verb = "delete"
        if fields is not None:
            state[key] = {"metadata": {}, **fields}
            verb = "update" if before else "create"
        record.revisions[str(revision)] = key
        code = 201 if verb == "create" else 200
        line = Traced(at_s=0, verb=verb, code=code, version=revision, **key._asdict())
        change = Change(revision, key, before, state.get(key))
        record.moments += [Moment(0, 1, line), Moment(0, 1, change)]
    return record


def status(**fields: Any) -> tuple[Key, Any]:
    return WIDGET, {"status": fields}


def data(**fields: Any) -> tuple[Key, Any]:
    return CONFIG, {"data": fields}


def condition(kind: str, value: str) -> tuple[Key, Any]:
    return status(conditions=[{"type": kind, "status": value}])


def violate(
    record: JudgedRecord,
    invariant: str,
    text: str,
    detail: str = "",
    *,
    stuck: Key | None = None,
    logged: tuple[Any, ...] = (),
) -> None:
    """Add a symptom that is worded as ``text`` and ``detail``, unless the invariant has one."""
    symptom = Symptom(invariant, SymptomType.STATED, text, detail, key=stuck, logged=logged)
    record.symptoms.setdefault(invariant, symptom.at_end_of(record))
