"""Old members of ``kube_actors.operators``, such as old names of faults, and worded violations."""

from collections.abc import Callable, Mapping
from typing import Any

from kube_actors._compat.tables import WORDS
from kube_actors.invariants import Violation
from kube_actors.operators import FAULTS, INVARIANTS
from kube_actors.operators.judge import JudgedRecord, Symptom, SymptomType
from kube_actors.operators.record import Injected
from kube_actors.operators.report import describe

_OLD = {new: old for old, new in WORDS.items()}


def _old(name: str) -> str:
    return _OLD.get(name, name)


def _violations(record: JudgedRecord) -> dict[str, Violation]:
    faults = [(at_s, what.text) for at_s, _, what in record.moments if isinstance(what, Injected)]
    return {
        name: Violation(
            name,
            describe(symptom),
            symptom.at_s,
            symptom.step,
            faults=tuple(text for at_s, text in faults if at_s <= symptom.at_s),
        )
        for name, symptom in record.symptoms.items()
    }


def _writing_back(method: Callable[..., Any]) -> Any:
    def change(violations: "_Violations", /, *args: Any, **keywords: Any) -> Any:
        result = method(violations, *args, **keywords)
        _set_violations(violations.record, violations)
        return result

    return change


class _Violations(dict[str, Violation]):
    """A record's worded violations. A change of this dict also changes the record's symptoms."""

    def __init__(self, record: JudgedRecord) -> None:
        super().__init__(_violations(record))
        self.record = record

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)

    __setitem__ = _writing_back(dict.__setitem__)
    __delitem__ = _writing_back(dict.__delitem__)
    __ior__ = _writing_back(dict.__ior__)
    clear = _writing_back(dict.clear)
    pop = _writing_back(dict.pop)
    popitem = _writing_back(dict.popitem)
    setdefault = _writing_back(dict.setdefault)
    update = _writing_back(dict.update)


def _set_violations(record: JudgedRecord, given: Mapping[str, Violation | str]) -> None:
    """Replace a record's symptoms. A violation that has not changed keeps its typed symptom."""
    before = _violations(record)
    kept = {name: record.symptoms[name] for name in before if given.get(name) == before[name]}
    record.symptoms = stated_symptoms(given) | kept


def stated_symptoms(given: Mapping[str, Violation | str]) -> dict[str, Symptom]:
    """Convert the ``violations`` with which a program creates a record."""
    symptoms = {}
    for word, each in given.items():
        name = WORDS.get(word, word)
        violation = Violation(name, each) if isinstance(each, str) else each
        symptoms[name] = Symptom(
            name, SymptomType.STATED, violation.text, at_s=violation.time_s, step=violation.step
        )
    return symptoms


MISHAPS = {_old(name): each.effect for name, each in FAULTS.items()}
ORACLES = {_old(name): text for name, text in INVARIANTS.items()}
kind = property(lambda point: _old(point.fault))
oracle = property(lambda finding: _old(finding.invariant))
violations = property(_Violations, _set_violations)
breaches = property(lambda record: {_old(n): each.text for n, each in record.violations.items()})
