"""The work that one worker does for a search: a test's first run, or one fault with its reruns."""

from collections.abc import Collection, Generator, Sequence
from typing import TypeVar

from attrs import Factory, define, evolve, frozen

from kube_actors.campaign.suite import SKIPPED, Failure, TestCase, is_skipped
from kube_actors.operators.suite import judge
from kube_actors.operators.suite.confirmation import Bug, Conclusion, Varies, examine, is_tests_own
from kube_actors.operators.suite.kinds import EVENT
from kube_actors.operators.suite.record import Point, Run, SuiteRunPlan
from kube_actors.operators.suite.run import Clusters, run_test

T = TypeVar("T")

FIRST_LIMIT_S = 3600.0
"""The seconds, with skipped time, after which a test's first run counts as hung."""
_SLACK_S = 120.0


@frozen
class Task:
    """Fault-free runs of a test, until the test has ``baselines_min``, and then one fault, if any.

    Attributes:
        baselines: The test's fault-free runs so far.
        has_kubeconfig: Whether the test needs a cluster in ``$KUBECONFIG``; None if unknown.
        seeks_operator: No fault has yet been shown to hit an operator, so find out about this one.
        known: The symptoms of fault-free runs that have been examined already.
    """

    test: TestCase
    point: Point | None = None
    baselines: Sequence[Run] = ()
    baselines_min: int = 1
    has_kubeconfig: bool | None = None
    seeks_operator: bool = False
    known: Collection[judge.Symptom] = ()


@define
class Result:
    """What a task did.

    Attributes:
        baselines: The new fault-free runs that passed.
        faulted: The first run with the fault.
        conclusion: None if nothing went wrong.
        is_operators: Whether the operator sent the request with the fault; None if unknown.
        symptoms: The symptoms that were examined.
    """

    baselines: list[Run] = Factory(list)
    faulted: Run | None = None
    conclusion: Conclusion | None = None
    is_operators: bool | None = None
    symptoms: list[judge.Symptom] = Factory(list)
    runs: int = 0
    cost_s: float = 0.0
    notes: set[str] = Factory(set)


class _Worker:
    def __init__(self, task: Task, clusters: Clusters, without: Collection[str]) -> None:
        self._task, self._clusters, self._without = task, clusters, without
        self._baselines = list(task.baselines)
        self._has_kubeconfig = task.has_kubeconfig
        self.result = Result()

    def work(self) -> None:
        task, result = self._task, self.result
        while len(self._baselines) < task.baselines_min:
            run = self._baseline()
            if run.outcome.failure:
                result.conclusion = Varies(run)
                return
            self._baselines.append(run)
            result.baselines.append(run)
        if not task.point:
            self._examine(self._baselines[0], ())
            return
        result.faulted = run = self._run(SuiteRunPlan(task.point))
        if not run.hit:
            if run.outcome.failure:
                result.conclusion = Varies(run)
            return
        self._examine(run, self._baselines)
        if result.conclusion == judge.OWN_REQUEST:
            result.is_operators = None if run.hit.kind.verb == EVENT else False
        elif run.hit.kind.verb == EVENT or isinstance(result.conclusion, Bug):
            result.is_operators = True
        elif task.seeks_operator:
            is_own = self._follow(is_tests_own(run, run.hit))
            result.is_operators = None if is_own is None else not is_own

    def _baseline(self) -> Run:
        if self._has_kubeconfig is not None:
            return self._run(SuiteRunPlan())
        self._has_kubeconfig = not self._task.test.uses_envtest
        run = self._run(SuiteRunPlan())
        if not self._has_kubeconfig and run.outcome.failure and not run.calls:
            self._has_kubeconfig = True  # As with envtest's UseExistingCluster.
            run = self._run(SuiteRunPlan())
        return run

    def _examine(self, run: Run, baselines: Sequence[Run]) -> None:
        """Examine a run's symptoms, until one is a bug or the whole run is void."""
        for symptom in judge.symptoms_of(run, baselines, self._without):
            if symptom not in self._task.known:
                self.result.symptoms.append(symptom)
                conclusion = self._follow(examine(run, symptom, baselines, self._without))
                self.result.conclusion = conclusion
                if isinstance(conclusion, Bug | Varies) or conclusion == judge.OWN_REQUEST:
                    return

    def _follow(self, steps: Generator[SuiteRunPlan, Run, T]) -> T:
        try:
            plan = next(steps)
            while True:
                plan = steps.send(self._run(plan))
        except StopIteration as end:
            value: T = end.value
            return value

    def _run(self, plan: SuiteRunPlan) -> Run:
        usual_s = max((run.outcome.duration_s for run in self._baselines), default=FIRST_LIMIT_S)
        limit_s = min(3 * usual_s + _SLACK_S, usual_s + FIRST_LIMIT_S / 6)
        limit_s += plan.hold.seconds if plan.hold else 0
        test, has_kubeconfig = self._task.test, bool(self._has_kubeconfig)
        run = run_test(test, plan, self._clusters, limit_s, has_kubeconfig=has_kubeconfig)
        if not run.outcome.failure and is_skipped(test, run.outcome):
            failure = Failure(SKIPPED, run.outcome.duration_s)
            run = evolve(run, outcome=evolve(run.outcome, failure=failure))
        self.result.runs += 1
        self.result.cost_s += run.cost_s
        self.result.notes.update(run.notes)
        return run


def perform(task: Task, clusters: Clusters, without: Collection[str]) -> Result:
    """Run a task's test, first without faults, and judge it by the checks not in ``without``."""
    worker = _Worker(task, clusters, without)
    worker.work()
    return worker.result
