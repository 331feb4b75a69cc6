"""Grouping of failed runs by their likely cause. Pure.

Two runs share a cause if the operator faced the same kind of situation, such as a restart or a
failed request, and either showed the same symptom or was hit at the same request. One symptom can
therefore have several causes, and one cause several symptoms.
"""

import re
from collections.abc import Sequence

from attrs import frozen

from kube_actors.operators.fields import COUNT, Difference
from kube_actors.operators.injection_points import InjectionPoint
from kube_actors.operators.record import Record

_SITUATIONS = {
    "crash-before": "a restart",
    "crash-after": "a restart",
    "kill:operator": "a restart",
    "api-lose-answer": "a failed request",
    "api-status:500": "a failed request",
    "api-status:429": "a failed request",
    "conflict": "a failed request",
    "kill:master": "a failed request",
    "api-delay": "a stale view",
    "api-hold-event": "a stale view",
    "time-travel": "a stale view",
    "api-expire-watch": "a broken watch",
    "api-cut-watch": "a broken watch",
}
_UNACKNOWLEDGED = ("crash-after", "api-lose-answer")
"""After either, a write has happened and the operator does not know it."""


@frozen
class Cause:
    """The signature by which failed runs are grouped: their faults and their symptom.

    ``symptom`` describes the violation without numbers and values. If the final state was wrong,
    ``subject`` is the resource that differed. If the operator ``exited``, every fault counts as a
    restart.
    """

    invariant: str
    subject: str
    symptom: str
    faults: tuple[InjectionPoint, ...]
    exited: bool

    @property
    def situation(self) -> str:
        """The fault that the operator does not survive, such as "a restart"."""
        return " and ".join(dict.fromkeys(map(self._situation, self.faults)))

    def same_symptom(self, other: "Cause") -> bool:
        """Check whether both violate the same invariant in the same way."""
        return (self.invariant, self.symptom) == (other.invariant, other.symptom)

    def explains(self, other: "Cause") -> bool:
        """Check whether another failed run, which may have more faults, has this cause."""

        def alike(mine: InjectionPoint, its: InjectionPoint) -> bool:
            both = mine.fault in _UNACKNOWLEDGED and its.fault in _UNACKNOWLEDGED
            same = self._situation(mine) == other._situation(its)
            return same or (both and _request(mine) == _request(its))

        if self.same_symptom(other):
            return all(any(alike(mine, its) for its in other.faults) for mine in self.faults)
        if not self.subject or self.subject != other.subject:
            return False
        if not len(self.faults) == len(other.faults) == 1:
            return False
        mine, its = self.faults[0], other.faults[0]
        return alike(mine, its) and _request(mine) == _request(its)

    def _situation(self, point: InjectionPoint) -> str:
        return "a restart" if self.exited else _SITUATIONS[point.fault]


def cause_of(
    invariant: str,
    record: Record,
    differences: Sequence[Difference],
    faults: tuple[InjectionPoint, ...],
) -> Cause:
    """Describe a violation so that those which differ only in names and numbers are equal."""
    if not differences:
        symptom = re.sub(r"/\S+|\d+", "", record.violations[invariant].text)
        return Cause(invariant, "", symptom, faults, record.exited)
    key, path, actual, expected = differences[0]
    if path == COUNT:
        path = "extra" if actual > expected else "missing"
    symptom = re.sub(r"\d+", "", f"{key} {path}")
    return Cause(invariant, key.resource, symptom, faults, record.exited)


def _request(point: InjectionPoint) -> tuple[str, str]:
    return point.verb, point.resource
