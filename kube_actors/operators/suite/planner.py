"""Decides which test ``test --suite`` runs next, with which fault, and records the results."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import batched
from typing import Final

from attrs import evolve

from kube_actors.campaign import Exemption, Share
from kube_actors.campaign.suite import SKIPPED, Outcome, TestCase
from kube_actors.operators.suite import flakes, judge
from kube_actors.operators.suite.confirmation import Bug, Conclusion, Unrestartable, Varies
from kube_actors.operators.suite.learning import Backlog
from kube_actors.operators.suite.permissions import Denial, Role, read_role
from kube_actors.operators.suite.points import find_candidates
from kube_actors.operators.suite.progress import Progress, Suspect
from kube_actors.operators.suite.record import ERROR, Point, Run
from kube_actors.operators.suite.schedule import Lead, Profile, Schedule
from kube_actors.operators.suite.selection import with_containers
from kube_actors.operators.suite.settings import Settings
from kube_actors.operators.suite.tally import Found, LeftOut, Tally
from kube_actors.operators.suite.tasks import Learn, Result, Scan, Task, Trial

_SCAN_SIZE: Final = 25
_SET_UP_FAILURES_MAX: Final = 2


class Planner:
    """The state of a search, without its workers and its clock.

    Attributes:
        running: The tasks that were handed out, and have been neither noted nor put back.
    """

    def __init__(self, settings: Settings, tests: Sequence[TestCase], tally: Tally) -> None:
        self._settings, self.tally = settings, tally
        self._chosen, self._tests = tests, with_containers(tests)
        self._tried_containers: set[str] = set()
        self._failed_in_batch: set[str] = set()
        self._failed_with_lag: set[str] = set()
        self._failed_set_ups = Counter[str]()
        self._schedule = Schedule(settings.faults, settings.shard)
        self._samples: dict[str, Run] = {}
        self._baselines: dict[str, list[Run]] = {name: [] for name in self._tests}
        self._examined: set[judge.Symptom | Denial] = set()
        self._suspected: set[judge.Symptom] = set()
        """Symptoms seen in a run of many tests; for each, one test is queued to run alone."""
        self._scans: list[Scan] | None = None
        self._roles = self._read_roles()
        what = settings.command, settings.variables, str(settings.clusters.release)
        key = (*what, sorted(settings.without), settings.shard, self._settings.seeks_flakes)
        self._progress = Progress(None if settings.point else settings.cache, key)
        self._suspects: list[tuple[str, Point]] = []
        self._resume()
        self.running: list[Task] = []

    def _read_roles(self) -> dict[str, Role | None]:
        """Read the operator's RBAC role from the ``config/rbac`` above each test's directory."""
        roles: dict[str, Role | None] = {}
        if "permissions" not in self._settings.without and not self._settings.seeks_flakes:
            for directory in {test.directory for test in self._chosen}:
                try:
                    roles[directory] = read_role(directory)
                except (OSError, ValueError) as error:
                    self.tally.role_notes.add(str(error))
        return roles

    def _resume(self) -> None:
        """Take over what earlier commands have learned, and set up the first runs."""
        progress, schedule = self._progress, self._schedule
        schedule.senders = progress.senders
        schedule.profiles = {n: each for n, each in progress.profiles.items() if n in self._tests}
        if not schedule.best():  # The last search was complete, so start again.
            for profile in schedule.profiles.values():
                profile.tried.clear()
        tried = [each.point for _, p, each in schedule.points() if each.point in p.tried]
        self.tally.earlier = len(tried)
        self.tally.missing_faults -= {point.fault for point in tried}
        is_new = (test for test in self._chosen if not self._has_profile(test))
        self._backlog = Backlog(() if self._settings.point else is_new)
        if self._settings.point:
            self._suspects = [(name, self._settings.point) for name in self.tally.tests]
        for name, point in filter(self._is_selected, progress.suspects):
            if point:
                self._suspects.append((name, point))
            else:
                self._backlog.run_alone(self._tests[name])

    def _is_selected(self, suspect: Suspect) -> bool:
        name, point = suspect
        return name in self._tests and (not point or point.fault in self._settings.faults)

    def _has_profile(self, test: TestCase) -> bool:
        return any(each.name in self._schedule.profiles for each in (test, *test.containers))

    def save(self) -> None:
        """Put the running tasks back, and store the progress for a later command."""
        for task in list(self.running):
            self.put_back(task)
        self._count()
        progress, profiles = self._progress, self._schedule.profiles
        progress.suspects = [
            *((each.test, each.point) for each in self.tally.found),
            *self._suspects,
            *((test.name, None) for test in self._backlog.alone),
            *(each for each in progress.suspects if not self._is_selected(each)),
        ]
        others = {name: each for name, each in progress.profiles.items() if name not in self._tests}
        progress.profiles = others | profiles
        progress.save()

    def has_work(self) -> bool:
        """Check whether any test or fault is still waiting for a run."""
        has_points = not self._settings.point and self._schedule.best()
        return bool(self._backlog or self._suspects or has_points or self._planned_scans())

    def longest_run_s(self) -> float | None:
        """Return the wall-clock seconds of the slowest test's run; None if none has passed."""
        return max((each.cost_s for each in self._schedule.profiles.values()), default=None)

    def next_task(self, *, prefers_learning: bool) -> Task | None:
        """Hand out a task. With ``prefers_learning``, no fault comes before every test has run."""
        task: Task | None
        # A test that waits to run alone may have failed, which must not go unreported.
        is_learning = self._backlog.alone or (self._backlog and prefers_learning)
        if self._suspects:
            task = self._trial(*self._suspects.pop(0))
        elif not (is_learning or self._settings.point) and (best := self._schedule.best()):
            task = self._trial(*best)
        elif self._backlog:
            task = self._learn(self._backlog.take())
        else:
            task = self._next_scan()
        self.running += [task] if task else []
        return task

    def _learn(self, tests: Sequence[TestCase]) -> Learn:
        senders, role = dict(self._schedule.senders), self._roles.get(tests[0].directory)
        task = Learn(tests, senders, set(self._examined), role)
        if self._settings.seeks_flakes:
            return evolve(task, attempts=flakes.ATTEMPTS)
        doubted = self._failed_in_batch | self._failed_with_lag
        return evolve(task, is_doubted=tests[0].name in doubted)

    def _planned_scans(self) -> list[Scan]:
        """Return the scans for flaky tests that are still due, once all tests have run."""
        is_learning = self._backlog or any(isinstance(task, Learn) for task in self.running)
        needs_scans = self._settings.seeks_flakes and not self._settings.point
        if self._scans is None and needs_scans and not is_learning:
            self._scans = list(self._all_scans())
        return self._scans or []

    def _all_scans(self) -> Iterator[Scan]:
        profiles = self._schedule.profiles
        kinds = {name: {each.point.kind for each in profiles[name].candidates} for name in profiles}
        for lag in filter(self._settings.shard.has, flakes.lags_of(set().union(*kinds.values()))):
            programs: dict[tuple[str, bool], list[TestCase]] = {}
            for name, test in self._tests.items():
                if any(map(lag.delays, kinds.get(name, ()))):
                    key = test.program, profiles[name].has_kubeconfig
                    programs.setdefault(key, []).append(test)
            for (_, has_kubeconfig), tests in programs.items():
                for some in batched(tests, _SCAN_SIZE, strict=False):
                    yield Scan(some, lag, has_kubeconfig)

    def _next_scan(self) -> Scan | None:
        if not (scans := self._planned_scans()):
            return None
        return evolve(scans.pop(0), known={each.bug.symptom.subject for each in self.tally.found})

    def _trial(self, name: str, point: Point) -> Trial:
        if profile := self._schedule.profiles.get(name):
            profile.tried.add(point)
        return Trial(
            self._tests[name],
            point,
            self._samples.get(name),
            tuple(self._baselines[name]),
            has_kubeconfig=profile.has_kubeconfig if profile else None,
            seeks_operator=not self.tally.has_operator,
        )

    def put_back(self, task: Task) -> None:
        """Queue a task again after an interrupt, or after its test found a port in use."""
        self._release(task)
        if isinstance(task, Learn):
            self._backlog.put_back(list(task.tests))
        elif isinstance(task, Scan):
            self._scans = [task, *(self._scans or ())]
        elif (profile := self._schedule.profiles.get(task.test.name)) and not self._settings.point:
            profile.tried.discard(task.point)
        else:
            self._suspects.insert(0, (task.test.name, task.point))

    def _release(self, task: Task) -> None:
        self.running = [each for each in self.running if each is not task]

    def note(self, task: Task, result: Result) -> None:
        """Record a finished task's findings, and queue the runs that follow from them."""
        self._release(task)
        if isinstance(task, Trial) and task.test.name in self.tally.left_out:
            return
        self.tally.notes |= result.notes
        self._baselines[task.tests[0].name] += result.baselines
        match task:
            case Learn():
                self._note_learned(task, result)
            case Trial():
                self._note_trial(task, result)
            case Scan():
                self._note_scan(task, result)
        for name, conclusion in result.conclusions:
            self._conclude(name, task.point if isinstance(task, Trial) else None, conclusion)
        self._count()

    def _note_learned(self, task: Learn, result: Result) -> None:
        senders = self._schedule.senders
        senders |= result.senders | senders
        self._examined.update(result.symptoms)
        if task.tests[1:]:
            self._backlog.note_cost(task.tests, result.cost_s)
        for test in task.tests:
            if run := result.passed.get(test.name):
                self._samples[test.name] = run
                self._add_profile(test, run)
                if test.name in self._failed_in_batch:
                    self.tally.exempted.append(judge.exempted(judge.PASSES_ALONE, test.name, None))
                elif test.name in self._failed_with_lag:
                    note = f"`{test.name}` has failed while watches lagged: try --flakes"
                    self.tally.notes.add(note)
            elif task.tests[1:]:
                self._failed_in_batch.add(test.name)
            is_open = task.tests[1:] and test.name not in self.tally.left_out
            if is_open and (not run or self._has_new_symptom(run)):
                self._backlog.run_alone(test)
            if test.name in result.failed_with_lag and test.name not in self._failed_with_lag:
                self._failed_with_lag.add(test.name)
                self._backlog.run_alone(test)

    def _has_new_symptom(self, run: Run) -> bool:
        """Check a test's part of a batch for a symptom that no other test will be examined for."""
        symptoms = set(judge.symptoms_of(run, (), self._settings.without))
        new = symptoms - self._examined - self._suspected
        self._suspected |= new
        return bool(new)

    def _add_profile(self, test: TestCase, run: Run) -> None:
        self.tally.passed.add(test.name)
        if test.name not in self._schedule.profiles:
            profile = Profile(run.cost_s, run.uses_kubeconfig, find_candidates(run))
            self._schedule.profiles[test.name] = profile
            if test.name in self._tried_containers:
                self._replace_members(test)

    def _replace_members(self, container: TestCase) -> None:
        """Run a passing file or Ginkgo container in place of its tests that fail alone."""
        members = {name for name, test in self._tests.items() if container in test.containers}
        self._backlog.discard(members)
        for name in members:
            self.tally.left_out.pop(name, None)
            if not self._baselines[name]:
                self._schedule.profiles.pop(name, None)

    def _leave_out(self, test: TestCase, outcome: Outcome) -> None:
        """Exclude a test that fails without faults, and try its file or Ginkgo container."""
        assert outcome.failure
        has_passed = bool(self._baselines[test.name])
        self._schedule.profiles.pop(test.name, None)
        self.tally.passed.discard(test.name)
        if not has_passed and self._has_profile(test):
            return
        if has_passed or test.name not in self._tried_containers:
            output = tuple(outcome.texts[-200:])
            varies = has_passed or test.name in self._samples
            self.tally.left_out[test.name] = LeftOut(outcome.failure, varies, output)
        is_skipped = outcome.failure.message == SKIPPED
        if not is_skipped and self._has_broken_set_up(test, outcome):
            others = [each.name for each in self._chosen if each.program == test.program]
            self.tally.left_out |= dict.fromkeys(others, self.tally.left_out[test.name])
            self._backlog.discard([n for n, t in self._tests.items() if t.program == test.program])
        elif not (has_passed or is_skipped or self._settings.point) and test.container:
            if test.container.name not in self._tried_containers:
                self._backlog.run_alone(test.container)
            self._tried_containers.add(test.container.name)

    def _has_broken_set_up(self, test: TestCase, outcome: Outcome) -> bool:
        """Check whether a program keeps failing before it begins a test, so that none can pass."""
        has_pass = any(
            self._tests[name].program == test.program for name in self._schedule.profiles
        )
        if has_pass or outcome.results or test.name not in self.tally.left_out:
            return False
        self._failed_set_ups[test.program] += 1
        return self._failed_set_ups[test.program] >= _SET_UP_FAILURES_MAX

    def _note_trial(self, task: Trial, result: Result) -> None:
        tally, name, point, run = self.tally, task.test.name, task.point, result.faulted
        conclusions = [conclusion for _, conclusion in result.conclusions]
        if result.baselines:
            self._add_profile(task.test, result.baselines[0])
        if not run or any(isinstance(each, Varies | Unrestartable) for each in conclusions):
            return
        if run.hit:
            tally.injected.setdefault(name, Counter())[point.fault] += 1
            tally.has_operator |= bool(result.is_operators)
            if judge.OWN_REQUEST not in conclusions and result.is_operators is not False:
                tally.missing_faults.discard(point.fault)
            if result.is_operators is False and (profile := self._schedule.profiles.get(name)):
                profile.own.add((point.kind, point.nth))
        self._schedule.leads.pop(point[:2], None)
        usual = self._baselines[name] or list(filter(None, [task.sample]))
        if not conclusions and run.hit and (lead := _lead_of(run, usual)):
            self._schedule.leads[point[:2]] = lead

    def _note_scan(self, task: Scan, result: Result) -> None:
        self.tally.has_operator |= bool(result.delayed)
        for name in result.delayed:
            self.tally.injected.setdefault(name, Counter())[task.lag.fault] += 1

    def _conclude(self, name: str, point: Point | None, conclusion: Conclusion) -> None:
        tally = self.tally
        match conclusion:
            case Varies():
                self._leave_out(self._tests[name], conclusion.run.outcome)
            case Unrestartable():
                tally.unrestartable.add(name)
            case Exemption():
                tally.exempted.append(judge.exempted(conclusion, name, point))
            case Bug():
                found = Found(name, conclusion)
                certain = {each.id for each in tally.found if not each.bug.is_undecided}
                if found.id not in certain:
                    tally.found = [*(each for each in tally.found if each.id != found.id), found]
                tally.has_operator |= conclusion.symptom.invariant == "permissions"
                if point and not conclusion.is_undecided:
                    self._schedule.settled.add((point.fault, point.kind))

    def _count(self) -> None:
        tally, points = self.tally, list(self._schedule.points())
        tried = [each.point for _, profile, each in points if each.point in profile.tried]
        kinds = {each.point.kind for _, _, each in points}
        profiles = self._schedule.profiles
        tally.silent = {name for name, profile in profiles.items() if not profile.candidates}
        tally.searched = [
            Share(sum(map(self._has_profile, self._chosen)), len(self._chosen), "tests")
        ]
        if self._scans is not None:
            total = sum(1 for _ in self._all_scans())
            tally.searched.append(Share(total - len(self._scans), total, "batches with delays"))
        elif not (self._settings.point or self._settings.seeks_flakes):
            tally.searched += [
                Share(len({point.kind for point in tried}), len(kinds), "kinds of requests"),
                Share(len(tried), len(points), "injection points"),
            ]


def _lead_of(run: Run, baselines: Sequence[Run]) -> Lead | None:
    """Return the reason to try the fault of a run that has passed in another test, if any."""
    if run.hit and judge.surplus(run, baselines):
        return Lead.SURPLUS
    point = run.plan.point
    is_failed_write = point is not None and point.fault == ERROR and point.kind.is_change
    return Lead.NO_RETRY if is_failed_write and not judge.retry_of(run) else None
