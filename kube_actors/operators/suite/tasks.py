"""The work that one worker does for a search: fault-free runs, one fault, or a scan for flakes."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from attrs import Factory, define, evolve, frozen

from kube_actors.campaign.suite import SKIPPED, Failure, TestCase, as_batch, is_skipped, results_of
from kube_actors.operators.suite import batches, flakes, judge, permissions
from kube_actors.operators.suite.confirmation import (
    Bug,
    Conclusion,
    Steps,
    Varies,
    examine,
    is_tests_own,
)
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.points import lifecycle_plan
from kube_actors.operators.suite.record import (
    DELAYS_S,
    LIFECYCLE_FAULTS,
    Call,
    Lag,
    Point,
    Run,
    SuiteRunPlan,
)
from kube_actors.operators.suite.run import Clusters, run_test

FIRST_LIMIT_S: Final = 3600.0
"""The seconds, with skipped time, after which a test's first run counts as hung."""
_SLACK_S: Final = 120.0


@frozen
class Learn:
    """Run tests without faults, in one process. The symptoms of a single test are examined too.

    Attributes:
        senders: For each kind of request that is known, whether the operator sends it.
        known: The symptoms of fault-free runs that have been examined already.
        attempts: How often a single test may run, until it passes.
        is_doubted: The test failed in a batch or with delayed events, so it must pass twice.
    """

    tests: Sequence[TestCase]
    senders: Mapping[Kind, bool | None] = Factory(dict)
    known: Collection[judge.Symptom | permissions.Denial] = ()
    role: permissions.Role | None = None
    attempts: int = 1
    is_doubted: bool = False


@frozen
class Trial:
    """Run a test with one fault. Only if that goes wrong does it run alone without the fault.

    Attributes:
        sample: The test's part of a fault-free run of many tests.
        baselines: The fault-free runs of the test alone.
        has_kubeconfig: Whether the test needs a cluster in ``$KUBECONFIG``; None if unknown.
        seeks_operator: No fault has yet been shown to hit an operator, so find out about this one.
    """

    test: TestCase
    point: Point
    sample: Run | None = None
    baselines: Sequence[Run] = ()
    has_kubeconfig: bool | None = None
    seeks_operator: bool = False

    @property
    def tests(self) -> Sequence[TestCase]:
        """The one test as a list, as ``Learn`` and ``Scan`` have several."""
        return [self.test]


@frozen
class Scan:
    """Run tests in one process with a lag, and explain the failures at new assertions.

    ``known`` has the assertions that need no further explanation.
    """

    tests: Sequence[TestCase]
    lag: Lag
    has_kubeconfig: bool
    known: Collection[str] = ()


Task = Learn | Trial | Scan


@define
class Result:
    """What a task did.

    Attributes:
        passed: For ``Learn``, the record of each test that has passed.
        senders: As in ``Learn``, for the new kinds.
        failed_with_lag: The tests that failed in the run with delayed watch events.
        baselines: The new fault-free runs of the task's single test that passed.
        failed: The first run that has failed, for whatever reason.
        faulted: The first run with the fault.
        conclusions: For each thing that went wrong, the name of its test and what it is.
        is_operators: Whether the operator sent the request with the fault; None if unknown.
        symptoms: The symptoms that were examined.
        delayed: For ``Scan``, the tests that have run with the lag.
    """

    passed: dict[str, Run] = Factory(dict)
    senders: dict[Kind, bool | None] = Factory(dict)
    failed_with_lag: list[str] = Factory(list)
    baselines: list[Run] = Factory(list)
    failed: list[Run] = Factory(list)
    faulted: Run | None = None
    conclusions: list[tuple[str, Conclusion]] = Factory(list)
    is_operators: bool | None = None
    symptoms: list[judge.Symptom | permissions.Denial] = Factory(list)
    delayed: list[str] = Factory(list)
    runs: int = 0
    faulted_runs: int = 0
    cost_s: float = 0.0
    notes: set[str] = Factory(set)


class _Worker:
    def __init__(self, clusters: Clusters, without: Collection[str]) -> None:
        self._clusters, self._without = clusters, without
        self._has_kubeconfig: bool | None = None
        self._usual_s: float | None = None
        self.result = Result()

    def learn(self, task: Learn) -> None:
        result, tests = self.result, {test.name: test for test in task.tests}
        if len(tests) > 1:
            result.passed = self._passing(task.tests, self._first_run(as_batch(task.tests)))
        elif run := self._baseline(task.tests[0], task.attempts):
            if task.is_doubted and not self._baseline(task.tests[0]):
                return
            result.passed = {task.tests[0].name: run}
        can_react = {name: run for name, run in result.passed.items() if _has_hidden_operator(run)}
        if chosen := [tests[name] for name in batches.covering(can_react, task.senders)]:
            lagged = self._run(as_batch(chosen), SuiteRunPlan(lag=batches.SENDERS_LAG))
            parts = batches.split(lagged, results_of(chosen, lagged.outcome))
            result.senders = batches.operators_kinds(parts.values() or [lagged])
            result.failed_with_lag = [name for name, run in parts.items() if run.outcome.failure]
        for run in result.baselines[:1]:
            self._examine(task.tests[0], run, (), task.known)
        self._check_permissions(task, tests)

    def _check_permissions(self, task: Learn, tests: Mapping[str, TestCase]) -> None:
        result, senders = self.result, {**self.result.senders, **task.senders}
        for name, run in result.passed.items():
            for denial, call in permissions.denied(run, task.role, senders).items():
                examined = {*task.known, *result.symptoms}
                symptom = judge.missing_permission(denial.permission)
                if examined.isdisjoint((denial, symptom)):
                    result.symptoms.append(denial)
                    steps = permissions.confirm(run, denial, call, senders)
                    if bug := self._follow(tests[name], steps):
                        result.conclusions.append((name, bug))
                        result.symptoms.append(symptom)

    def _passing(self, tests: Sequence[TestCase], batch: Run) -> dict[str, Run]:
        results = results_of(tests, batch.outcome)
        runs = batches.split(batch, results).items()
        return {n: run for n, run in runs if not (results[n].failure or results[n].is_skipped)}

    def trial(self, task: Trial) -> None:
        test, result, baselines = task.test, self.result, list(task.baselines)
        self._has_kubeconfig = task.has_kubeconfig
        if not (usual := baselines[0] if baselines else task.sample):
            if not (usual := self._baseline(test)):
                return
            baselines.append(usual)
        self._usual_s = usual.outcome.duration_s
        if not (plan := _plan(task.point, usual)):
            return
        result.faulted = run = self._run(test, plan)
        if not run.hit:
            if run.outcome.failure and not plan.hold:
                result.conclusions.append((test.name, Varies(run)))
            return
        if judge.quotes_fault(run):
            result.conclusions.append((test.name, judge.OWN_REQUEST))
        elif judge.symptoms_of(run, baselines or [usual], self._without):
            if not baselines and not (baselines := list(filter(None, [self._baseline(test)]))):
                return
            if task.point.fault not in DELAYS_S:
                self._examine(test, run, baselines)
            elif bug := self._follow(test, flakes.confirm(run, baselines[0])):
                result.conclusions.append((test.name, bug))
        result.is_operators = self._has_hit_operator(task, run, run.hit)

    def _has_hit_operator(self, task: Trial, run: Run, hit: Call) -> bool | None:
        conclusions = [conclusion for _, conclusion in self.result.conclusions]
        if judge.OWN_REQUEST in conclusions:
            return None if hit.kind.verb == EVENT else False
        is_bug = any(isinstance(conclusion, Bug) for conclusion in conclusions)
        if hit.kind.verb == EVENT or is_bug or task.point.fault in DELAYS_S:
            return True
        if task.point.fault in LIFECYCLE_FAULTS:  # The test was blocked, so these are not its own.
            is_answered = any(hit.at_s < call.at_s < run.release_s for call in run.calls)
            return is_answered or None
        if task.seeks_operator:
            is_own = self._follow(task.test, is_tests_own(run, hit))
            return None if is_own is None else not is_own
        return None

    def scan(self, task: Scan) -> None:
        self._has_kubeconfig, known = task.has_kubeconfig, set(task.known)
        batch = self._run(as_batch(task.tests), SuiteRunPlan(lag=task.lag))
        results = results_of(task.tests, batch.outcome)
        # Without results, the command is one test, or the lag has failed the suite's set-up.
        failures = {name: each.failure for name, each in results.items()} or {
            task.tests[0].name: batch.outcome.failure
        }
        self.result.delayed = list(failures)
        for test in task.tests:
            if (failure := failures.get(test.name)) and failure.location not in known:
                known.add(failure.location)
                self._explain(test, task.lag)

    def _explain(self, test: TestCase, lag: Lag) -> None:
        """Explain a test's failure under a lag. Such a test may well fail without one, too."""
        self._usual_s = None
        runs = (self._run(test, SuiteRunPlan()) for _ in range(flakes.ATTEMPTS))
        if baseline := next((run for run in runs if not run.outcome.failure), None):
            self._usual_s = baseline.outcome.duration_s
            if bug := self._follow(test, flakes.explain(lag, baseline)):
                self.result.conclusions.append((test.name, bug))

    def _baseline(self, test: TestCase, attempts: int = 1) -> Run | None:
        """Run a test alone without faults; None if it fails at each attempt."""
        run = self._first_run(test)
        while run.outcome.failure and (attempts := attempts - 1):
            run = self._first_run(test)
        if run.outcome.failure:
            self.result.conclusions.append((test.name, Varies(run)))
            return None
        self._usual_s = run.outcome.duration_s
        self.result.baselines.append(run)
        return run

    def _first_run(self, test: TestCase) -> Run:
        if self._has_kubeconfig is not None:
            return self._run(test, SuiteRunPlan())
        self._has_kubeconfig = not test.uses_envtest
        run = self._run(test, SuiteRunPlan())
        if not self._has_kubeconfig and run.outcome.failure and not run.calls:
            self._has_kubeconfig = True  # As with envtest's UseExistingCluster.
            run = self._run(test, SuiteRunPlan())
        return run

    def _examine(
        self,
        test: TestCase,
        run: Run,
        baselines: Sequence[Run],
        known: Collection[object] = (),
    ) -> None:
        """Examine a run's symptoms, until one is a bug or the whole run is void."""
        for symptom in judge.symptoms_of(run, baselines, self._without):
            if symptom not in known:
                self.result.symptoms.append(symptom)
                conclusion = self._follow(test, examine(run, symptom, baselines, self._without))
                self.result.conclusions.append((test.name, conclusion))
                if isinstance(conclusion, Bug | Varies) or conclusion == judge.OWN_REQUEST:
                    return

    def _follow[T](self, test: TestCase, steps: Steps[T]) -> T:
        try:
            plan = next(steps)
            while True:
                plan = steps.send(self._run(test, plan))
        except StopIteration as end:
            value: T = end.value
            return value

    def _run(self, test: TestCase, plan: SuiteRunPlan) -> Run:
        usual_s = FIRST_LIMIT_S if self._usual_s is None else self._usual_s
        limit_s = min(3 * usual_s + _SLACK_S, usual_s + FIRST_LIMIT_S / 6)
        limit_s += plan.hold.seconds if plan.hold else 0
        has_kubeconfig = bool(self._has_kubeconfig)
        run = run_test(test, plan, self._clusters, limit_s, has_kubeconfig=has_kubeconfig)
        if not run.outcome.failure and is_skipped(test, run.outcome):
            failure = Failure(SKIPPED, run.outcome.duration_s)
            run = evolve(run, outcome=evolve(run.outcome, failure=failure))
        result = self.result
        result.runs += 1
        result.faulted_runs += bool(run.hit or (plan.lag and plan.lag != batches.SENDERS_LAG))
        result.cost_s += run.cost_s
        result.notes.update(run.notes)
        if run.outcome.failure and not result.failed:
            result.failed.append(run)
        return run


def _has_hidden_operator(run: Run) -> bool:
    """Check whether something in the test's own process watches objects."""
    return any(c.kind.verb == "watch" and c.client not in run.separate_clients for c in run.calls)


def _plan(point: Point, usual: Run) -> SuiteRunPlan | None:
    """Return the run with a fault; None if a fault-free run shows that it cannot happen."""
    if point.fault not in LIFECYCLE_FAULTS:
        return SuiteRunPlan(point)
    call = next((call for call in usual.calls if (call.kind, call.nth) == point[1:]), None)
    return lifecycle_plan(point, call, usual) if call else None


def perform(task: Task, clusters: Clusters, without: Collection[str]) -> Result:
    """Do a task, and judge its runs by the checks that are not in ``without``."""
    worker = _Worker(clusters, without)
    match task:
        case Learn():
            worker.learn(task)
        case Trial():
            worker.trial(task)
        case Scan():
            worker.scan(task)
    return worker.result
