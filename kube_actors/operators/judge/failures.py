"""Failed runs, and their grouping by cause across runs and scenarios. Pure."""

import re
from collections.abc import Sequence
from functools import cached_property
from typing import Any, NamedTuple, Self

from attrs import evolve, field, frozen

from kube_actors.operators.judge.causes import Cause, cause_of, first_fault_s
from kube_actors.operators.judge.goal import is_probe, unready_pods
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.paths import ORACLE
from kube_actors.operators.judge.symptoms import Symptom
from kube_actors.operators.judge.unmet import Unmet
from kube_actors.operators.plan import InjectionPoint
from kube_actors.operators.record.events import Change
from kube_actors.operators.record.fields import Difference, collapse
from kube_actors.operators.record.logs import LoggedError, error_signatures, logged_errors
from kube_actors.operators.record.record import OperatorRecord

_READINESS = re.compile(r"(?i)^\.status\..*(ready|available)")


class Trigger(NamedTuple):
    """An additional failed run that has the same cause as an existing finding.

    ``other_symptom`` is None if the run also failed in the same way as the finding. ``symptom`` is
    the wording of ``other_symptom``, which the report fills in.
    """

    faults: tuple[InjectionPoint, ...]
    description: str
    replay: str
    symptom: str = ""
    scenario: str = ""
    cause: Cause | None = None
    other_symptom: Symptom | None = None


@frozen
class Failure:
    """One cause of failed runs, with the records that explain it.

    Attributes:
        invariant: The name of the violated invariant.
        faults: The smallest set of faults that causes the failure.
        record: A run with only these faults.
        run: How many runs with faults were made up to the first run that failed.
        replay: The options or the command that repeat that run.
        repeats: Whether a second run violated the same invariant.
        differences: How the final state differs from the expected one, with metadata last.
        divergence: The first change in the store that the fault-free run did not make.
        also: The other runs that failed from the same cause.
        scenario: The name of the generated scenario, if there is one.
        reference: The run with which ``record`` was compared; None means the fault-free run.
        revealed_by: For a bug that needs no fault, the faults of the run that showed it.
        recurrence: The numbers of failed and of all repetitions, if runs are not deterministic.
    """

    invariant: str
    faults: tuple[InjectionPoint, ...]
    record: JudgedRecord
    run: int = 0
    replay: str = ""
    repeats: bool = True
    differences: tuple[Difference, ...] = field(default=(), kw_only=True)
    divergence: Change | None = field(default=None, kw_only=True)
    also: tuple[Trigger, ...] = field(default=(), kw_only=True)
    scenario: str = field(default="", kw_only=True)
    reference: OperatorRecord | None = field(default=None, kw_only=True, repr=False)
    revealed_by: tuple[InjectionPoint, ...] = field(default=(), kw_only=True)
    recurrence: tuple[int, int] | None = field(default=None, kw_only=True)

    @staticmethod
    def of(symptom: Symptom, record: JudgedRecord, **details: Any) -> "Failure":
        """Return the failure for a symptom in a run; ``details`` set the failure's other fields."""
        if earlier := record.symptoms.get(symptom.invariant):
            symptom = evolve(symptom, at_s=earlier.at_s, step=earlier.step)
        else:
            symptom = symptom.at_end_of(record)
        record = evolve(record, symptoms=record.symptoms | {symptom.invariant: symptom})
        # The id of this finding comes from its whole symptom, not from its first difference.
        if symptom.invariant != "idempotent":
            details["differences"] = symptom.differences
        return Failure(symptom.invariant, details.pop("faults", ()), record, **details)

    @property
    def symptom(self) -> Symptom:
        """The way in which the run violated the invariant."""
        return self.record.symptoms[self.invariant]

    @cached_property
    def cause(self) -> Cause:
        """The key by which failed runs are grouped."""
        return cause_of(self.invariant, self.record, self.differences, self.faults)

    @property
    def id(self) -> str:
        """The identifier of this finding in a file of accepted findings."""
        return self.cause.id

    @property
    def ids(self) -> list[str]:
        """This finding's ID, and the IDs that its other failed runs would have on their own."""
        return list(dict.fromkeys(cause.id for cause in self.causes))

    @cached_property
    def causes(self) -> list[Cause]:
        """The causes of this finding's main run, and of its other runs that had at most one fault.

        A logged exception is part of a cause only if the passing run ``reference`` lacks it.
        """
        others = (run.cause for run in self.also if run.cause and len(run.faults) <= 1)
        causes = (self.cause, *others)
        raised = {cause.exception for cause in causes} - {""}
        usual = error_signatures(self.reference.output) if raised and self.reference else raised
        kept = (evolve(each, exception="") if each.exception in usual else each for each in causes)
        return list(dict.fromkeys(kept))

    def explains(self, other: "Failure") -> bool:
        """Check whether another failed run has the cause of one of this finding's runs."""
        cause = other.cause
        alike = bool(self.faults) == bool(other.faults)
        return alike and any(known.explains(cause) for known in self.causes)

    def including(self, other: "Failure") -> Self:
        """Return a copy of this finding that also lists another failed run with the same cause."""
        scenario = [f"scenario {other.scenario}"] if other.scenario else []
        description = "; ".join((*scenario, *other.record.injected))
        symptom = None if self.cause.same_symptom(other.cause) else other.symptom
        run = Trigger(
            other.faults, description, other.replay, "", other.scenario, other.cause, symptom
        )
        return evolve(self, also=(*self.also, run))

    @property
    def error(self) -> LoggedError | None:
        """The operator's last logged exception in the failed run.

        In a run with faults, exceptions from before the first fault, or that the reference run also
        has, are ignored.
        """
        usual = error_signatures(self.reference.output) if self.faults and self.reference else ()
        errors = reversed(logged_errors(self.record.output, first_fault_s(self.record)))
        unusual = (error for error in errors if error.signature not in usual)
        return next((error for error in unusual if not is_probe(error.text)), None)

    @property
    def unready_pods(self) -> list[Unmet]:
        """The pods that are not ready, and why, if the compared runs differ in ready replicas."""
        if not any(_READINESS.search(difference.path) for difference in self.differences):
            return []
        return unready_pods(self.record) or unready_pods(self.reference or self.record)

    @property
    def rows(self) -> list[Difference]:
        """The ``differences`` as report rows; a missing or extra subtree takes a single row."""
        expected = self.reference.end if self.reference else {}
        return collapse(self.differences, self.record.end, expected)


def index_of_cause(findings: Sequence[Failure], finding: Failure) -> int | None:
    """Return the index in ``findings`` of an entry with the same cause as ``finding``, or None."""
    for index, known in enumerate(findings):
        if finding.invariant == known.invariant == ORACLE:
            exception = finding.causes[0].exception
            is_same_error = exception and exception == known.causes[0].exception
            fields = [each.differences[0][:2] for each in (known, finding) if each.differences]
            is_same_field = len(fields) == 2 and fields[0] == fields[1]
            if is_same_error or is_same_field or _subject(known) == _subject(finding):
                return index
        elif known.explains(finding) or _follows_from_stuck_deletion(known, finding):
            return index
    return None


def _follows_from_stuck_deletion(known: Failure, finding: Failure) -> bool:
    """Check whether ``finding`` is only an effect of the stuck deletion that ``known`` reports."""
    stuck = [key for key, path, *_ in finding.differences if path == ".metadata.deletionTimestamp"]
    is_lasting = known.invariant == "finalizers" and not known.faults
    return is_lasting and known.symptom.key in stuck


def _subject(finding: Failure) -> tuple[object, ...]:
    """Return the key by which ``path-independence`` findings are grouped.

    In such a finding, updating to a spec and creating that spec directly end in different states.
    """
    if not finding.differences:
        return (finding.cause.symptom,)
    key, _, actual, expected = finding.differences[0]
    return key.resource, actual is None, expected is None, finding.scenario.startswith("rollback")


def is_doubted(finding: Failure, doubted: Failure | None) -> bool:
    """Check whether a ``path-independence`` finding has only the differences of ``doubted``.

    Both must be of one scenario. They then repeat one comparison, which was found to be doubtful.
    """
    if not (doubted and finding.invariant == doubted.invariant == ORACLE):
        return False
    return {each[:2] for each in finding.differences} <= {each[:2] for each in doubted.differences}


def add_finding(findings: list[Failure], finding: Failure) -> int:
    """Add a finding, or list it under an earlier finding with the same cause; return the index."""
    if (index := index_of_cause(findings, finding)) is None:
        findings.append(finding)
        return len(findings) - 1
    findings[index] = findings[index].including(finding)
    return index
