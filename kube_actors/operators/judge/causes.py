"""Grouping of failed runs by their likely cause. Pure.

Two runs share a cause if they end with the same exception at the same line, or else have the same
symptom, such as the first difference of their final states. Other runs share a cause if similar
faults hit the same request, and the same resource ends wrong.
"""

import hashlib
import re
from collections.abc import Sequence

from attrs import frozen

from kube_actors.faults import Traced
from kube_actors.operators.judge.identifiers import field_signature, signature
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.plan import InjectionPoint
from kube_actors.operators.record.events import Remark
from kube_actors.operators.record.fields import Difference
from kube_actors.operators.record.logs import LoggedError, logged_errors
from kube_actors.operators.record.record import (
    SAFETY,
    OperatorRecord,
    is_successful_write,
    is_write,
)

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
"""The faults after which a write has taken effect without the operator knowing it."""
_SAME_EFFECT = (
    {"api-expire-watch", "kill:operator"},  # Events are missed.
    {"api-expire-watch", "api-hold-event", "api-delay"},  # The view is stale for a while.
    {"api-expire-watch", "api-cut-watch", "kill:master"},  # A watch breaks.
)
_KLOG_SOURCE = re.compile(r"E\d{4} \S+ +\d+ (\S+:\d+)\]")


@frozen
class Cause:
    """The signature by which failed runs are grouped: their faults and their symptom.

    ``symptom`` is the signature of the violation, without its values. If the final state was wrong,
    ``subject`` is the resource that differed. If the operator ``exited``, every fault counts as a
    restart. ``interrupted`` is the operator's last write of the step before a fault hit one of its
    requests. ``exception`` is the signature of the error that the operator ended with. ``secrets``
    are the Secrets in the lines that leaked a value. ``abandoned`` is a failed write that the
    operator logged and never repeated, with the source line of the log call.
    """

    invariant: str
    subject: str
    symptom: str
    faults: tuple[InjectionPoint, ...]
    exited: bool
    interrupted: str = ""
    exception: str = ""
    logged_error: bool = False
    secrets: frozenset[str] = frozenset()
    abandoned: str = ""

    @property
    def id(self) -> str:
        """The finding's ID, which users store. Seeds, timing, steps and values do not affect it."""
        situations = sorted({self._situation(point) for point in self.faults})
        text = "\n".join((self.symptom, *situations))
        return f"{self.invariant}-{hashlib.sha256(text.encode()).hexdigest()[:8]}"

    @property
    def situation(self) -> str:
        """The kind of fault that the operator does not survive, such as "a restart"."""
        return " and ".join(dict.fromkeys(map(self._situation, self.faults)))

    def same_symptom(self, other: "Cause") -> bool:
        """Check whether two causes violate the same invariant with the same symptom."""
        return (self.invariant, self.symptom) == (other.invariant, other.symptom)

    def explains(self, other: "Cause") -> bool:
        """Check whether this cause also explains another failed run, which may have more faults."""
        if self.secrets & other.secrets or (self.abandoned and self.abandoned == other.abandoned):
            return True
        if self.exception and other.exception:
            return self.exception == other.exception or self.same_trigger(other)
        is_alike = self.same_symptom(other) and self._gave_up == other._gave_up
        return is_alike or self.same_trigger(other)

    @property
    def _gave_up(self) -> bool:
        """True if the operator logged an error after a failed request.

        That points to the operator's error handling as the cause.
        """
        return self.logged_error and self.situation == "a failed request"

    def same_trigger(self, other: "Cause") -> bool:
        """Check whether this cause and ``other`` have similar faults and similar symptoms."""

        def alike(point: InjectionPoint, other_point: InjectionPoint) -> bool:
            """Check whether two faults put the operator in the same kind of situation."""
            both_unacknowledged = (
                point.fault in _UNACKNOWLEDGED and other_point.fault in _UNACKNOWLEDGED
            )
            same_situation = self._situation(point) == other._situation(other_point)
            same_situation |= any(
                {point.fault, other_point.fault} <= faults for faults in _SAME_EFFECT
            )
            return same_situation or (
                both_unacknowledged and _request(point) == _request(other_point)
            )

        if self.same_symptom(other):
            if self.interrupted and self.interrupted == other.interrupted:
                return True
            return all(
                any(alike(point, other_point) for other_point in other.faults)
                for point in self.faults
            )
        if not self.subject or self.subject != other.subject:
            return False
        if not len(self.faults) == len(other.faults) == 1:
            return False
        point = self.faults[0]
        other_point = other.faults[0]
        return alike(point, other_point) and _request(point) == _request(other_point)

    def _situation(self, point: InjectionPoint) -> str:
        return "a restart" if self.exited else _SITUATIONS[point.fault]


def cause_of(
    invariant: str,
    record: JudgedRecord,
    differences: Sequence[Difference],
    faults: tuple[InjectionPoint, ...],
) -> Cause:
    """Return a violation's cause, without the names and numbers that vary between runs."""
    interrupted = _interrupted(record, faults[0]) if len(faults) == 1 else ""
    errors = logged_errors(record.output, first_fault_s(record))
    # A safety violation is complete when it happens, whatever fails later.
    exception = "" if invariant in SAFETY else _final_exception(errors)
    course = (faults, record.exited, interrupted, exception, bool(errors))
    if not differences:
        symptom = record.symptoms[invariant]
        secrets = frozenset(str(value.secret) for value in symptom.logged)
        return Cause(invariant, "", signature(symptom), *course, secrets)
    resource = differences[0].key.resource
    abandoned = _abandoned_write(record, resource, errors)
    return Cause(invariant, resource, field_signature(differences[0]), *course, abandoned=abandoned)


def _abandoned_write(record: OperatorRecord, resource: str, errors: Sequence[LoggedError]) -> str:
    """Describe the operator's last write to ``resource``, if that write failed.

    The text includes the source line that logged the last error. It is "" unless klog gives that
    line.
    """
    writes = [line for line in record.lines if is_write(line) and line.resource == resource]
    source = _KLOG_SOURCE.match(errors[-1].text) if errors else None
    if source and writes and writes[-1].code >= 400:
        return f"{writes[-1].verb} {resource} at {source[1]}"
    return ""


def first_fault_s(record: OperatorRecord) -> float:
    """Return the time of a run's first fault, or 0 if it has none."""
    remarks = ((at_s, what) for at_s, _, what in record.moments if isinstance(what, Remark))
    return next((at_s for at_s, remark in remarks if remark.who == "fault"), 0.0)


def _final_exception(errors: Sequence[LoggedError]) -> str:
    """Return the signature of the operator's last logged error, if that can identify a cause.

    It can if the error was logged before, or has a stack frame in the operator's own code.
    """
    if not errors:
        return ""
    *earlier, last = errors
    is_telling = last.stack or last.signature in {error.signature for error in earlier}
    return last.signature if is_telling else ""


def _interrupted(record: OperatorRecord, point: InjectionPoint) -> str:
    """Describe the operator's last write that took effect before the fault at ``point``.

    That is the request at ``point`` itself, if the fault only lost its response. Returns "" if the
    write was in an earlier test step, or if the fault neither failed a request nor restarted the
    operator at a request or watch event.
    """
    if point.fault in _UNACKNOWLEDGED:
        return " ".join(_request(point))
    last_write = ""
    last_step = -1
    if point.verb and _SITUATIONS[point.fault] in ("a restart", "a failed request"):
        for _, step, event in record.moments:
            if isinstance(event, Remark) and event.who == "fault":
                return last_write if step == last_step else ""
            if isinstance(event, Traced) and is_successful_write(event):
                last_write = f"{event.verb} {event.resource}"
                last_step = step
    return ""


def _request(point: InjectionPoint) -> tuple[str, str]:
    return point.verb, point.resource
