"""``JudgedRecord``: a run's record together with the symptoms that the judge found in it. Pure."""

from typing import Any

from attrs import define, field, fields

from kube_actors.operators.judge.symptoms import Symptom
from kube_actors.operators.record.record import NON_FATAL, OperatorRecord


@define
class JudgedRecord(OperatorRecord):
    """The record of a run, with the judge's results.

    Attributes:
        symptoms: The first symptom of each violated invariant, by the invariant's name.
        leaks: The resources of which the operator left objects behind.
        hot_loop: Whether the run was ended because the operator repeated a request without pause.
    """

    symptoms: dict[str, Symptom] = field(factory=dict, kw_only=True)
    leaks: frozenset[str] = field(default=frozenset(), kw_only=True)
    hot_loop: bool = field(default=False, kw_only=True)

    @classmethod
    def of(cls, record: OperatorRecord, **results: Any) -> "JudgedRecord":
        """Return the observations of ``record``, with ``results`` as the further attributes."""
        observed = {each.name: getattr(record, each.name) for each in fields(OperatorRecord)}
        return cls(**observed, **results)

    @property
    def failed_invariants(self) -> set[str]:
        """The invariants that the run violated, except the ``NON_FATAL`` ones."""
        return self.symptoms.keys() - set(NON_FATAL)
