"""The search: plans runs with faults, hands them to workers, and groups their failures by cause."""

import os
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence, Sized
from contextlib import closing
from itertools import islice
from pathlib import Path

from attrs import evolve

from kube_actors.campaign import Budget, Limit, Lost, Round, run_rounds
from kube_actors.campaign.redaction import redacting
from kube_actors.host.features import NETWORK_NAMESPACES
from kube_actors.operators.judge import (
    Cause,
    Failure,
    Gap,
    Mask,
    RunResult,
    Tally,
    review,
    schedules,
)
from kube_actors.operators.plan import (
    InjectionPoint,
    InvalidTest,
    OperatorTest,
    PlannedRun,
    PlanQueue,
    find_points,
    name_of,
    parse_point,
    random_points,
)
from kube_actors.operators.report import Verdict, notes
from kube_actors.operators.run_cache.entries import Cache
from kube_actors.operators.search.acceptance import accepted_ids, conclude, count_new
from kube_actors.operators.search.baseline import Baseline
from kube_actors.operators.search.checkpoints import SEED, Checkpoints, can_fork, worthwhile_steps
from kube_actors.operators.search.confirmation import Attempt, Outcome
from kube_actors.operators.search.paths import check_own_steps
from kube_actors.serialization import checked_as

_RUNS_PER_CORE, _OVERLAPPING_MAX = 4, 16
_FORKS_PER_CORE = 2
"""How many forked runs of a command share one core.

Each leaves its core idle before a clock jump, until the tracer has checked its threads again.
"""
_ROUND_MIN = 8
_Task = tuple[PlannedRun, Mask, list[Cause]]
Progress = Callable[[Verdict, int], None]


@checked_as(InvalidTest)
@redacting()
def search(
    test: OperatorTest,
    *,
    seeds: Iterable[int] = (),
    explore: bool | Iterable[int] = False,
    inject: str | Iterable[str | InjectionPoint] = (),
    budget: int = 1000,
    findings_max: int = 5,
    jobs: int | None = 1,
    progress: Progress = lambda verdict, planned: None,
    option: str = "--",
    expired: Callable[[], bool] = lambda: False,
    accepted: str | Path | None = None,
    cache: str | Path | None = None,
) -> Verdict:
    """Run a test without faults, and then with them.

    Args:
        test: The operator and its scenario.
        seeds: Random seeds; each gives one run with up to four random faults. An iterator that
            outlasts the budget, such as ``itertools.count()``, makes the search open-ended.
        explore: True makes one run for each injection point; a collection of numbers selects the
            points. The points likeliest to reveal a bug are tried first.
        inject: Make one run with exactly these faults, using the first of ``seeds`` if given. If
            the operator no longer reaches a fault's injection point, that fault is tried at each of
            its other injection points. A fault that is injected nowhere counts as not tested.
        budget: The maximum number of runs with faults, not counting the reruns of a failure. If
            it ends a search that is not open-ended, the rest counts as not tested.
        findings_max: Stop after this many findings.
        jobs: The number of forked processes. None means one per core; two per core for a command
            with its own network; and four per core in real time, where a run mostly waits.
        progress: Called after each run with faults, with the verdict so far and the number of
            planned runs. For a finding that needs no fault, it is called with 0 planned runs.
        option: The prefix of the options in replay commands.
        expired: Called after each run with faults; if it returns True, the search ends.
        accepted: A file with the identifiers of findings that do not fail the test.
        cache: A directory that keeps the fault-free runs and the progress for the next search.

    Raises:
        InvalidTest: The test cannot be run.
    """
    points, is_counted = _parse_points(inject), isinstance(seeds, Sized)
    seeds = list(islice(seeds, budget + 1))
    seeds, has_more_seeds = seeds[:budget], len(seeds) > budget
    is_endless = has_more_seeds and not is_counted
    known_ids = accepted_ids(accepted)
    run_cache = Cache.open(cache, test, [Path(accepted)] if accepted else [])
    baseline = Baseline(
        test, jobs or default_jobs(test), run_cache, lambda tally: progress(Verdict.of(tally), 0)
    )
    test, tally = baseline.test, baseline.tally
    if baseline.usable:
        steps = len(test.steps)
        tally.possible, tally.pruned = find_points(tally.fault_free, steps, test.faults)
        runs, timed_out, is_cut = _Runs(baseline, findings_max, progress, known_ids), False, False
        is_over_budget = False
        if points:
            runs.make([_injection_plan(points, seeds[0] if seeds else 0, option)])
            if unreached := {point.fault for point in set(points) - tally.covered}:
                is_over_budget = runs.try_everywhere(unreached, option, budget) > budget
            check_own_steps(test, tally)  # The faults come first, as they may replay a finding.
            tally.named_faults = frozenset(point.fault for point in points)
            wanted_faults = False
        else:
            plans = _plans(test, tally, seeds, explore, option)
            check_own_steps(test, tally)
            runs.make(plans, budget, expired)
            wanted_faults = bool(plans and budget)
            tally.is_exhaustive = explore is True and tally.runs == len(plans)
            timed_out = tally.runs < min(len(plans), budget) and expired()
            if wanted_faults and (explore is True or len(seeds) > 1):
                tally.named_faults = test.named_faults
                tally.is_complete = tally.runs == len(plans)
            # A search for any bug may end at any time, but not one that is to check a claim.
            is_open = is_endless or (explore is True and not (test.expect or test.always))
            is_cut = timed_out and not is_open
            asked = len(plans) + (-len(seeds) if is_endless else has_more_seeds)
            is_over_budget = tally.runs == budget < asked
        note_gap(tally, test, wanted_faults=wanted_faults, timed_out=timed_out)
        tally.gap = tally.gap or (Gap.CUT_SHORT if is_cut else None)
        tally.gap = tally.gap or (Gap.OVER_BUDGET if is_over_budget else None)
    tally.notes += run_cache.notes
    conclude(tally, known_ids, searched=baseline.usable)
    tally.lines = test.operator.lines_missed() if baseline.jobs == 1 else ""
    return Verdict.of(tally)


def note_gap(
    tally: Tally[Failure], test: OperatorTest, *, wanted_faults: bool, timed_out: bool = False
) -> None:
    """Record in the tally why a search proves nothing, as when no fault was injected."""
    injected = tally.runs - tally.missed
    tally.gap = review.find_gap(
        test,
        tally.fault_free,
        tally.mask,
        wanted_faults=wanted_faults,
        injected=injected,
        timed_out=timed_out,
    )


def confirm(baseline: Baseline, point: InjectionPoint) -> Tally[Failure]:
    """Rerun and confirm a failure at one injection point, reusing the fault-free runs."""
    if baseline.usable:
        runs = _Runs(baseline, sys.maxsize, lambda verdict, planned: None)
        runs.make([PlannedRun(0, (point,), f"--inject {point}", is_repetition=True)])
    return baseline.tally


def default_jobs(test: OperatorTest) -> int:
    """Return the default number of runs to make in parallel on this machine."""
    if "coverage" in sys.modules and sys.modules["coverage"].Coverage.current():
        return 1  # The lines that ran in a worker would not be counted.
    has_own_ports = test.deployment and not test.deployment.host_network
    if test.operator.real_time and has_own_ports and NETWORK_NAMESPACES.lack():
        return 1  # Operators on this machine's network would take each other's ports.
    affinity = getattr(os, "sched_getaffinity", None)
    cores = len(affinity(0)) if affinity else os.cpu_count() or 1
    per_core = _RUNS_PER_CORE if test.operator.real_time else 1
    if getattr(test.operator, "skips_idle", False):
        per_core = _FORKS_PER_CORE if can_fork(test) else 1
    return max(cores, min(per_core * cores, _OVERLAPPING_MAX))


def _parse_points(inject: Iterable[str | InjectionPoint]) -> tuple[InjectionPoint, ...]:
    try:
        items = [inject] if isinstance(inject, str) else inject
        points = (parse_point(point) if isinstance(point, str) else point for point in items)
        return tuple(dict.fromkeys(points))
    except ValueError as error:
        raise InvalidTest(f"inject: {error}") from None


def _injection_plan(points: tuple[InjectionPoint, ...], seed: int, option: str) -> PlannedRun:
    replay = " ".join(f"{option}inject {point}" for point in points)
    if seed:
        replay = f"{option}seed {seed} {replay}"
    # A pytest test has the faults in its own arguments, and is simply run again.
    return PlannedRun(seed, points, option.rpartition(" ")[0] or replay)


def _plans(
    test: OperatorTest,
    tally: Tally[Failure],
    seeds: Sequence[int],
    explore: bool | Iterable[int],
    option: str,
) -> list[PlannedRun]:
    """Plan a run for each injection point that ``explore`` selects, and a random run per seed.

    ``option`` is the prefix of the replay options. Raises InvalidTest if there is no such point.
    """
    possible = tally.possible
    if isinstance(explore, bool):
        chosen = set(range(1, len(possible) + 1)) if explore else set()
    else:
        chosen = set(explore)
    if max(chosen, default=0) > len(possible):
        raise InvalidTest(
            f"there is no injection point {max(chosen)}: this scenario has {len(possible)}"
        )
    if (seeds or explore) and not (possible or tally.findings):
        faults = ", ".join(sorted(test.faults)) or "none were chosen"
        raise InvalidTest(
            f"no fault can be injected into this test ({faults}): choose other faults"
        )
    numbered = enumerate(possible, 1)
    plans = [
        PlannedRun(0, (point,), f"{option}point {number}", origin="point")
        for number, point in numbered
        if number in chosen
    ]
    plans += [
        PlannedRun(seed, random_points(seed, possible), f"{option}seed {seed}", origin="seed")
        for seed in seeds
    ]
    return plans


class _Runs:
    """Makes the runs with faults, and adds their outcomes to the tally in the planned order."""

    def __init__(
        self,
        baseline: Baseline,
        findings_max: int,
        progress: Progress,
        accepted: Collection[str] = (),
    ) -> None:
        self._test = baseline.test
        self._baseline = baseline
        self._tally = baseline.tally
        self._findings_max = findings_max
        self._progress = progress
        self._accepted = accepted

    def make(
        self,
        plans: Sequence[PlannedRun],
        budget: int = 1,
        expired: Callable[[], bool] = lambda: False,
    ) -> None:
        """Run up to ``budget`` plans, and add their outcomes to the tally and the cache.

        It stops early once there are enough findings, or when ``expired`` returns True.
        """
        tally = self._tally
        cache = self._baseline.cache
        count = min(len(plans), budget)
        planned = tally.runs + count
        queue = PlanQueue(plans, tally.fault_free, cache.turn)
        self._progress(Verdict.of(tally), planned)
        limits = Budget(
            findings=lambda: count_new(tally, self._accepted),
            findings_max=self._findings_max,
            expired=lambda: tally.runs < planned and expired(),
        )
        if self._test is not tally.test and limits.findings() >= limits.findings_max:
            return
        shared = (plan.faults for plan in plans if plan.seed == SEED and count > 1)
        steps = worthwhile_steps(shared)
        checkpoints = Checkpoints(self._test, tally.fault_free, tally.mask, steps)

        def work(task: _Task) -> Outcome:
            plan, mask, known_causes = task
            record = checkpoints.run(self._test, plan.seed, plan.faults, tally.fault_free, mask)
            return Attempt(self._test, tally.fault_free, mask).confirm(plan, record, known_causes)

        def on_lost(task: _Task, lost: Lost) -> InvalidTest:
            return InvalidTest(f"the run of {task[0].replay} was lost: {lost.reason}")

        outcomes = run_rounds(work, self._rounds(queue, count), limits, on_lost=on_lost)
        with checkpoints, closing(outcomes):
            for (plan, _, _), outcome in outcomes:
                count_before = len(tally.findings)
                ids_before = tally.ids
                self._add(plan, outcome)
                queue.observe(plan, outcome.record, len(tally.findings) - count_before)
                cache.add(name_of(plan), revealed=tally.ids != ids_before)
                self._progress(Verdict.of(tally), planned)
        if limits.reached is Limit.TIME:
            tally.notes.append(notes.stopped_early(Limit.TIME))

    def try_everywhere(self, faults: Collection[str], option: str, budget: int) -> int:
        """Inject ``faults`` at all their injection points, and return how many there are.

        This is the fallback if the run did not reach the points that the user chose.
        """
        self._tally.notes.append(notes.POINT_NOT_REACHED)
        plans = _plans(self._test, self._tally, (), True, option)
        plans = [plan for plan in plans if plan.faults[0].fault in faults]
        self.make(plans, budget)
        return len(plans)

    def _rounds(self, queue: PlanQueue, count: int) -> Iterator[Round[_Task]]:
        """Take ``count`` planned runs from the queue, in batches for the workers."""
        # Virtual time promises the same result with any number of workers. So its runs are chosen
        # in rounds, each after all earlier outcomes are known.
        run_count = 0
        in_rounds = queue.adapts and not self._test.operator.real_time
        while run_count < count:
            size = min(count - run_count, max(_ROUND_MIN, run_count)) if in_rounds else count
            chosen = (queue.pop() for _ in range(size))
            tasks = map(self._task, list(chosen) if in_rounds else chosen)
            yield Round(tasks, max(1, min(self._baseline.jobs, size)))
            run_count += size

    def _task(self, plan: PlannedRun) -> _Task:
        with_faults = [finding for finding in self._tally.findings if finding.faults]
        known_causes = [cause for finding in with_faults for cause in finding.causes]
        return plan, self._tally.mask, known_causes

    def _add(self, plan: PlannedRun, outcome: Outcome) -> None:
        """Count a run in the tally, and group its violations by cause.

        A new cause counts only if it was confirmed, and the fault-free runs do not explain it.
        Unconfirmed violations stay undecided.
        """
        tally = self._tally
        record = outcome.record
        happened = tuple(plan.faults[index] for index in sorted({*record.happened}))
        if plan.origin == "seed":
            tally.digests[plan.seed] = record.digest
        attempt = Attempt(self._test, tally.fault_free, tally.mask)
        findings = list(attempt.findings(record, plan.faults))
        if any(self._index_of_cause(finding) is None for finding in findings):
            findings = [
                finding
                for confirmed in outcome.confirmed
                for finding in self._unexcused(confirmed, plan)
            ]
            tally.exempted.update(outcome.exempted)
            if outcome.recovery_s:
                tally.slow.append(outcome.recovery_s)
            for finding in outcome.unconfirmed:
                if not any(known.cause.explains(finding.cause) for known in tally.undecided):
                    tally.undecided.append(self._with_run_details(finding, plan))
        if not findings:
            tally.exempted.update(attempt.exempted(record))
        indexes = [self._add_finding(finding, plan) for finding in findings]
        tally.count_run(record, findings)
        tally.covered.update(happened)
        first = min(indexes, default=None)
        result = RunResult(plan.replay, plan.faults, bool(happened), first, happened=happened)
        tally.results.append(result)

    def _unexcused(self, finding: Failure, plan: PlannedRun) -> list[Failure]:
        """Return a run's findings, except those that also occur in runs without faults.

        If the run ends like one that creates the final spec directly, the fault-free run is taken
        to be the wrong one.
        """
        if finding.invariant == "idempotent" and self._baseline.rotates(finding):
            return []
        if finding.invariant != "final-state":
            return [finding]
        if self._baseline.excuses(finding.record):
            return []
        findings = []
        if finding.faults and (earlier := self._baseline.path_dependence(finding.record)):
            if earlier.symptom.is_finding:
                findings.append(evolve(earlier, revealed_by=finding.faults))
            else:
                self._tally.observe(earlier)
        return findings + self._remaining(finding)

    def _remaining(self, finding: Failure) -> list[Failure]:
        """Compare a finding's run with the fault-free run again, using the current mask.

        Returns the finding that remains, if any. If the run had no faults, that finding is a race.
        """
        tally, record = self._tally, finding.record
        symptom = schedules.difference_from(
            record, tally.fault_free, tally.mask, has_faults=bool(finding.faults)
        )
        if symptom and not finding.faults:
            tally.mask = tally.mask.hide([each[:2] for each in symptom.differences])
            record = evolve(record, symptoms={})
        if not symptom or symptom.invariant in self._test.without:
            return []
        details = {name: getattr(finding, name) for name in ("faults", "repeats", "recurrence")}
        return [Failure.of(symptom, record, **details)]

    def _index_of_cause(self, finding: Failure) -> int | None:
        for index, known in enumerate(self._tally.findings):
            if known.explains(finding):
                return index
        return None

    def _add_finding(self, finding: Failure, plan: PlannedRun) -> int:
        """Add a failed run to the finding with its cause, or as a new finding; return the index."""
        findings = self._tally.findings
        index = self._index_of_cause(finding)
        if index is None:
            findings.append(self._with_run_details(finding, plan))
            return len(findings) - 1
        findings[index] = findings[index].including(evolve(finding, replay=plan.replay))
        return index

    def _with_run_details(self, finding: Failure, plan: PlannedRun) -> Failure:
        tally = self._tally
        reference = finding.reference or tally.fault_free
        divergence = tally.mask.divergence(finding.record, reference, finding.differences)
        finding = evolve(finding, reference=reference, divergence=divergence)
        if not (finding.faults or finding.revealed_by):
            finding = evolve(finding, revealed_by=plan.faults)
        return evolve(finding, run=tally.runs + 1, replay=plan.replay)
