"""Runs a chaos test with one seed, and repeats or minimizes the run if it fails."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from attrs import evolve

from kube_actors.campaign import keep_result, minimize, repeat
from kube_actors.chaos.judge.verdict import judge_run
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import Experiment, FreshInstall, Plan, has_upgrade
from kube_actors.chaos.record import LeftOutTest, Record
from kube_actors.chaos.report import Result, result_of
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.faults import Entry, Schedule

_SHRINK_RUNS_MAX: Final = 20
_REPEATS: Final = 2
BASELINE: Final = Experiment("baseline", Schedule())


class Interrupted(KeyboardInterrupt):
    """Ctrl-C was pressed while a failed run was being repeated or minimized.

    ``result`` is the result of that failed run.
    """

    def __init__(self, result: Result) -> None:
        super().__init__()
        self.result = result


@contextmanager
def _keep_result_if_interrupted(result: Result) -> Iterator[None]:
    keep_result(result)
    try:
        yield
    except KeyboardInterrupt:
        raise Interrupted(result) from None


def run_once(plan: Plan, seed: int) -> Result:
    """Run a chaos test once in a new cluster, with the given random seed.

    Raises ValueError or StatusError if the plan is invalid.
    """
    return conclude(plan, new_run(plan, seed).execute())


def new_run(plan: Plan, seed: int, experiment: Experiment | None = None) -> ChaosRun:
    """Create a ``ChaosRun`` whose reads after the faults go on until they are conclusive.

    An upgrade of real pods outside the sweep first needs a run on the new version, without faults.
    """
    schedule = experiment.schedule if experiment else plan.schedule
    fresh = experiment.fresh if experiment else None
    if plan.upgrade_from and plan.real_time and has_upgrade(schedule) and fresh is None:
        fresh = fresh_install_of(new_run(plan, seed, BASELINE).execute())
    return ChaosRun(plan, seed, reads_left_s, experiment, fresh=fresh)


def fresh_install_of(record: Record) -> FreshInstall:
    """Return what an upgrade needs to know from a run without faults."""
    failing = (note.test.name for note in record.notes if isinstance(note, LeftOutTest))
    return FreshInstall(tuple(record.visits.items()), frozenset(failing))


def conclude(plan: Plan, record: Record, *, may_miss: bool = False) -> Result:
    """Judge a run's record, and return the ``Result`` that the reports show.

    Raises ValueError as ``judge_run`` does.
    """
    return result_of(plan, record, judge_run(plan, record, may_miss=may_miss))


def run_seed(plan: Plan, seed: int, *, shrink: bool = True) -> Result:
    """Run a chaos test with one seed and, if it fails, minimize its fault schedule.

    Returns the smallest failing run that was found. In real time, a failed run is repeated instead
    of minimized.
    """
    result = run_once(plan, seed)
    result = repeated(plan, result, partial(run_once, plan, seed))
    if not (check := result.verdict.failed_check) or plan.real_time or not shrink:
        return result

    def reproduce(entries: tuple[Entry, ...]) -> Result | None:
        try:
            again = run_once(evolve(plan, schedule=Schedule(entries)), seed)
        except ValueError:
            return None
        return again if again.verdict.failed_check == check else None

    def shorter(entry: Entry) -> Entry | None:
        for_s = entry.for_s or 0
        return evolve(entry, for_s=round(for_s / 2, 2)) if for_s > 2 else None

    entries = result.schedule.entries
    with _keep_result_if_interrupted(result):
        least = minimize(entries, result, reproduce, weaken=[shorter], runs_max=_SHRINK_RUNS_MAX)
    return least.failure


def repeated(plan: Plan, result: Result, run: Callable[[], Result]) -> Result:
    """Repeat a failed run as often as the plan says, and count how often it fails again."""
    if not (invariant := result.verdict.failed_check):
        return result
    repeats = _REPEATS * plan.skip_idle if plan.repeats is None else plan.repeats
    reruns = ({each.invariant for each in run().verdict.findings} for _ in range(repeats))
    with _keep_result_if_interrupted(result):
        repetitions = repeat(reruns, lambda violated: invariant in violated, counts_all=True)
    return evolve(result, repeats=repeats, recurrences=len(repetitions.failures))


def confirm(plan: Plan, results: Iterable[Result]) -> Iterator[Result]:
    """Rerun failed runs on a fresh application, and yield each with how often it failed again.

    Each run is repeated alone, without the runs that preceded it. By default, only the first run
    with each kind of violation is repeated, and only once. With ``plan.repeats``, every failed run
    is repeated that many times.
    """
    kinds: set[tuple[str, str]] = set()
    once = evolve(plan, repeats=1) if plan.repeats is None else plan
    for result in results:
        if not (result.verdict.findings and once.repeats):
            continue
        found = result.verdict.findings[0]
        if plan.repeats is None and (found.invariant, found.object) in kinds:
            continue
        kinds.add((found.invariant, found.object))
        again = repeated(once, result, partial(_run_alone, plan, result))
        result.repeats, result.recurrences = again.repeats, again.recurrences
        yield result


def _run_alone(plan: Plan, result: Result) -> Result:
    plan = evolve(plan, volume_copies=None)
    experiment = Experiment(
        result.group, result.schedule, result.record.is_preparation, result.title
    )
    return conclude(plan, new_run(plan, result.seed, experiment).execute(), may_miss=True)
