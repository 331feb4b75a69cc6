"""Turns the symptoms of failed runs into the findings and violations that users read. Pure."""

from collections import Counter
from typing import Any

from attrs import evolve, frozen

from kube_actors._base.compat_hooks import OldAttribute, accepts_old_fields
from kube_actors.campaign import Finding
from kube_actors.operators.judge import Expectations, Failure, JudgedViolation, Symptom
from kube_actors.operators.record import (
    INVARIANTS,
    CleanUpStarted,
    Exited,
    IncidentType,
    Record,
    Remark,
    RestartRequested,
    StepTaken,
)
from kube_actors.operators.report.notes import LISTED_MAX, abbreviate
from kube_actors.operators.report.wording import describe, describe_unmet
from kube_actors.serialization import printable

_AFTER_RESTART = ("idempotent", "finalizers", "no-leak", "alive", "quiescence")
"""The invariants that are still checked once the test has restarted the operator."""


@accepts_old_fields
@frozen
class Diagnosis(Failure):
    """A finding as the user reads it: a ``Failure`` (one cause of failed runs) plus its wording."""

    again = OldAttribute()
    mishaps = OldAttribute()
    oracle = OldAttribute()

    @property
    def steps(self) -> str:
        """The user's steps in one line."""
        return "; ".join(
            event.text
            for _, step, event in self.record.moments
            if step and isinstance(event, StepTaken)
        )

    @property
    def circumstances(self) -> list[str]:
        """The faults and restarts to which the test subjected the operator before the violation."""
        violation = self.record.violations[self.invariant]
        remarks = [
            what
            for _, step, what in self.record.moments
            if isinstance(what, Remark) and step <= violation.step
        ]
        lines = self.record.injected
        if RestartRequested() in remarks and self.invariant in _AFTER_RESTART:
            deleted = self.invariant != "idempotent" and CleanUpStarted() in remarks
            then = ", then deleted the steps' objects" if deleted else ""
            lines.append(f"after the last step, the test killed and restarted the operator{then}")
        lines = lines or ["this failure happens without any fault"]
        exits = [each for each in remarks if isinstance(each, Exited)]
        if exits and self.invariant != "alive":
            lines.append(f"the operator exited, and was restarted: {exits[0].reason[:300]}")
        return lines

    def to_finding(self) -> Finding:
        """Convert this to the generic ``Finding`` that all kinds of fault search report."""
        record = self.record
        violation = evolve(record.violations[self.invariant], faults=tuple(record.injected))
        details = map(str, self.differences)
        return Finding.of(self.scenario, record.seed, violation, self.replay, details)

    def lines(self) -> list[str]:
        """Describe the finding. The lines contain untrusted text, and are not yet escaped."""
        rows = [row for row in self.rows if row is not self.differences[0]]
        more = 1 + len(rows) - LISTED_MAX
        kinds = Counter(point.fault for trigger in self.also for point in set(trigger.faults))
        other_faults = ", ".join(f"{name} ({count})" for name, count in kinds.items())
        other_scenarios = [
            *dict.fromkeys(
                trigger.scenario for trigger in self.also if trigger.scenario != self.scenario
            )
        ]
        lines = [f"{self.invariant}: {self.text}"]
        lines += [f"and {row}" for row in rows[: LISTED_MAX - 1]]
        if more > 0:
            lines.append(f"and {more} more differences")
        if pods := [describe_unmet(pod) for pod in self.unready_pods]:
            lines.append(f"not ready: {abbreviate(pods, '; ')}")
        lines.append(f"it must hold that {INVARIANTS[self.invariant]}")
        if self.scenario:
            lines.append(f"scenario {self.scenario}: {self.steps}")
        lines += self.circumstances
        if error := self.error:
            lines.append(f"last exception: {error.text[:300]}")
        if not self.repeats:
            lines.append("a second run did not show the failure, so it depends on timing")
        if self.recurrence:
            recurred, repetitions = self.recurrence
            lines.append(f"the failure recurred in {recurred} of {repetitions} repetitions")
        if other_faults:
            situations = ", ".join(dict.fromkeys(cause.situation for cause in self.causes))
            lines.append(f"same cause ({situations}), in further runs: {other_faults}")
        if symptoms := [*dict.fromkeys(run.symptom for run in self.also if run.symptom)]:
            lines.append(f"other symptoms: {abbreviate(symptoms, '; ')}")
        if other_scenarios:
            lines.append(f"also in: {abbreviate(other_scenarios, ', ')}")
        if self.replay:
            lines.append(f"replay: {self.replay}")
        lines += [f"id: {identifier}" for identifier in self.ids]
        return lines

    def __str__(self) -> str:
        return "\n    ".join(map(printable, self.lines()))


def judged(record: Record, expectations: Expectations) -> Record:
    """Judge a run, and return its record with ``violations``, ``leaks`` and ``hot_loop`` set."""
    violations: dict[str, JudgedViolation] = {}
    for symptom, incident in expectations.symptoms(record):
        until_then = evolve(record, moments=record.moments[: incident.position])
        violations.setdefault(symptom.invariant, _violation(symptom, until_then))
    leaks = frozenset(key.resource for key in expectations.leaks(record, record.remaining))
    hot_loop = any(each.symptom.kind is IncidentType.HOT_LOOP for each in violations.values())
    return evolve(record, violations=violations, leaks=leaks, hot_loop=hot_loop)


def diagnose(symptom: Symptom, record: Record, **details: Any) -> Diagnosis:
    """Return the finding for a symptom in a run; ``details`` set the finding's other fields."""
    violation = _violation(symptom, record)
    if earlier := record.violations.get(symptom.invariant):
        violation = evolve(violation, time_s=earlier.time_s, step=earlier.step)
    record = evolve(record, violations=record.violations | {symptom.invariant: violation})
    # The id of this finding comes from its whole symptom, not from its first difference.
    if symptom.invariant != "idempotent":
        details["differences"] = symptom.differences
    return Diagnosis(symptom.invariant, details.pop("faults", ()), record, **details)


def _violation(symptom: Symptom, record: Record) -> JudgedViolation:
    """Return the violation, with its message, for a symptom seen at the end of a record."""
    at_s, step = record.moments[-1][:2] if record.moments else (0.0, 0)
    text, faults = describe(symptom), tuple(record.injected)
    return JudgedViolation(symptom.invariant, text, at_s, step, faults=faults, symptom=symptom)
