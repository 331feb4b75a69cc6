"""The search of ``kube-actors test --suite``: hands tasks to workers, and collects the results."""

import os
import re
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import Final

from attrs import Factory, frozen

from kube_actors.campaign import Ending, Exemption, Lost, Share, WorkerPool, suggestion
from kube_actors.campaign.suite import SKIPPED, Outcome, SuiteError, TestCase, build, list_tests
from kube_actors.cluster import cluster_directory
from kube_actors.host import HelperDied
from kube_actors.operators.suite import judge
from kube_actors.operators.suite.confirmation import Bug, Unrestartable, Varies
from kube_actors.operators.suite.points import find_candidates
from kube_actors.operators.suite.progress import Progress
from kube_actors.operators.suite.record import ERROR, FAULTS, Point, Run, SuiteRunPlan
from kube_actors.operators.suite.run import Clusters, run_test
from kube_actors.operators.suite.schedule import Lead, Profile, Schedule
from kube_actors.operators.suite.tally import Found, LeftOut, Tally
from kube_actors.operators.suite.tasks import FIRST_LIMIT_S, Result, Task, perform

_FIRST_RUNS_SHARE: Final = 1 / 3
"""For this share of the time, no fault comes before every test has run without faults."""
_OVERTIME_S: Final = 120.0
_PORT_IN_USE: Final = re.compile(r"address already in use", re.IGNORECASE)


@frozen(kw_only=True)
class Settings:
    """The options of a search.

    Attributes:
        command: The user's test command, as a line for the shell.
        names: Patterns of the names of the tests to run; all tests by default.
        point: Try only this point, in each of the tests.
        without: The oracles that are switched off.
        time_s: No task starts later than this after the tests were listed.
        jobs: By default one for each core, or one for a command that is not split into tests.
        cache: The directory in which the progress is saved.
    """

    command: str
    clusters: Clusters
    variables: Mapping[str, str] = Factory(dict)
    names: Sequence[str] = ()
    point: Point | None = None
    faults: Collection[str] = FAULTS
    without: Collection[str] = ()
    time_s: float = 300.0
    runs_max: int = 1000
    findings_max: int = 5
    jobs: int | None = None
    cache: Path | None = None


@contextmanager
def prepared(settings: Settings) -> Iterator[list[TestCase]]:
    """Build the suite, and yield the chosen tests, which can run until the block ends.

    Raises SuiteError.
    """

    def execute(program: TestCase) -> Outcome:
        has_kubeconfig = program.framework == "pytest" or not program.uses_envtest
        run = partial(run_test, program, SuiteRunPlan(), settings.clusters, FIRST_LIMIT_S)
        if (outcome := run(has_kubeconfig=False).outcome).failure and has_kubeconfig:
            return run(has_kubeconfig=True).outcome
        return outcome

    with cluster_directory(None) as directory:
        tests = list_tests(build(settings.command, directory, settings.variables), execute)
        if not tests:
            raise SuiteError(f"`{settings.command}` selects no test")
        chosen = (test for pattern in settings.names or ["*"] for test in _named(tests, pattern))
        yield list({test.name: test for test in chosen}.values())


def _with_containers(tests: Sequence[TestCase]) -> dict[str, TestCase]:
    return {each.name: each for test in tests for each in (test, *test.containers)}


def _named(tests: Sequence[TestCase], pattern: str) -> list[TestCase]:
    """Return the test or the container with this name, or the tests that match this pattern."""
    if exact := _with_containers(tests).get(pattern):
        return [exact]
    wildcards = pattern.replace("[", "[[]")
    if matches := [test for test in tests if fnmatchcase(test.name, wildcards)]:
        return matches
    hint = suggestion(pattern, [test.name for test in tests]) or "; --list-scenarios lists them"
    raise SuiteError(f"--scenario: no test is named {pattern!r}{hint}")


class Search:
    """Injects faults under a suite's tests. ``tally`` always holds the results so far."""

    def __init__(self, settings: Settings, tests: Sequence[TestCase], tally: Tally) -> None:
        self._settings, self.tally = settings, tally
        self._chosen, self._tests = tests, _with_containers(tests)
        self._tried_containers: set[str] = set()
        self._dependent_groups: set[str] = set()
        """The groups in which some test has needed the tests before it."""
        self._schedule = Schedule(settings.faults)
        self._baselines: dict[str, list[Run]] = {name: [] for name in self._tests}
        self._examined: set[judge.Symptom] = set()
        key = settings.command, settings.variables, settings.names, sorted(settings.faults)
        version = str(settings.clusters.release)
        self._progress = Progress(None if settings.point else settings.cache, (*key, version))
        self._suspects = [each for each in self._progress.suspects if each[0] in self._tests]
        if settings.point:
            self._suspects = [(name, settings.point) for name in tally.tests]
        self._resume()
        self._remembered = set(self._schedule.profiles)
        is_new = [test for test in tests if not self._has_profile(test)]
        self._unprofiled = [] if settings.point else _interleaved(is_new)
        is_split = any(test.framework != "command" for test in tests)
        self._jobs = settings.jobs or (len(os.sched_getaffinity(0)) if is_split else 1)
        self._has_port_conflict = False
        self._running: list[Task] = []
        self._began_s, self._profiling_s, self._total_s = time.monotonic(), 0.0, 0.0

    def _resume(self) -> None:
        for name, profile in self._progress.profiles.items():
            if name in self._tests:
                self._schedule.add(name, self._tests[name].group, profile)
        if not self._schedule.best():  # The last search was complete, so start again.
            self._schedule = Schedule(self._settings.faults)
        tried = [point for each in self._schedule.profiles.values() for point in each.tried]
        self.tally.earlier = len(tried)
        self.tally.missing_faults -= {point.fault for point in tried}

    def _has_profile(self, test: TestCase) -> bool:
        return any(each.name in self._schedule.profiles for each in (test, *test.containers))

    def run(self, on_result: Callable[[], object]) -> None:
        """Search until a limit is reached. Raises HelperDied, and the errors of a cluster."""
        try:
            with cluster_directory(None) as scratch:
                while self._work(scratch, on_result):
                    self._jobs, self._has_port_conflict = 1, False
        finally:
            for task in self._running:
                self._put_back(task)
            self._count()
            found = [(each.test, each.point) for each in self.tally.found if each.point]
            self._progress.save(self._schedule.profiles, [*found, *self._suspects])
        if (
            not (self._unprofiled or self._suspects or self._next_point())
            or len(self.tally.findings) >= self._settings.findings_max
        ):
            self.tally.ending = Ending.COMPLETE

    def _work(self, scratch: Path, on_result: Callable[[], object]) -> bool:
        """Run tasks until none is left; return True if the rest must run one at a time."""
        settings = self._settings
        pool: WorkerPool[Task, Result] = WorkerPool(
            partial(perform, clusters=settings.clusters, without=settings.without),
            self._jobs,
            fork=True,
            prepare=partial(_use_scratch, scratch),
            stopped=lambda: self._elapsed_s() > settings.time_s + self._overtime_s(),
        )
        try:
            while not self._running:
                # A worker that finds no task stays idle until the others have finished too.
                with closing(pool.results(iter(self._next_task, None))) as results:
                    done = sum(self._collect(*pair, on_result) for pair in results)
                if not done or self._has_port_conflict:
                    return self._has_port_conflict and not self._running
            return False
        finally:
            pool.interrupt()
            pool.close(drain=True)

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began_s

    def _overtime_s(self) -> float:
        """Return how long a running task may go on after the time is up: about ten runs."""
        costs = [profile.cost_s for profile in self._schedule.profiles.values()]
        return max(_OVERTIME_S, 10 * max(costs, default=FIRST_LIMIT_S))

    def _next_task(self) -> Task | None:
        settings, tally = self._settings, self.tally
        if self._has_port_conflict or self._elapsed_s() >= settings.time_s:
            return None
        if tally.runs >= settings.runs_max or len(tally.findings) >= settings.findings_max:
            return None
        if chosen := self._suspects.pop(0) if self._suspects else self._next_point():
            task = self._trial(*chosen)
        elif self._unprofiled:
            task = Task(self._next_unprofiled(), known=frozenset(self._examined))
        else:
            return None
        self._running.append(task)
        return task

    def _next_unprofiled(self) -> TestCase:
        """Take the test, or the container, that gets its first run now."""
        if self._unprofiled[0].name in self._tried_containers:
            return self._unprofiled.pop(0)
        index = self._schedule.most_novel([test.group for test in self._unprofiled])
        test = self._unprofiled[index]
        is_dependent = test.group in self._dependent_groups
        if is_dependent and test.container and test.container.name not in self._tried_containers:
            self._tried_containers.add(test.container.name)
            return test.container
        return self._unprofiled.pop(index)

    def _next_point(self) -> tuple[str, Point] | None:
        """Return the point to try now; None if another test's first run is more urgent."""
        if self._settings.point:
            return None
        if not self._unprofiled:
            return self._schedule.best()
        if self._elapsed_s() < self._settings.time_s * _FIRST_RUNS_SHARE and not self._remembered:
            return None
        return self._schedule.best(only_new=self._profiling_s < self._total_s / 2)

    def _trial(self, name: str, point: Point) -> Task:
        if profile := self._schedule.profiles.get(name):
            profile.tried.add(point)
        return Task(
            self._tests[name],
            point,
            tuple(self._baselines[name]),
            baselines_min=1 if name in self._remembered else 2,
            has_kubeconfig=profile.has_kubeconfig if profile else None,
            seeks_operator=not self.tally.has_operator,
        )

    def _put_back(self, task: Task) -> None:
        profile = self._schedule.profiles.get(task.test.name)
        if not task.point:
            self._unprofiled.insert(0, task.test)
        elif profile and not self._settings.point:
            profile.tried.discard(task.point)
        else:
            self._suspects.insert(0, (task.test.name, task.point))

    def _collect(self, task: Task, result: Result | Lost, on_result: Callable[[], object]) -> int:
        if isinstance(result, Lost):
            raise HelperDied(f"a run of {task.test.name} was lost: {result.reason}")
        self._running = [each for each in self._running if each is not task]
        tally, name = self.tally, task.test.name
        tally.runs += result.runs
        tally.notes |= result.notes
        self._total_s += result.cost_s
        self._profiling_s += 0 if task.point else result.cost_s
        if self._jobs > 1 and _lacks_port(result):
            tally.notes.add("the tests listen on a fixed port, so they ran one at a time")
            self._has_port_conflict = True
            self._put_back(task)
        elif name not in tally.left_out:
            self._add_baselines(task.test, result.baselines)
            self._conclude(task, result)
        self._count()
        on_result()
        return 1

    def _add_baselines(self, test: TestCase, runs: Sequence[Run]) -> None:
        self._baselines[test.name] += runs
        if runs:
            self.tally.passed.add(test.name)
        if runs and test.name not in self._schedule.profiles:
            profile = Profile(runs[0].cost_s, runs[0].uses_kubeconfig, find_candidates(runs[0]))
            self._schedule.add(test.name, test.group, profile)
            if test.name in self._tried_containers:
                self._replace_members(test)

    def _replace_members(self, container: TestCase) -> None:
        """Use a container, which has passed, in place of its tests that cannot run alone."""
        self._dependent_groups.add(container.group)
        self._unprofiled = [test for test in self._unprofiled if not self._has_profile(test)]
        for name in list(self.tally.left_out):
            if container in self._tests[name].containers:
                del self.tally.left_out[name]

    def _leave_out(self, test: TestCase, outcome: Outcome) -> None:
        """Give up a test that has failed without faults, and try its container instead."""
        assert outcome.failure
        has_passed = self._schedule.profiles.pop(test.name, None) is not None
        self.tally.passed.discard(test.name)
        if not has_passed and self._has_profile(test):
            return
        if has_passed or test.name not in self._tried_containers:
            output = tuple(outcome.texts[-200:])
            self.tally.left_out[test.name] = LeftOut(outcome.failure, has_passed, output)
        is_skipped = outcome.failure.message == SKIPPED
        if not (has_passed or is_skipped or self._settings.point) and test.container:
            if test.container.name not in self._tried_containers:
                self._unprofiled.insert(0, test.container)
            self._tried_containers.add(test.container.name)

    def _conclude(self, task: Task, result: Result) -> None:
        tally, name, conclusion = self.tally, task.test.name, result.conclusion
        if isinstance(conclusion, Varies):
            self._leave_out(task.test, conclusion.run.outcome)
            return
        if isinstance(conclusion, Unrestartable):
            tally.unrestartable.add(name)
        elif task.point and result.faulted and result.faulted.hit:
            tally.injected.setdefault(name, Counter())[task.point.fault] += 1
            tally.has_operator |= bool(result.is_operators)
            if conclusion != judge.OWN_REQUEST and result.is_operators is not False:
                tally.missing_faults.discard(task.point.fault)
            if result.is_operators is False:
                self._schedule.profiles[name].own.add((task.point.kind, task.point.nth))
        elif not task.point:
            self._examined.update(result.symptoms)
        if task.point and result.faulted:
            self._schedule.leads.pop(task.point[:2], None)
            if not conclusion and (lead := _lead_of(result.faulted, self._baselines[name])):
                self._schedule.leads[task.point[:2]] = lead
        if isinstance(conclusion, Exemption):
            tally.exempted.append(judge.exempted(conclusion, name, task.point))
        elif isinstance(conclusion, Bug):
            found = Found(name, conclusion)
            certain = {each.id for each in tally.found if not each.bug.is_undecided}
            if found.id not in certain:
                tally.found = [*(each for each in tally.found if each.id != found.id), found]
            if task.point and not conclusion.is_undecided:
                self._schedule.settled.add((task.point.fault, task.point.kind))

    def _count(self) -> None:
        tally, points = self.tally, list(self._schedule.points())
        tried = [each.point for _, profile, each in points if each.point in profile.tried]
        kinds = {each.point.kind for _, _, each in points}
        profiles = self._schedule.profiles
        tally.silent = {name for name, profile in profiles.items() if not profile.candidates}
        tally.searched = [
            Share(sum(map(self._has_profile, self._chosen)), len(self._chosen), "tests")
        ]
        if not self._settings.point:
            tally.searched += [
                Share(len({point.kind for point in tried}), len(kinds), "kinds of requests"),
                Share(len(tried), len(points), "injection points"),
            ]


def _interleaved(tests: Sequence[TestCase]) -> list[TestCase]:
    """Return tests in an order that takes turns among their groups, and is spread over each."""
    groups: dict[str, list[TestCase]] = {}
    for test in tests:
        groups.setdefault(test.group, []).append(test)
    turns = {
        test.name: (turn, not test.uses_envtest)
        for members in groups.values()
        for turn, (_, test) in enumerate(
            sorted(enumerate(members), key=lambda pair: f"{pair[0]:020b}"[::-1])
        )
    }
    return sorted(tests, key=lambda test: turns[test.name][::-1])


def _lead_of(run: Run, baselines: Sequence[Run]) -> Lead | None:
    """Return the reason to try the fault of a run that has passed in another test, if any."""
    if run.hit and judge.surplus(run, baselines):
        return Lead.SURPLUS
    point = run.plan.point
    is_failed_write = point is not None and point.fault == ERROR and point.kind.is_change
    return Lead.NO_RETRY if is_failed_write and not judge.retry_of(run) else None


def _lacks_port(result: Result) -> bool:
    """Check whether a task has failed because another run holds a port that the test needs."""
    runs = [result.faulted, getattr(result.conclusion, "run", None)]
    outputs = (run.outcome.texts for run in runs if run and run.outcome.failure)
    return any(_PORT_IN_USE.search(text) for texts in outputs for text in texts)


def _use_scratch(directory: Path) -> None:
    """Put a worker's temporary files, and those of its tests, where the search will remove them."""
    tempfile.tempdir = os.environ["TMPDIR"] = str(directory)
