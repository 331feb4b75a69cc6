"""The loop of a fault search: executes batches of runs in workers, until done or at a limit."""

import sys
from collections.abc import Callable, Generator, Iterable
from contextlib import closing
from enum import Enum
from itertools import takewhile

from attrs import define, field, frozen

from kube_actors.campaign.workers import Lost, WorkerPool, lost_run, results_in_order


class Limit(Enum):
    """A reason to end a fault search early, such as a time limit.

    The value is the command-line option or the keystroke that causes the end.
    """

    INTERRUPT = "Ctrl-C"
    FINDINGS = "--findings"
    RUNS = "--budget"
    TIME = "--time"


@define(kw_only=True)
class Budget:
    """The limits on a fault search's time, runs and findings, checked after each run's result.

    Attributes:
        findings: Counts the findings so far, for ``findings_max``.
        runs: Counts the runs so far, for ``runs_max``.
        expired: Returns True once the time is up.
        interrupted: Returns True after a Ctrl-C that was caught instead of raised.
        keeps_started: Also check before each run, and keep the results of the runs in progress when
            the time is up. Otherwise those results are dropped, as if there were one worker.
        reached: The limit that the last check found, if any.
    """

    findings: Callable[[], int] = lambda: 0
    findings_max: int = sys.maxsize
    runs: Callable[[], int] = lambda: 0
    runs_max: int = sys.maxsize
    expired: Callable[[], bool] = lambda: False
    interrupted: Callable[[], bool] = lambda: False
    keeps_started: bool = False
    reached: Limit | None = field(default=None, init=False)

    def check(self) -> Limit | None:
        """Return the search limit (time, runs, findings or Ctrl-C) that is reached, if any."""
        if self.interrupted():
            self.reached = Limit.INTERRUPT
        elif self.findings() >= self.findings_max:
            self.reached = Limit.FINDINGS
        elif self.runs() >= self.runs_max:
            self.reached = Limit.RUNS
        else:
            self.reached = Limit.TIME if self.expired() else None
        return self.reached


@frozen
class Round[T]:
    """A batch of tasks for ``jobs`` forked workers. A task is taken only when a worker is free."""

    tasks: Iterable[T]
    jobs: int = 1


def run_rounds[T, R](
    run: Callable[[T], R] | WorkerPool[T, R],
    rounds: Iterable[Round[T]],
    budget: Budget | None = None,
    *,
    on_lost: Callable[[T, Lost], R | Exception] = lost_run,
    ends_round: Callable[[R], bool] = lambda result: False,
) -> Generator[tuple[T, R]]:
    """Run batches of tasks, and yield each task with its result, until ``budget`` is spent.

    Close the generator to stop the workers. If the death of a process ends the search at once, the
    results that exist are yielded before the error is raised, even if earlier tasks have none.

    Args:
        run: Makes one run; the results come in the order of the tasks. ``run`` may also be a pool,
            which uses its own workers; its results come as they finish.
        rounds: The next round is taken only after the caller has handled all earlier results. So a
            round can depend on those results, but not on the number of workers.
        budget: The limits; none by default.
        on_lost: Given a task whose worker died or hung, and the reason, returns a result in its
            place or an exception to raise. It is called in that task's turn, so an earlier task can
            still end the search. By default, the search ends at once with ChildProcessError.
        ends_round: Returns True for a result that makes the rest of its round useless.
    """
    limits, remaining = budget or Budget(), iter(rounds)

    def may_start(task: object = None) -> bool:
        return not (limits.keeps_started and limits.check())

    while may_start() and (current := next(remaining, None)):
        tasks = takewhile(may_start, current.tasks)
        results = (
            run.results(tasks)
            if isinstance(run, WorkerPool)
            else results_in_order(run, tasks, current.jobs, stops_if_lost=on_lost is lost_run)
        )
        with closing(results):
            for task, outcome in results:
                result = on_lost(task, outcome) if isinstance(outcome, Lost) else outcome
                if isinstance(result, Exception):
                    raise result
                yield task, result
                limit = limits.check()
                if limit and not (limit is Limit.TIME and limits.keeps_started):
                    return
                if ends_round(result):
                    break
