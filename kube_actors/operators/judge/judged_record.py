"""``JudgedRecord``: a run's record together with the symptoms that the judge found in it. Pure."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from attrs import Factory, define, field, fields

from kube_actors._base.compat_hooks import (
    OldAttribute,
    WritableOldAttribute,
    accepts_old_fields,
    old_names,
)
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.record import NON_FATAL, Key, Record, SecretValue


class Facts(NamedTuple):
    """The structured details of a violation that a caller adds with ``violate``.

    Attributes:
        detail: The end of the violation's message, if that varies between runs that fail from one
            cause.
        stuck: The object whose deletion does not finish.
        check: The index of the user's check that failed.
        logged: The secret that is in the output, and then other secrets in the same lines.
    """

    detail: str = ""
    stuck: Key | None = None
    check: int | None = None
    logged: tuple[SecretValue, ...] = ()


_NO_FACTS = Facts()


def _as_symptoms(given: Mapping[str, Any]) -> dict[str, Symptom]:
    if all(isinstance(each, Symptom) for each in given.values()):
        return dict(given)
    # Earlier releases took worded violations in this position.
    converted: dict[str, Symptom] = old_names("kube_actors.operators")("_stated_symptoms")(given)
    return converted


@accepts_old_fields
@define
class JudgedRecord(Record):
    """The record of a run, with the judge's results. Programs know this class as ``Record``.

    Attributes:
        symptoms: The first symptom of each violated invariant, by the invariant's name.
        leaks: The resources of which the operator left objects behind.
        hot_loop: Whether the run was ended because the operator repeated a request without pause.
        violations: The ``symptoms`` as worded ``Violation`` objects, for programs.
    """

    symptoms: dict[str, Symptom] = field(factory=dict, converter=_as_symptoms)
    # Repeating these three fields keeps the order of the positional arguments.
    happened: set[int] = Factory(set)
    log: str = ""
    lasted_s: float = 0.0
    leaks: frozenset[str] = field(default=frozenset(), kw_only=True)
    hot_loop: bool = field(default=False, kw_only=True)

    violations = WritableOldAttribute()
    breaches = OldAttribute()
    struck = OldAttribute()

    @classmethod
    def of(cls, record: Record, **results: Any) -> "JudgedRecord":
        """Return the observations of ``record``, with ``results`` as the further attributes."""
        observed = {each.name: getattr(record, each.name) for each in fields(Record)}
        return cls(**observed, **results)

    @property
    def failed_invariants(self) -> set[str]:
        """The invariants that the run violated, except the ``NON_FATAL`` ones."""
        return self.symptoms.keys() - set(NON_FATAL)

    def violate(self, invariant: str, text: str, facts: Facts = _NO_FACTS) -> None:
        """Add a symptom with the caller's own text, unless ``invariant`` is already violated.

        The symptom is worded as ``text``, followed by ``facts.detail``.
        """
        detail, stuck, check, logged = facts
        symptom = Symptom(
            invariant, SymptomType.STATED, text, detail, key=stuck, check=check, logged=logged
        )
        self.symptoms.setdefault(invariant, symptom.at_end_of(self))
