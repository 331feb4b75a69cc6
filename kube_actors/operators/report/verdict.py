"""The result of a search: findings, warnings, and what was covered."""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from attrs import Factory, define, field

from kube_actors._base.compat_hooks import OldAttribute, accepts_old_fields
from kube_actors.campaign import Exempted, describe_exemptions
from kube_actors.faults import Evidence
from kube_actors.operators.judge import (
    DRIFT,
    ORACLE,
    Gap,
    Mask,
    has_done_main_job,
    matched_patterns,
    review,
    schedules,
    unmatched_patterns,
    updates,
)
from kube_actors.operators.plan import FAULTS, InjectionPoint, OperatorTest
from kube_actors.operators.record import INVARIANTS, IncidentType, Record, written
from kube_actors.operators.report import notes
from kube_actors.operators.report.diagnosis import Diagnosis, diagnose
from kube_actors.serialization import printable

_GAPS = {
    Gap.NO_FAULT: "no fault was injected (to test without faults, give --runs 0)",
    Gap.OUT_OF_TIME: "no fault was injected before the time was up (give a longer --time)",
    Gap.NO_SCENARIO: "no scenario was run (give a longer --time, or choose other scenarios)",
    Gap.NO_INPUT: "the operator had nothing to do (give --example or --step)",
    Gap.NOTHING_COMPARED: (
        "everything the operator wrote is exempted from comparison (give --expect to check it)"
    ),
}
_CAVEATS: dict[object, str] = {
    IncidentType.POD_CANNOT_START: "a real cluster would not start its pod",
    IncidentType.IMAGE_MISSING: "an image was missing",
}
_NOTHING_HAPPENED = (
    "the operator had nothing to do, so a pass proves little: give --example or --step"
)


class RunResult(NamedTuple):
    """The outcome of one run with faults; ``finding`` is the index of the run's finding."""

    replay: str
    faults: tuple[InjectionPoint, ...]
    injected: bool
    finding: int | None = None
    scenario: str = ""
    happened: tuple[InjectionPoint, ...] = ()


@accepts_old_fields
@define
class Verdict:
    """The result of a search.

    Attributes:
        fault_free: The run with which the other runs were compared.
        mask: The fields that were not compared.
        findings: The bugs, one for each cause.
        possible: The injection points of the fault-free run.
        pruned: The number of further points that are equivalent to a ``possible`` point.
        covered: The points at which a fault was injected.
        digests: The hash of each run with random faults, by seed.
        runs: The number of runs with faults.
        broken: The number of runs that failed.
        missed: The number of runs in which no fault reached its injection point.
        lasted_s: The total cluster time of the runs with faults.
        lines: The lines of the operator's file that never ran, if coverage.py counts them.
        warnings: What may be a bug or may be intended, and does not fail the test.
        results: The outcome of each run with faults.
        slow: For each run that recovered only when repeated with a longer wait, the seconds to its
            recovery.
        notes: Remarks on how the runs were made.
        fault_free_runs: The number of request orderings that were tried without faults.
        test: The test that was run.
        accepted: The findings that the user has accepted, which are not among ``findings``.
        exempted: The observations that are not findings, with the reasons. See ``exemptions``.
        gap: Why the search does not pass even without findings.
        matched_patterns: The patterns of ``ignore`` that matched something in one of the runs.
        comparisons: By the name of a check, such as drift repair, how many generated scenarios made
            that check.
        unmeasured: The update scenarios that could not be compared with a run that creates the
            final objects directly.
        is_exhaustive: Whether the search has no scenario or injection point left to try.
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
    comparisons: dict[str, int] = field(factory=dict, kw_only=True, repr=False)
    unmeasured: list[updates.Unmeasured] = field(factory=list, kw_only=True, repr=False)
    is_exhaustive: bool = field(default=False, kw_only=True, repr=False)

    faultless = OldAttribute()

    def count_run(self, record: Record, findings: Sequence[Diagnosis]) -> None:
        """Add a finished run with faults to the counts; an interrupted run is never counted."""
        self.runs += 1
        self.missed += not record.happened
        self.broken += any(finding.faults for finding in findings)
        self.lasted_s += record.lasted_s
        self.match_patterns(record)
        self.doubt_images(record)

    def match_patterns(self, record: Record) -> None:
        """Add the ``ignore`` patterns that match something in this run to ``matched_patterns``."""
        if self.test:
            self.matched_patterns |= matched_patterns(self.test, record, self.matched_patterns)

    def doubt_images(self, record: Record) -> None:
        """Warn once of each image in a run that may be older than its build in Docker or Podman."""
        for symptom in schedules.doubted_images(record, self.test.without if self.test else ()):
            warning = diagnose(symptom, record)
            if all(known.id != warning.id for known in self.warnings):
                self.warnings.append(warning)

    @property
    def passed(self) -> bool:
        """True if there are no findings, and the search tested enough to have found a bug."""
        return not (self.findings or self.gap)

    @property
    def exemptions(self) -> list[Exempted]:
        """Every tolerated anomaly with its reason, including fields masked because they vary."""
        return sorted(self.exempted.union(review.exempted_by_mask(self.mask, self.fault_free)))

    @property
    def not_measured(self) -> list[str]:
        """Lines that name the comparisons of runs that were skipped, or had nothing to compare."""
        return list(notes.not_measured(self.unmeasured, {} if self.findings else self.comparisons))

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
            text = (
                f"no new finding in {_runs(self.runs)} with faults ({len(self.accepted)} accepted)"
            )
        elif self.runs > self.missed:
            text = f"the operator has survived {_runs(self.runs - self.missed)} with faults"
        else:
            text = "the operator passes the fault-free runs (no fault was injected)"
        kinds = [warning.symptom.kind for warning in self.warnings if warning.invariant == "goal"]
        if kinds and not self.findings:
            caveats = (_CAVEATS.get(kind, "the operator never finished its work") for kind in kinds)
            return f"{text}, but {' and '.join(dict.fromkeys(caveats))}"
        if count := len(self.warnings):
            text += f", with {count} {'warning' if count == 1 else 'warnings'}"
        if self.passed and self._lacks_main_job:
            has_objects = self.test and self.test.steps
            deed = "at most updated your own objects" if has_objects else "was given no input"
            return f"{text}, but it never did its main job: it {deed}"
        if self.passed and self.not_measured:
            return f"{text}, but some comparisons were not measured"
        return text

    @property
    def _lacks_main_job(self) -> bool:
        """True if the operator only wrote statuses or the user's own resources.

        A test with ``expect`` checks always gives False.
        """
        if not self.test or self.test.expect:
            return False
        return not has_done_main_job(self.fault_free, len(self.test.steps))

    @property
    def ids(self) -> set[str]:
        """The identifiers of all ``findings``."""
        return {identifier for finding in self.findings for identifier in finding.ids}

    @property
    def coverage(self) -> list[str]:
        """Describe, line by line, what the search tested and what it left out."""
        remarks = self.fault_free.remarks
        slow = f"{_runs(len(self.slow))} recovered only when repeated with a longer wait"
        lines = [
            *(self._describe_scenario(self.test) if self.test else ()),
            self._describe_points(),
            f"in {_runs(self.missed)} the operator made no request that the fault could hit"
            if self.missed
            else "",
            f"{slow}, after up to {max(self.slow):.0f} s" if self.slow else "",
            describe_exemptions(self.exemptions),
            notes.learned(self.mask),
            _describe_scratch_files(self.fault_free),
            self.lines,
            *self.notes,
            *dict.fromkeys(remark.text for remark in remarks if remark.who == "note"),
            *self.not_measured,
        ]
        return list(filter(None, lines))

    @property
    def evidence(self) -> Evidence:
        """The faults that were actually injected, and the invariants that were checked."""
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
                **{name: self.comparisons.get(name) for name in (ORACLE, DRIFT)},
                "current-image": test.runtime,
                **dict.fromkeys(("final-state", "no-loss"), self.runs),
                **dict.fromkeys(("finalizers", "no-leak", "progress", "goal"), test.steps),
            }
            evidence.checked = {name for name in INVARIANTS if preconditions.get(name, True)}
            evidence.checked -= {*test.without}
        return evidence

    def _describe_scenario(self, test: OperatorTest) -> list[str]:
        """Return the report's lines on the test's steps, its fault-free runs and its wait times.

        Some lines may be empty.
        """
        timing = self.fault_free.timing
        compared = ", ".join(sorted(written(self.fault_free)))
        unmatched = unmatched_patterns(test, self.fault_free, self.matched_patterns)
        return [
            *(notes.unmatched(pattern, similar) for pattern, similar in unmatched.items()),
            f"steps: {'; '.join(step.text for step in test.steps) or 'none'}",
            f"fault-free runs: {self.fault_free_runs}; compared: {compared or 'nothing'}",
            "" if compared or test.steps else _NOTHING_HAPPENED,
            notes.waits(timing) if timing else "",
            f"not checked: {', '.join(sorted(test.without))}" if test.without else "",
        ]

    def _describe_points(self) -> str:
        """Say how many injection points were reached, in total and per fault; "" if none exist."""
        possible = Counter(point.fault for point in self.possible)
        injected = Counter(point.fault for point in self.covered.intersection(self.possible))
        kinds = ", ".join(
            f"{fault} {injected[fault]}/{possible[fault]}" for fault in FAULTS if possible[fault]
        )
        if not kinds:
            return ""
        return f"injection points: {injected.total()} of {possible.total()} ({kinds})"

    @property
    def details(self) -> list[str]:
        """The findings, accepted findings and warnings, as text that is safe to print."""
        lines = []
        for number, finding in enumerate(self.findings, 1):
            lines.append(f"{number:>2}. {finding}")
            if alike := self.same_symptom(finding):
                lines.append(f"    same symptom, other cause: finding {', '.join(map(str, alike))}")
        lines += [
            printable(f"accepted: {finding.text} ({', '.join(finding.ids)})")
            for finding in self.accepted
        ]
        return lines + [f"warning: {warning}" for warning in self.warnings]

    def __str__(self) -> str:
        return "\n".join((self.headline, *self.details, *map(printable, self.coverage)))

    def same_symptom(self, finding: Diagnosis) -> list[int]:
        """Return the 1-based numbers of the other findings with the same symptom as ``finding``."""
        return [
            number
            for number, other in enumerate(self.findings, 1)
            if other is not finding and other.cause.same_symptom(finding.cause)
        ]


class OperatorBroken(AssertionError):
    """Raised by a fixture whose search found a bug; ``verdict`` has the details."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__(str(verdict))
        self.verdict = verdict


def _describe_scratch_files(record: Record) -> str:
    """Return a note listing the operator's volume files, if none of its writes count as work."""
    if record.wrote or not record.files:
        return ""
    files = notes.abbreviate([*record.files], ", ")
    return f"files in the operator's volumes that do not count as work: {files}"


def _runs(count: int) -> str:
    return "1 run" if count == 1 else f"{count} runs"
