"""``Diagnosis``: one cause of failed runs, as the user reads it. Pure."""

from collections import Counter
from collections.abc import Iterable

from attrs import field, fields, frozen

from kube_actors.campaign import Finding
from kube_actors.campaign.redaction import Redactor, current_redactor, truncated
from kube_actors.operators.judge import Failure, Trigger
from kube_actors.operators.record.events import (
    CleanUpStarted,
    Exited,
    Remark,
    RestartRequested,
    StepTaken,
)
from kube_actors.operators.record.record import INVARIANTS
from kube_actors.operators.report.notes import LISTED_MAX, abbreviate
from kube_actors.operators.report.wording import describe, describe_unmet
from kube_actors.serialization import printable

_AFTER_RESTART = ("idempotent", "finalizers", "no-leak", "alive", "quiescence")
"""The invariants that are still checked once the test has restarted the operator."""


def _worded(runs: Iterable[Trigger]) -> tuple[Trigger, ...]:
    return tuple(
        run._replace(symptom=describe(run.other_symptom)) if run.other_symptom else run
        for run in runs
    )


@frozen
class Diagnosis(Failure):
    """A ``Failure`` with its wording."""

    also: tuple[Trigger, ...] = field(default=(), kw_only=True, converter=_worded)
    redactor: Redactor = field(factory=current_redactor, kw_only=True, eq=False, repr=False)

    @classmethod
    def wording(cls, failure: Failure) -> "Diagnosis":
        """Return a failure of the judge with its wording."""
        return cls(**{each.name: getattr(failure, each.name) for each in fields(Failure)})

    @property
    def text(self) -> str:
        """The symptom in one line."""
        return self.redactor.text(describe(self.symptom))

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
        remarks = [
            what
            for _, step, what in self.record.moments
            if isinstance(what, Remark) and step <= self.symptom.step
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
        finding = Finding(
            self.scenario,
            self.record.seed,
            self.invariant,
            self.text,
            self.symptom.step,
            self.symptom.at_s,
            faults=tuple(self.record.injected),
            replay=self.replay,
            details=tuple(map(str, self.differences)),
            ids=tuple(self.ids),
        )
        return self.redactor.data(finding)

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
            lines.append(f"last exception: {truncated(error.text, 300)}")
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
        return [*self.redactor.data(lines), *(f"id: {identifier}" for identifier in self.ids)]

    def __str__(self) -> str:
        return "\n    ".join(map(printable, self.lines()))
