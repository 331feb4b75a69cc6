"""Old members of ``kube_actors.operators``, such as old names of faults, and worded violations."""

from collections.abc import Mapping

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
violations = property(_violations)
breaches = property(lambda record: {_old(n): each.text for n, each in record.violations.items()})
