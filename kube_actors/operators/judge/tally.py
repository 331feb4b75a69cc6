"""``Tally``: what a search has found and covered so far, as typed values. Pure."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from attrs import Factory, define, field

from kube_actors.campaign import Exempted, Share
from kube_actors.faults import Evidence
from kube_actors.operators.judge import review, updates
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.drift import DRIFT
from kube_actors.operators.judge.failures import Failure, add_finding
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.paths import ORACLE
from kube_actors.operators.judge.patterns import matched_patterns, unmatched_patterns
from kube_actors.operators.judge.symptoms import SymptomType, Weight
from kube_actors.operators.judge.work import has_done_main_job
from kube_actors.operators.plan import InjectionPoint, OperatorTest
from kube_actors.operators.record.record import INVARIANTS, OperatorRecord


class RunResult(NamedTuple):
    """The outcome of one run with faults; ``finding`` is the index of the run's finding."""

    replay: str
    faults: tuple[InjectionPoint, ...]
    injected: bool
    finding: int | None = None
    scenario: str = ""
    happened: tuple[InjectionPoint, ...] = ()


@define
class Tally[F: Failure]:
    """The results of a search, to which each run is added.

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
        undecided: What the runs could not judge, and what therefore counts as not tested.
        observations: What looks like a bug, but is correct. The report shows each as a note.
        results: The outcome of each run with faults.
        slow: For each run that recovered only when repeated with a longer wait, the seconds to its
            recovery.
        notes: Remarks on how the runs were made.
        fault_free_runs: The number of request orderings that were tried without faults.
        test: The test that was run.
        accepted: The findings that the user has accepted, which are not among ``findings``.
        exempted: The observations that are not findings, with the reasons. See ``exemptions``.
        gap: Why the search does not pass even without findings.
        named_faults: The faults that the user has named, each of which must be injected.
        is_complete: Whether the search has made all its runs, and was not the replay of a few.
        matched_patterns: The patterns of ``ignore`` that matched something in one of the runs.
        comparisons: By the name of a check, such as drift repair, how many generated scenarios made
            that check.
        unmeasured: The update scenarios that could not be compared with a run that creates the
            final objects directly.
        is_exhaustive: Whether the search has no scenario or injection point left to try.
        scenarios: How many generated scenarios were run, and how many there are.
        scenario_points: How many injection points of the generated scenarios were tried, and how
            many the scenarios that were run have.
    """

    fault_free: JudgedRecord
    mask: Mask
    findings: list[F] = Factory(list)
    possible: list[InjectionPoint] = Factory(list)
    pruned: int = 0
    covered: set[InjectionPoint] = Factory(set)
    digests: dict[int, str] = Factory(dict)
    runs: int = 0
    broken: int = 0
    missed: int = 0
    lasted_s: float = 0.0
    lines: str = ""
    undecided: list[F] = field(factory=list, kw_only=True)
    observations: list[Failure] = field(factory=list, kw_only=True, repr=False)
    results: list[RunResult] = field(factory=list, kw_only=True)
    slow: list[float] = field(factory=list, kw_only=True)
    notes: list[str] = field(factory=list, kw_only=True)
    fault_free_runs: int = field(default=0, kw_only=True)
    test: OperatorTest | None = field(default=None, kw_only=True)
    accepted: list[F] = field(factory=list, kw_only=True)
    exempted: set[Exempted] = field(factory=set, kw_only=True, repr=False)
    gap: review.Gap | None = field(default=None, kw_only=True)
    named_faults: frozenset[str] = field(default=frozenset(), kw_only=True, repr=False)
    is_complete: bool = field(default=False, kw_only=True, repr=False)
    matched_patterns: set[str] = field(factory=set, kw_only=True, repr=False)
    comparisons: dict[str, int] = field(factory=dict, kw_only=True, repr=False)
    unmeasured: list[updates.Unmeasured] = field(factory=list, kw_only=True, repr=False)
    is_exhaustive: bool = field(default=False, kw_only=True, repr=False)
    scenarios: tuple[int, int] = field(default=(0, 0), kw_only=True, repr=False)
    scenario_points: tuple[int, int] | None = field(default=None, kw_only=True, repr=False)

    def count_run(self, record: JudgedRecord, findings: Sequence[Failure]) -> None:
        """Add a finished run with faults to the counts; an interrupted run is never counted."""
        self.runs += 1
        self.missed += not record.happened
        self.broken += any(finding.faults for finding in findings)
        self.lasted_s += record.lasted_s
        self.match_patterns(record)

    def add(self: "Tally[Failure]", failure: Failure) -> None:
        """Add what a fault-free run has shown, by its symptom's weight, and once for each cause."""
        if (weight := failure.symptom.weight) is Weight.NOTE:
            self.observe(failure)
        else:
            add_finding(self.findings if weight is Weight.FINDING else self.undecided, failure)

    def observe(self, observation: Failure) -> None:
        """Add an observation unless its ID is known. Each masked number of objects is added."""
        is_count = observation.symptom.kind is SymptomType.VARYING_COUNT
        known = [each.symptom.key for each in self.observations if each.id == observation.id]
        if not known or (is_count and observation.symptom.key not in known):
            self.observations.append(observation)

    def match_patterns(self, record: OperatorRecord) -> None:
        """Add the ``ignore`` patterns that match something in this run to ``matched_patterns``."""
        if self.test:
            self.matched_patterns |= matched_patterns(self.test, record, self.matched_patterns)

    @staticmethod
    def _kept(failure: Failure) -> Any:
        """Return a failure in the form in which this tally keeps its failures."""
        return failure

    @property
    def missing_faults(self) -> list[str]:
        """The ``named_faults`` that no run has injected."""
        injected = {point.fault for run in self.results for point in run.happened}
        return sorted(self.named_faults - injected)

    @property
    def wrong_patterns(self) -> dict[str, str]:
        """The ``unmatched_patterns``, but for those that a run which was not made may match."""
        return {
            pattern: similar
            for pattern, similar in self.unmatched_patterns.items()
            if self.is_complete or similar or pattern.startswith("!")
        }

    @property
    def exemptions(self) -> list[Exempted]:
        """Every tolerated anomaly with its reason, including fields masked because they vary."""
        return sorted(self.exempted.union(review.exempted_by_mask(self.mask, self.fault_free)))

    @property
    def lacks_main_job(self) -> bool:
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
    def searched(self) -> list[Share]:
        """The shares of the scenarios and of the injection points that the search has tried."""
        points = self.scenario_points
        if points is None:
            points = len(self.covered.intersection(self.possible)), len(self.possible)
        shares = Share(*self.scenarios, "scenarios"), Share(*points, "injection points")
        return [share for share in shares if share.total]

    @property
    def unmatched_patterns(self) -> dict[str, str]:
        """For each ``ignore`` pattern that matched nothing, a similar pattern that would, or ""."""
        if not self.test:
            return {}
        return unmatched_patterns(self.test, self.fault_free, self.matched_patterns)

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
                **dict.fromkeys(("final-state", "no-loss"), self.runs),
                **dict.fromkeys(("finalizers", "no-leak", "progress", "goal"), test.steps),
                **dict.fromkeys(("suite", "permissions", "flaky-test"), False),  # Of --suite.
            }
            evidence.checked = {name for name in INVARIANTS if preconditions.get(name, True)}
            evidence.checked -= {*test.without}
        return evidence

    def same_symptom(self, finding: Failure) -> list[int]:
        """Return the 1-based numbers of the other findings with the same symptom as ``finding``."""
        return [
            number
            for number, other in enumerate(self.findings, 1)
            if other is not finding and other.cause.same_symptom(finding.cause)
        ]
