"""The search over generated scenarios: the most novel runs first, until the time is used up."""

import re
import time
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from pathlib import Path

from attrs import evolve

from kube_actors.campaign import Budget, Limit, Round, run_rounds
from kube_actors.campaign.redaction import redacting
from kube_actors.operators.judge import (
    DRIFT,
    ORACLE,
    Failure,
    Gap,
    JudgedRecord,
    Mask,
    Tally,
    index_of_cause,
    updates,
)
from kube_actors.operators.plan import (
    InjectionPoint,
    InvalidTest,
    OperatorTest,
    StepRejected,
    find_points,
    variant,
)
from kube_actors.operators.report import Verdict, notes
from kube_actors.operators.run_cache.entries import Cache
from kube_actors.operators.scenarios.drift import drift_scenarios
from kube_actors.operators.scenarios.generation import (
    FOREGROUND,
    MID_RECONCILE,
    OWN,
    Scenario,
    generate,
    select_scenarios,
)
from kube_actors.operators.scenarios.judge import Judge
from kube_actors.operators.scenarios.novelty import Injection, InjectionQueue, ScenarioQueue
from kube_actors.operators.scenarios.probe import Probe, Prober
from kube_actors.operators.search import (
    SEED,
    Attempt,
    Baseline,
    Checkpoints,
    Progress,
    accepted_ids,
    can_fork,
    check_start,
    conclude,
    count_new,
    default_jobs,
    note_gap,
    run_once,
    search,
)
from kube_actors.serialization import checked_as

TIME_S = 300.0
_SHARES, _COMMAND_SHARES = (1, 2), (4, 10)
"""The injections that follow each scenario, while high-priority ones wait and after that.

A command's scenarios cost far more than its forks with faults, if they need runs from boot.
"""
_EARLY_RUNS = 6
"""The runs with faults that a command makes before its fault-free schedules."""


def list_scenarios(test: OperatorTest) -> list[Scenario]:
    """Return the scenarios generated from a test's example object. Raises InvalidTest.

    This runs the test once.
    """
    _require_example(test)
    first = run_once(test, 1)
    check_start(test, first)
    return _all_scenarios(test, first, Mask().learn_volatile([first]))


def _all_scenarios(test: OperatorTest, own: JudgedRecord, mask: Mask) -> list[Scenario]:
    return [*generate(test, own.end), *drift_scenarios(test, own, mask.names)]


@checked_as(InvalidTest)
@redacting()
def search_scenarios(
    test: OperatorTest,
    *,
    scenarios: str | Iterable[str] = (),
    inject: str | Iterable[str | InjectionPoint] = (),
    with_faults: bool = True,
    time_s: float = TIME_S,
    budget: int = 1000,
    findings_max: int = 5,
    jobs: int | None = 1,
    progress: Progress = lambda verdict, planned: None,
    clock: Callable[[], float] = time.monotonic,
    accepted: str | Path | None = None,
    cache: str | Path | None = None,
) -> Verdict:
    """Generate scenarios from the test's example, and run them without faults and with them.

    Args:
        test: The operator, its ``example`` and any further steps.
        scenarios: Run only the scenarios with these names, in which ``*`` is a wildcard.
        inject: Make one run with exactly these faults, in the one scenario that is named.
        with_faults: Whether to inject faults at all.
        time_s: The time after which no further run is started.
        budget: The maximum number of runs with faults.
        findings_max: Stop after this many findings.
        jobs: The number of forked processes, as for ``search``.
        progress: Called with the verdict so far and an estimate of the runs with faults.
        clock: Returns the time in seconds.
        accepted: A file with the identifiers of findings that do not fail the test.
        cache: A directory that keeps the fault-free runs and the progress for the next search.

    Raises:
        InvalidTest: The test cannot be run.
    """
    _require_example(test)
    known_ids = accepted_ids(accepted)
    deadline_s = clock() + time_s
    patterns = [scenarios] if isinstance(scenarios, str) else list(scenarios)
    points = [inject] if isinstance(inject, str) else list(inject)
    run_cache = Cache.open(cache, test, [Path(accepted)] if accepted else [])

    def on_findings(tally: Tally[Failure]) -> None:
        _name_own_scenario(tally)
        progress(Verdict.of(tally), 0)

    defers = with_faults and not (patterns or points) and _is_forked_command(test)
    baseline = Baseline(test, jobs or default_jobs(test), run_cache, on_findings, defers=defers)
    test, tally = baseline.test, baseline.tally
    _name_own_scenario(tally)
    if baseline.usable:
        generated = _all_scenarios(test, tally.fault_free, tally.mask)
        selected = select_scenarios(generated, patterns or [OWN if points else "*"])
        tally.scenarios = 0, len(generated)
        limits = Budget(
            findings=lambda: count_new(tally, known_ids),
            findings_max=findings_max,
            runs=lambda: tally.runs,
            runs_max=budget,
            expired=lambda: clock() >= deadline_s,
            keeps_started=True,
        )
        campaign = _Campaign(baseline, selected, with_faults, limits, clock, deadline_s, progress)
        campaign.start(points)
        tally.is_exhaustive &= not patterns
        tally.is_complete = tally.is_exhaustive
    tally.notes += run_cache.notes
    conclude(tally, known_ids, searched=baseline.usable)
    return Verdict.of(tally)


def _is_forked_command(test: OperatorTest) -> bool:
    return test.operator.real_time and can_fork(test)


def _name_own_scenario(tally: Tally[Failure]) -> None:
    for failures in (tally.findings, tally.undecided):
        failures[:] = [evolve(finding, scenario=OWN) for finding in failures]


def _require_example(test: OperatorTest) -> None:
    if test.example is None:
        raise InvalidTest("scenarios are generated from an example: give --example")


class _Campaign:
    """Runs the generated scenarios and their injection points until a limit is reached.

    Each injection point gets a single run; only a failed run is repeated to confirm it.
    """

    def __init__(
        self,
        baseline: Baseline,
        scenarios: Sequence[Scenario],
        with_faults: bool,
        limits: Budget,
        clock: Callable[[], float],
        deadline_s: float,
        progress: Progress,
    ) -> None:
        self._test = test = baseline.test
        self._baseline = baseline
        self._tally = baseline.tally
        self._limits = limits
        self._progress = progress
        self._shares = _COMMAND_SHARES if _is_forked_command(test) else _SHARES
        self._clock = clock
        self._began_s = clock()
        self._allowed_s = deadline_s - self._began_s
        fault_free, mask = self._tally.fault_free, self._tally.mask
        self.checkpoints = Checkpoints(test, fault_free, mask, steps=[0])
        self._prober = Prober(test, fault_free, mask, self.checkpoints)
        self._judge = Judge(baseline)
        self._cache = baseline.cache
        self._scenarios = scenarios
        self._with_faults = with_faults
        self._queue = ScenarioQueue(scenarios, self._cache.turn)
        self._injections = InjectionQueue(self._cache.turn)
        self._passed: Counter[str] = Counter()
        self._rejected: dict[str, str] = {}
        self._probed = 0
        self._notes = list(self._tally.notes)

    def start(self, points: Sequence[str | InjectionPoint]) -> None:
        """Replay the injection ``points``; if there are none, search all scenarios for bugs."""
        if points and (count := len(self._scenarios)) > 1:
            raise InvalidTest(f"inject works on exactly one scenario, but {count} are selected")
        if points:
            self.replay(self._scenarios[0], points)
        else:
            with self.checkpoints:
                self.run()
            wanted_faults = self._with_faults and self._limits.runs_max > 0
            timed_out = self._limits.reached is Limit.TIME
            note_gap(self._tally, self._test, wanted_faults=wanted_faults, timed_out=timed_out)
            tally = self._tally
            tally.named_faults = self._test.named_faults if wanted_faults else frozenset()
            is_finished = self._probed == len(self._scenarios)
            if not (tally.gap or self._passed):
                tally.gap = Gap.NO_SCENARIO
            elif is_finished and tally.unmeasured and not tally.comparisons.get(ORACLE, 1):
                tally.gap = tally.gap or Gap.NO_UPDATE_COMPARED

    def replay(self, scenario: Scenario, points: Sequence[str | InjectionPoint]) -> None:
        """Run one scenario with the given faults."""
        if scenario.fallback:
            scenario = self._prober.probe(scenario).scenario
        result = search(
            variant(self._test, scenario.steps), inject=points, jobs=self._baseline.jobs
        )
        tally = self._tally
        replayed: list[Failure] = [evolve(each, scenario=scenario.name) for each in result.findings]
        tally.findings = replayed + [
            finding for finding in tally.findings if index_of_cause(replayed, finding) is None
        ]
        tally.runs = result.runs
        tally.broken = result.broken
        tally.missed = result.missed
        tally.results = result.results
        tally.exempted.update(result.exemptions)
        for observation in result.observations:
            tally.observe(evolve(observation, scenario=scenario.name))
        tally.undecided += [
            evolve(each, scenario=scenario.name) for each in result.undecided if each.faults
        ]
        tally.gap, tally.named_faults = result.gap, result.named_faults
        tally.scenarios = 1, tally.scenarios[1]
        tally.scenario_points = len(result.covered), len(result.possible)
        tally.notes = [*result.notes, f"scenario: {scenario.name}"]
        self._progress(Verdict.of(tally), tally.runs)

    def run(self) -> None:
        """Work through the scenarios and their injection points, until a limit is reached."""
        tally = self._tally
        planned = {
            ORACLE: any(each.direct and each.direct != each.steps for each in self._scenarios),
            DRIFT: any(each.drift for each in self._scenarios),
        }
        checked = (name for name in planned if planned[name] and name not in self._test.without)
        tally.comparisons = dict.fromkeys(checked, 0)
        if not self._baseline.is_finished:
            self._start_early()
        with closing(self._results(iter(self._next_batch, []))) as results:
            for task, result in results:
                self._add(task, result)
        self._update_coverage()
        is_partial = self._probed < len(self._scenarios) or tally.runs < self._injections.total
        tally.is_exhaustive = self._with_faults and not is_partial
        if self._limits.reached and is_partial:
            tally.notes.append(notes.stopped_early(self._limits.reached))

    def _start_early(self) -> None:
        """Start the most promising runs with faults before all fault-free runs are complete.

        The faults are injected into the user's own scenario.

        A run that fails is judged after the fault-free runs, since it may show a race that needs no
        fault.
        """
        baseline, tally, own = self._baseline, self._tally, self._queue.pop()
        self._add_reference(own, tally.fault_free, tally.mask)
        conditions = self._judge.references[OWN].mask, self._baseline.jobs
        count = min(_EARLY_RUNS, self._limits.runs_max, len(self._injections))
        batch = [self._injections.pop() for _ in range(count)]
        failed = []
        with closing(self._results([batch])) as results:
            for task, result in results:
                if isinstance(result, JudgedRecord) and result.symptoms:
                    failed.append((task, result))
                else:
                    self._add(task, result)
        tally.notes = self._notes
        baseline.finish()
        _name_own_scenario(tally)
        self._prober.mask = tally.mask
        self._add(own, self._run_task(own))
        is_valid = conditions == (self._judge.references[OWN].mask, self._baseline.jobs)
        for task, record in failed:
            if self._limits.check() and self._limits.findings():
                break
            self._add(task, record if is_valid else self._run_task(task))

    def _results(
        self, batches: Iterable[Sequence[Scenario | Injection]]
    ) -> Generator[tuple[Scenario | Injection, Probe | JudgedRecord]]:
        """Run batches of scenarios and injections, and yield each result, until a limit is reached.

        Tasks that have already started when the limit is reached still yield their results.
        """
        return run_rounds(
            self._run_task,
            (Round(batch, max(1, min(self._baseline.jobs, len(batch)))) for batch in batches),
            self._limits,
            on_lost=lambda task, lost: InvalidTest(f"a run was lost: {lost.reason}"),
        )

    def _add(self, task: Scenario | Injection, result: Probe | JudgedRecord) -> None:
        """Add a run's result to the tally and the cache, and reprioritize the pending runs."""
        findings = self._tally.findings
        count_before = len(findings)
        ids_before = self._tally.ids
        if isinstance(result, Probe):
            self._queue.observe(result.scenario, result.record)
            self._add_probe(result)
            self._cache.add(task.name, revealed=self._tally.ids != ids_before)
        elif isinstance(task, Injection):
            self._judge.add_run(task, result)
            self._injections.yields.observe(result, task.point, len(findings) - count_before)
            revealed = self._tally.ids != ids_before
            self._cache.add(task.name, revealed=revealed)
            if revealed:  # The next search reaches this run through its scenario.
                self._cache.add(task.scenario, revealed=True)
        self._update_coverage()

    def _next_batch(self) -> list[Scenario | Injection]:
        """Choose the next runs: new scenarios without faults, each followed by a few fault runs.

        While high-priority scenarios wait, few fault runs are added, as those scenarios may bring
        better injection points. Injections that resemble an earlier injection wait until no
        scenario is left.
        """
        queue = self._queue
        batch: list[Scenario | Injection] = []
        if queue and not self._probed:
            # The user's scenario has run already, and its points can fill the next batch.
            first = queue.pop()
            batch.append(first)
            if first.name == OWN:
                return batch
        # Real-time runs are slow, so it pays to choose again after fewer of them.
        for _ in range(self._baseline.jobs * (1 if self._test.operator.real_time else 3)):
            if self._test.operator.real_time and len(batch) >= 5 * self._baseline.jobs:
                break
            if queue:
                batch.append(queue.pop())
            for _ in range(self._shares[0 if queue.has_early else 1]):
                if not self._injections.new:
                    break
                batch.append(self._injections.pop())
        while not queue and self._injections and len(batch) < 6 * self._baseline.jobs:
            batch.append(self._injections.pop())
        return batch

    def _run_task(self, task: Scenario | Injection) -> Probe | JudgedRecord:
        """Run a scenario without faults, or with one injected fault.

        If the API rejects a step under the fault, the record is empty and the run counts as one in
        which no fault was injected.
        """
        if isinstance(task, Scenario):
            return self._prober.probe(task, self._tally.findings)
        reference = self._judge.references[task.scenario]
        try:
            return self.checkpoints.run(
                reference.test, SEED, [task.point], reference.fault_free, reference.mask
            )
        except StepRejected:
            # A webhook may refuse a change for as long as a fault keeps the last one unfinished.
            return JudgedRecord(0)

    def _add_probe(self, probe: Probe) -> None:
        """Add a scenario's fault-free result to the tally, and queue its injection points.

        Points are queued only for a run that passed, which becomes the reference for their runs.
        """
        scenario = probe.scenario
        record = probe.record
        self._probed += 1
        self._judge.add_probe(probe)
        if probe.rejection:
            self._rejected[scenario.name] = probe.rejection
        elif record or not probe.obstacle:
            self._passed[re.split("[:#]", scenario.name)[0]] += 1
        if self._with_faults and record and not updates.scenario_failures(record):
            self._add_reference(scenario, record, probe.mask or self._tally.mask)

    def _add_reference(self, scenario: Scenario, record: JudgedRecord, mask: Mask) -> None:
        """Keep a scenario's fault-free run as the reference for its runs with faults.

        On the first call for a scenario, its injection points are queued too.
        """
        test = variant(self._test, scenario.steps)
        mask = mask.learn_volatile([record]).learn_leaks([record])
        is_new = scenario.name not in self._judge.references
        self._judge.references[scenario.name] = Attempt(test, record, mask)
        if is_new:
            points, _ = find_points(record, len(test.steps), test.faults)
            # In real time, the second creation may be that of another object in the next run.
            aliases = mask.names.aliases(record.objects) if test.operator.real_time else {}
            stable_names = {key.name for key, alias in aliases.items() if key == alias}
            scenario_points = (point for point in points if _belongs_to_scenario(point, scenario))
            self._injections.add(scenario, record, scenario_points, stable_names)

    def _update_coverage(self) -> None:
        """Bring the tally's coverage up to date, as the search may be interrupted at any time."""
        tally = self._tally
        total = len(self._scenarios)
        limits = self._limits
        injections = self._injections
        tally.notes = [*self._notes, *notes.scenarios(total, self._passed, self._rejected)]
        tally.scenarios = self._passed.total(), tally.scenarios[1]
        tally.scenario_points = tally.runs, injections.total
        if injections.total:
            faults = (point.fault for result in tally.results for point in result.faults)
            tally.notes.append(
                notes.scenario_points(tally.runs, injections.total, faults, injections.new)
            )
        elapsed_s = max(self._clock() - self._began_s, 1e-3)
        runs_by_deadline = max(tally.runs, 1) * self._allowed_s / elapsed_s
        expected_points = injections.total * total / max(self._passed.total(), 1)
        planned = int(min(runs_by_deadline, expected_points, limits.runs_max))
        self._progress(Verdict.of(tally), max(planned, tally.runs))


def _belongs_to_scenario(point: InjectionPoint, scenario: Scenario) -> bool:
    """Check whether an injection point should be tried in this scenario.

    A generated scenario shares its first steps with the user's scenario, which covers those steps'
    points.
    """
    last = len(scenario.steps)
    overtaken = point.fault == "api-delay" and (point.step, point.span) == (last - 1, 1)
    if scenario.name == MID_RECONCILE:
        return overtaken
    if scenario.name in ("delete", FOREGROUND) and overtaken:
        return False
    if scenario.name.startswith(OWN):
        return True
    end_step = point.step if point.fault == "time-travel" else point.step + point.span
    return end_step >= last
