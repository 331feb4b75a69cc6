"""The policy of ``chaos run``: which runs a whole chaos test makes, and in which order."""

import math
from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from contextlib import closing
from typing import Protocol

from attrs import evolve, frozen

from kube_actors.campaign import Budget, Ending
from kube_actors.chaos.judge.findings import RunFinding
from kube_actors.chaos.judge.gaps import Gap, has_measured, unchecked_limit
from kube_actors.chaos.judge.verdict import crash_finding, is_accepted
from kube_actors.chaos.plan import (
    DISK_POINT,
    SWEEP_ONLY_FAULTS,
    UPGRADE,
    Limits,
    Plan,
    PointQueue,
    asks_for_upgrade,
    has_upgrade,
)
from kube_actors.chaos.report import (
    Outcome,
    Result,
    Stage,
    crash_key,
    describe_empty_sweep,
    describe_gap,
    point_warnings,
    unused_faults,
    worst_rows,
)
from kube_actors.chaos.search.chart_values import with_chart_values
from kube_actors.chaos.search.control import mark_unprovoked
from kube_actors.chaos.search.crash_points import has_points, run_points
from kube_actors.chaos.search.remedies import try_remedies
from kube_actors.chaos.search.seeds import Interrupted, confirm
from kube_actors.chaos.search.sweep import run_seeds, run_sweep
from kube_actors.chaos.search.upgrades import find_deadlock


@frozen(kw_only=True)
class SearchOptions:
    """How the user wants a plan to be searched. None leaves a choice to the search.

    Attributes:
        seeds: The first seed is also the seed of the sweep.
        are_seeds_endless: True if the seeds go on for as long as the time allows.
        asks_for_seeds: True if the user chose both the seeds and the duration of their runs.
        expired: Returns True once the time is up, or the user has interrupted the search.
        interrupted: Returns True once the user has interrupted the search.
    """

    seeds: Sequence[int]
    are_seeds_endless: bool = False
    asks_for_seeds: bool = False
    jobs: int = 1
    sweep: bool | None = None
    sweep_only: bool = False
    shrink: bool = True
    remedies: bool | None = None
    expired: Callable[[], bool] = lambda: False
    interrupted: Callable[[], bool] = lambda: False


class SpoiltRun(Exception):
    """Trouble with the machine spoilt the run ``result``, so the search cannot go on."""

    def __init__(self, result: Result) -> None:
        super().__init__(result.set_up_error)
        self.result = result


class Progress(Protocol):
    """Hears of each step of a search. An exception from a method ends the search."""

    def planned(self, stage: Stage, runs: int, deadline_s: float) -> None:
        """A stage has begun, or has grown to this number of runs; 0 if that is unknown.

        The stage ends early if ``time.monotonic`` reaches ``deadline_s``.
        """

    def left_out_sweep(self) -> None:
        """The seeds that the user chose take the place of the sweep."""

    def ran(self, result: Result) -> None:
        """A run has ended, and is the last of the outcome's results."""

    def confirmed(self, result: Result) -> None:
        """A failed run was repeated on a newly deployed application, or no time was left."""

    def failed_later(self, result: Result) -> None:
        """A run that had passed has failed, because of what a run without faults showed."""

    def trying_remedies(self, count: int) -> None:
        """The suggested fixes are about to be tried."""


def _has_no_random_fault(plan: Plan) -> bool:
    """Check whether the user has chosen only faults that are never generated at random."""
    return bool(plan.faults) and set(plan.faults) <= SWEEP_ONLY_FAULTS


class Search:
    """Makes the runs of a chaos test, and keeps what it has found so far in ``outcome``."""

    def __init__(
        self, plan: Plan, options: SearchOptions, outcome: Outcome, progress: Progress
    ) -> None:
        self._plan, self._options = plan, options
        self._outcome, self._progress = outcome, progress
        self._results = outcome.results
        # On skipped time, repeats take long, so they follow when every finding has been printed.
        self._first_pass = evolve(plan, repeats=0) if plan.skip_idle else plan
        self._budget = Budget(
            expired=lambda: options.expired() and bool(self._results[-1].record.hits)
        )

    def run(self) -> None:
        """Make the sweep and the seeds' runs, confirm the failures, and try the suggested fixes.

        Raises:
            ValueError: The plan is invalid, or has no single fault to try.
            SpoiltRun: A run says nothing about the application.
        """
        plan, options, outcome = self._plan, self._options, self._outcome
        if self._wants_sweep():
            self._sweep()
            self._try_points()
        elif plan.schedule is None and asks_for_upgrade(plan):
            self._sweep(groups=[UPGRADE])
        is_baseline_broken = not all(result.verdict.passed for result in self._results[:1])
        if options.sweep_only and len(self._results) == 1 and not is_baseline_broken:
            raise ValueError(describe_empty_sweep(plan, self._results[0].record))
        if self._budget.reached:
            outcome.cut_stage = Stage.POINTS if Stage.POINTS in outcome.planned else Stage.SWEEP
        elif not (options.sweep_only or is_baseline_broken or _has_no_random_fault(plan)):
            self._try_seeds()
        if plan.skip_idle:
            self._confirm()
        if not (options.expired() or options.interrupted()):
            self._make_control_runs()
        if not (is_baseline_broken or options.interrupted()):
            outcome.untested += self._untested()
        outcome.rows = worst_rows(self._results)
        if options.interrupted():
            return
        outcome.ending = Ending.OUT_OF_TIME if outcome.cut_stage else Ending.COMPLETE
        outcome.rows = with_chart_values(plan, outcome.rows)
        count = sum(row.weakness.remedy.patch is not None for row in outcome.rows)
        if count and (not plan.real_time if options.remedies is None else options.remedies):
            self._progress.trying_remedies(count)
            outcome.rows = try_remedies(plan, outcome.rows, jobs=options.jobs)

    def _wants_sweep(self) -> bool:
        plan, options = self._plan, self._options
        if options.sweep_only or options.sweep is not None:
            return options.sweep_only or bool(options.sweep)
        if plan.schedule or (plan.real_time and not plan.skip_idle):
            return False
        # A limit is a claim about each single fault, which only the sweep is sure to try.
        if options.asks_for_seeds and plan.limits == Limits():
            self._progress.left_out_sweep()
            return False
        return True

    def _sweep(self, groups: Collection[str] = ()) -> None:
        options = self._options
        self._announce(Stage.SWEEP, 0)
        runs = run_sweep(
            self._first_pass,
            options.seeds[0],
            jobs=options.jobs,
            groups=groups,
            budget=self._budget,
            planned=lambda count: self._announce(Stage.SWEEP, count),
        )
        self._collect(runs)

    def _try_points(self) -> None:
        plan, options, done = self._first_pass, self._options, len(self._results)
        if self._budget.reached or not (done and has_points(plan, self._results[0])):
            return
        if options.expired() and done > 1:
            return

        def announce(queue: PointQueue, runs: int, deadline_s: float) -> None:
            self._outcome.points = queue
            self._announce(Stage.POINTS, runs, deadline_s)

        baseline = self._results[0]
        runs = run_points(plan, baseline, jobs=options.jobs, budget=self._budget, planned=announce)
        is_cut = True  # An interrupt raises an exception.
        try:
            self._collect(runs)
            is_cut = bool(self._budget.reached)
        finally:
            if (queue := self._outcome.points) is not None:
                warnings = point_warnings(queue, self._results, is_out_of_time=is_cut)
                self._outcome.warnings += warnings

    def _try_seeds(self) -> None:
        options = self._options
        self._announce(Stage.SEEDS, 0 if options.are_seeds_endless else len(options.seeds))
        if len(self._results) > 1 and options.expired():
            self._outcome.cut_stage = Stage.SEEDS
            return
        plan, jobs, shrink = self._first_pass, options.jobs, options.shrink
        self._collect(run_seeds(plan, options.seeds, jobs=jobs, shrink=shrink, budget=self._budget))

    def _announce(self, stage: Stage, runs: int, deadline_s: float = math.inf) -> None:
        self._outcome.planned[stage] = runs
        self._progress.planned(stage, runs, deadline_s)

    def _collect(self, runs: Generator[Result]) -> None:
        try:
            with closing(runs):
                for result in runs:
                    self._add(result)
        except Interrupted as interrupt:
            self._add(interrupt.result)
            raise

    def _add(self, result: Result) -> None:
        if result.verdict.trouble:
            raise SpoiltRun(result)
        self._results.append(result)
        self._progress.ran(result)

    def _confirm(self) -> None:
        """Repeat the failures on a new application. Without ``repeats``, the time limit applies."""
        plan, expired = self._plan, self._options.expired
        wanted = (result for result in self._results if plan.repeats or not expired())
        for result in confirm(plan, wanted):
            self._progress.confirmed(result)
        # Damage at one point may show only at the next, so say that its replay is not certain.
        failed = (run for run in self._results if run.group == DISK_POINT and run.violation)
        first = next(failed, None)
        if (
            first
            and first.record.series
            and not first.repeats
            and plan.repeats is None
            and expired()
        ):
            self._progress.confirmed(first)

    def _make_control_runs(self) -> None:
        """Look for bugs that need no fault, but a longer run or ``helm install --wait``."""
        plan, results = self._plan, self._results
        upgrades = (number for number, run in enumerate(results) if has_upgrade(run.schedule))
        if (upgrade := next(upgrades, None)) is not None:
            self._add_findings(upgrade, find_deadlock(plan, self._options.seeds[0]))
        mark_unprovoked(plan, results)
        for number, run in enumerate(results):
            keys = set(map(crash_key, run.verdict.crashes))
            crashes = [each for each in run.unprovoked if crash_key(each) in keys]
            if crashes and all(each.verdict.passed for each in results):
                self._add_findings(number, [crash_finding(each) for each in crashes])

    def _add_findings(self, number: int, findings: Sequence[RunFinding]) -> None:
        """Give a finished run the findings of a control run, which its replay repeats."""
        run = self._results[number]
        accepted = [each for each in findings if is_accepted(each, self._plan, run.record)]
        new = [each for each in findings if each not in accepted]
        if findings:
            verdict = evolve(
                run.verdict,
                findings=(*run.verdict.findings, *new),
                accepted=(*run.verdict.accepted, *accepted),
            )
            self._results[number] = evolve(run, verdict=verdict)
        if new:
            self._progress.failed_later(self._results[number])

    def _untested(self) -> list[str]:
        """Say what the user asked for, and no run has tested."""
        plan, records = self._plan, [run.record for run in self._results]
        gaps = list(self._gaps()) if all(run.verdict.passed for run in self._results) else []
        lines = [describe_gap(gap) for gap in gaps]
        if Gap.NO_FAULT not in gaps:
            lines += unused_faults(plan.faults, records)
        if stage := self._cut_finite_stage():
            lines.append(f"the remaining {stage.value}: raise --time, or leave it out")
        return lines

    def _gaps(self) -> Iterator[Gap]:
        plan, results = self._plan, self._results
        records = [run.record for run in results]
        if gap := unchecked_limit(plan.limits, [(run.record, run.verdict) for run in results]):
            yield gap
        elif not has_measured(plan, records):
            yield Gap.NO_SUBJECT
        if plan.schedule and any(r.disk_activity and r.disk_activity.missed for r in records):
            yield Gap.MISSED_POINT
        queue = self._outcome.points
        if DISK_POINT in plan.faults and not (queue is not None and queue.tried):
            yield Gap.NO_POINT
        if plan.schedule is None and not any(record.hits for record in records):
            yield Gap.NO_FAULT

    def _cut_finite_stage(self) -> Stage | None:
        """Return the stage that ``--time`` ended, if the user asked for all of its runs.

        A limit is a claim about every fault of the sweep. Named seeds make the search finite.
        """
        plan, options, outcome = self._plan, self._options, self._outcome
        has_limit = plan.limits != Limits() or plan.always or plan.expect
        if outcome.cut_stage is Stage.SWEEP and (has_limit or options.sweep_only):
            return Stage.SWEEP
        if options.are_seeds_endless or options.sweep_only:
            return None
        done = sum(not run.group for run in self._results)
        is_cut = options.expired() and done < outcome.planned.get(Stage.SEEDS, 0)
        return Stage.SEEDS if is_cut or outcome.cut_stage else None
