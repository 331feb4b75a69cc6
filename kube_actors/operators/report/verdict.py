"""The result of a search: findings, warnings, and what was covered."""

from collections import Counter
from typing import NamedTuple

from attrs import Factory, define, evolve, field, frozen

from kube_actors._base.compat_hooks import OldAttribute, accepts_old_fields
from kube_actors.campaign import Exempted, Finding, describe_exemptions
from kube_actors.faults import Evidence
from kube_actors.operators.judge import (
    Failure,
    Gap,
    Mask,
    exempted_by_mask,
    matched_patterns,
    unmatched_patterns,
    without_reported,
)
from kube_actors.operators.plan import FAULTS, InjectionPoint, OperatorTest
from kube_actors.operators.record import (
    INVARIANTS,
    CleanUpStarted,
    Exited,
    Facts,
    Record,
    Remark,
    RestartRequested,
    StepTaken,
    Timing,
    written,
)
from kube_actors.operators.report.wording import describe_unmatched
from kube_actors.serialization import printable

_LISTED_MAX = 4
_GAPS = {
    Gap.NO_FAULT: "no fault was injected (to test without faults, give --runs 0)",
    Gap.OUT_OF_TIME: "no fault was injected before the time was up (give a longer --time)",
    Gap.NO_SCENARIO: "no scenario was run (give a longer --time, or choose other scenarios)",
    Gap.NOTHING_COMPARED: "all that the operator wrote is exempted (give --expect to check it)",
}
_AFTER_RESTART = ("idempotent", "finalizers", "no-leak", "alive", "quiescence")
"""The invariants that are still checked once the test has restarted the operator."""
_NOTHING_HAPPENED = (
    "the operator had nothing to do, so a pass proves little: give --example or --step"
)


class RunResult(NamedTuple):
    """The outcome of one run with faults; ``finding`` is the index of the one that explains it."""

    replay: str
    faults: tuple[InjectionPoint, ...]
    injected: bool
    finding: int | None = None
    scenario: str = ""
    happened: tuple[InjectionPoint, ...] = ()


@accepts_old_fields
@frozen
class Diagnosis(Failure):
    """A ``Failure`` with its wording: one cause of failed runs, and the records behind it."""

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
        """Everything besides the steps that the test did to the operator before the violation."""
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
        lines = lines or ["it takes no fault at all"]
        exits = [each for each in remarks if isinstance(each, Exited)]
        if exits and self.invariant != "alive":
            lines.append(f"the operator exited, and was restarted: {exits[0].reason[:300]}")
        return lines

    def to_finding(self) -> Finding:
        """Return the finding that a campaign reports."""
        record = self.record
        violation = evolve(record.violations[self.invariant], faults=tuple(record.injected))
        details = map(str, self.differences)
        return Finding.of(self.scenario, record.seed, violation, self.replay, details)

    def lines(self) -> list[str]:
        """Describe the finding. The lines contain untrusted text, and are not yet escaped."""
        rows = [row for row in self.rows if row is not self.differences[0]]
        more = 1 + len(rows) - _LISTED_MAX
        kinds = Counter(point.fault for trigger in self.also for point in set(trigger.faults))
        other_faults = ", ".join(f"{name} ({count})" for name, count in kinds.items())
        other_scenarios = [
            *dict.fromkeys(
                trigger.scenario for trigger in self.also if trigger.scenario != self.scenario
            )
        ]
        lines = [f"{self.invariant}: {self.text}"]
        lines += [f"and {row}" for row in rows[: _LISTED_MAX - 1]]
        if more > 0:
            lines.append(f"and {more} more differences")
        lines.append(f"it must hold that {INVARIANTS[self.invariant]}")
        if self.scenario:
            lines.append(f"scenario {self.scenario}: {self.steps}")
        lines += self.circumstances
        if error := self.error:
            lines.append(f"last exception: {error.text[:300]}")
        if not self.repeats:
            lines.append("a second run did not show it: it depends on timing")
        if self.recurrence:
            recurred, repetitions = self.recurrence
            lines.append(f"it recurred in {recurred} of {repetitions} repetitions")
        if other_faults:
            situations = ", ".join(dict.fromkeys(cause.situation for cause in self.causes))
            lines.append(f"same cause ({situations}), in further runs: {other_faults}")
        if symptoms := [*dict.fromkeys(run.symptom for run in self.also if run.symptom)]:
            lines.append(f"its other symptoms: {abbreviate(symptoms, '; ')}")
        if other_scenarios:
            lines.append(f"also in: {abbreviate(other_scenarios, ', ')}")
        if self.replay:
            lines.append(f"replay: {self.replay}")
        lines += [f"id: {identifier}" for identifier in self.ids]
        return lines

    def __str__(self) -> str:
        return "\n    ".join(map(printable, self.lines()))


@accepts_old_fields
@define
class Verdict:
    """The result of a search.

    Attributes:
        fault_free: The run with which the others were compared.
        mask: The fields that were not compared.
        findings: The bugs, one for each cause.
        possible: The injection points of the fault-free run.
        pruned: The number of further points that are equivalent to these.
        covered: The points at which a fault was injected.
        digests: The hash of each run with random faults, by seed.
        runs: The number of runs with faults.
        broken: The number of those that failed.
        missed: The number of those in which no fault reached its injection point.
        lasted_s: The time on the clusters' own clocks in those runs.
        lines: The lines of the operator's file that never ran, if coverage.py counts them.
        warnings: What may be a bug or may be intended, and does not fail the test.
        results: The outcome of each run with faults.
        slow: The seconds to the recovery in each run that needed the longer wait.
        notes: Remarks on how the runs were made.
        fault_free_runs: The number of schedules that were tried without faults.
        test: The test that was run.
        accepted: The findings that the user has accepted, which are not among ``findings``.
        exempted: What its runs showed, and why that is no finding. See ``exemptions``.
        gap: Why it is no pass even without findings.
        matched_patterns: The patterns of ``ignore`` that matched something in one of the runs.
    """

    fault_free: Record
    mask: Mask
    findings: list[Diagnosis] = Factory(list)
    possible: list[InjectionPoint] = Factory(list)
    pruned: int = 0
    covered: set[InjectionPoint] = Factory(set)
    digests: dict[int, str] = Factory(dict)
    runs: int = 0
    broken: int = 0
    missed: int = 0
    lasted_s: float = 0.0
    lines: str = ""
    warnings: list[Diagnosis] = field(factory=list, kw_only=True)
    results: list[RunResult] = field(factory=list, kw_only=True)
    slow: list[float] = field(factory=list, kw_only=True)
    notes: list[str] = field(factory=list, kw_only=True)
    fault_free_runs: int = field(default=0, kw_only=True)
    test: OperatorTest | None = field(default=None, kw_only=True)
    accepted: list[Diagnosis] = field(factory=list, kw_only=True)
    exempted: set[Exempted] = field(factory=set, kw_only=True, repr=False)
    gap: Gap | None = field(default=None, kw_only=True)
    matched_patterns: set[str] = field(factory=set, kw_only=True, repr=False)

    faultless = OldAttribute()

    def match_patterns(self, record: Record) -> None:
        """Add the ``matched_patterns`` of a further run."""
        if self.test:
            self.matched_patterns |= matched_patterns(self.test, record, self.matched_patterns)

    def doubt_images(self, record: Record) -> None:
        """Warn, once for each, of the images in a run of which an engine may have a newer one."""
        name = "current-image"
        for image, doubt in record.image_doubts.items():
            run = evolve(record, violations={})
            run.violate(name, f"the image {image} may be outdated", Facts(f": {doubt}"))
            warning = Diagnosis(name, (), run)
            is_wanted = not (self.test and name in self.test.without)
            if is_wanted and all(known.id != warning.id for known in self.warnings):
                self.warnings.append(warning)

    @property
    def passed(self) -> bool:
        """True if nothing was found, by a search that could have found something."""
        return not (self.findings or self.gap)

    @property
    def exemptions(self) -> list[Exempted]:
        """Every use of an exemption: those of ``exempted``, and what ``mask`` has learned."""
        exempted = self.exempted.union(exempted_by_mask(self.mask, self.fault_free))
        return sorted(without_reported(exempted, (*self.findings, *self.accepted, *self.warnings)))

    @property
    def headline(self) -> str:
        """The verdict in one line."""
        if self.broken:
            text = f"the operator fails in {self.broken} of {_runs(self.runs)} with faults"
        elif self.findings:
            text = "the operator fails without any fault"
        elif self.gap:
            text = f"the test proves nothing: {_GAPS[self.gap]}"
        elif self.accepted:
            text = f"nothing new in {_runs(self.runs)} with faults ({len(self.accepted)} accepted)"
        elif self.runs > self.missed:
            text = f"the operator has survived {_runs(self.runs - self.missed)} with faults"
        else:
            text = "the operator passes the fault-free runs (no fault was injected)"
        if not self.findings and any(warning.invariant == "goal" for warning in self.warnings):
            return f"{text}, but it never reached its goal"
        count = len(self.warnings)
        noun = "warning" if count == 1 else "warnings"
        return f"{text}, with {count} {noun}" if count else text

    @property
    def ids(self) -> set[str]:
        """The identifiers of all ``findings``."""
        return {identifier for finding in self.findings for identifier in finding.ids}

    @property
    def coverage(self) -> list[str]:
        """Describe, line by line, what the search tested and what it left out."""
        remarks = self.fault_free.remarks
        slow = f"{_runs(len(self.slow))} recovered only with the longer wait"
        lines = [
            *(self._describe_scenario(self.test) if self.test else ()),
            self._describe_points(),
            f"in {_runs(self.missed)} no fault reached its injection point" if self.missed else "",
            f"{slow}, after up to {max(self.slow):.0f} s" if self.slow else "",
            describe_exemptions(self.exemptions),
            _describe_scratch_files(self.fault_free),
            self.lines,
            *self.notes,
            *dict.fromkeys(remark.text for remark in remarks if remark.who == "note"),
        ]
        return list(filter(None, lines))

    @property
    def evidence(self) -> Evidence:
        """The faults that reached their injection points, and the invariants that applied."""
        evidence = Evidence()
        for run in self.results:
            evidence.withheld += len(run.faults) - len(run.happened)
            for point in run.happened:
                component = "master" if point.fault == "kill:master" else "operator"
                evidence.count(point.fault, [f"{point.verb} {point.resource}".strip() or component])
        if test := self.test:
            preconditions = {
                "expect": test.expect,
                "always": test.always,
                "race": self.fault_free_runs > 1,
                "path-independence": test.example,
                "drift": test.example,
                "current-image": test.runtime,
                **dict.fromkeys(("final-state", "no-loss"), self.runs),
                **dict.fromkeys(("finalizers", "no-leak", "progress", "goal"), test.steps),
            }
            evidence.checked = {name for name in INVARIANTS if preconditions.get(name, True)}
            evidence.checked -= {*test.without}
        return evidence

    def _describe_scenario(self, test: OperatorTest) -> list[str]:
        """Return the coverage lines on steps, fault-free runs and waits; some may be empty."""
        timing = self.fault_free.timing
        compared = ", ".join(sorted(written(self.fault_free)))
        unmatched = unmatched_patterns(test, self.fault_free, self.matched_patterns)
        return [
            *(describe_unmatched(pattern, similar) for pattern, similar in unmatched.items()),
            f"steps: {'; '.join(step.text for step in test.steps) or 'none'}",
            f"fault-free runs: {self.fault_free_runs}; compared: {compared or 'nothing'}",
            "" if compared or test.steps else _NOTHING_HAPPENED,
            describe_timing(timing) if timing else "",
            f"not checked: {', '.join(sorted(test.without))}" if test.without else "",
        ]

    def _describe_points(self) -> str:
        """Say how many injection points were reached, in all and by fault; "" if there are none."""
        possible = Counter(point.fault for point in self.possible)
        injected = Counter(point.fault for point in self.covered.intersection(self.possible))
        kinds = ", ".join(
            f"{fault} {injected[fault]}/{possible[fault]}" for fault in FAULTS if possible[fault]
        )
        if not kinds:
            return ""
        return f"injection points: {injected.total()} of {possible.total()} ({kinds})"

    def __str__(self) -> str:
        lines = [self.headline]
        for number, finding in enumerate(self.findings, 1):
            lines.append(f"{number:>2}. {finding}")
            if alike := self.same_symptom(finding):
                lines.append(f"    same symptom, other cause: finding {', '.join(map(str, alike))}")
        lines += [
            printable(f"accepted: {finding.text} ({', '.join(finding.ids)})")
            for finding in self.accepted
        ]
        lines += [f"warning: {warning}" for warning in self.warnings]
        return "\n".join((*lines, *map(printable, self.coverage)))

    def same_symptom(self, finding: Diagnosis) -> list[int]:
        """Return the numbers, counted from 1, of the other findings that have the same symptom."""
        return [
            number
            for number, other in enumerate(self.findings, 1)
            if other is not finding and other.cause.same_symptom(finding.cause)
        ]


def abbreviate(items: list[str], separator: str) -> str:
    """Join the first few items, and count the others."""
    more = len(items) - _LISTED_MAX
    return separator.join(items[:_LISTED_MAX]) + (f" and {more} more" if more > 0 else "")


class OperatorBroken(AssertionError):
    """Raised by a fixture whose search found a bug; ``verdict`` has the details."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__(str(verdict))
        self.verdict = verdict


def _describe_scratch_files(record: Record) -> str:
    """Name the files of an operator that seems to write nothing."""
    if record.wrote or not record.files:
        return ""
    return f"files in its volumes that do not count as work: {abbreviate([*record.files], ', ')}"


def _runs(count: int) -> str:
    return "1 run" if count == 1 else f"{count} runs"


def describe_timing(timing: Timing) -> str:
    """Describe the waits and their reasons in one line."""
    learned = {
        "poll period": max(timing.polls_s.values(), default=0),
        "lease": timing.lease_s,
        "back-off": timing.backoff_s,
        "slowest step": max(timing.steps_s, default=0),
    }
    reasons = ", ".join(f"{name} {value:.0f} s" for name, value in learned.items() if value >= 1)
    text = f"waited up to {timing.settle_s:.0f} s to converge"
    return f"{text}; learned {reasons}" if reasons else text
