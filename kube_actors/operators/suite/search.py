"""The search of ``kube-actors test --suite``: hands tasks to workers until a limit is reached."""

import os
import re
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

from kube_actors.campaign import Ending, Lost, WorkerPool
from kube_actors.campaign.suite import TestCase
from kube_actors.cluster import cluster_directory
from kube_actors.host import HelperDied, enter_private_network
from kube_actors.operators.suite.confirmation import Varies
from kube_actors.operators.suite.planner import Planner
from kube_actors.operators.suite.settings import Settings
from kube_actors.operators.suite.tally import Tally
from kube_actors.operators.suite.tasks import FIRST_LIMIT_S, Result, Task, perform

_LEARNING_SHARE: Final = 1 / 2
"""For this share of the time, no fault comes before every test has run without faults."""
_OVERTIME_S: Final = 120.0
_ISOLATED: Final = "the tests listen on a fixed port, so each worker got a network of its own"
_SERIAL: Final = "the tests listen on a fixed port, so they ran one at a time"
_PORT_IN_USE: Final = re.compile(r"address already in use", re.IGNORECASE)


class Search:
    """Injects faults under a suite's tests. ``tally`` always holds the results so far."""

    def __init__(self, settings: Settings, tests: Sequence[TestCase], tally: Tally) -> None:
        self._settings, self.tally = settings, tally
        self._planner = Planner(settings, tests, tally)
        is_split = any(test.framework != "command" for test in tests)
        self._jobs = settings.jobs or (len(os.sched_getaffinity(0)) if is_split else 1)
        self._has_port_conflict = self._is_isolated = False
        self._began_s = time.monotonic()

    def run(self, on_result: Callable[[], object]) -> None:
        """Search until a limit is reached. Raises HelperDied, and the errors of a cluster."""
        try:
            with cluster_directory(None) as scratch:
                while self._work(scratch, on_result):
                    self._avoid_port_conflicts()
        finally:
            self._planner.save()
        if self._has_enough_findings() or not self._planner.has_work():
            self.tally.ending = Ending.COMPLETE

    def _avoid_port_conflicts(self) -> None:
        """Give each worker its own network; if the tests do not pass there, run one at a time."""
        self._has_port_conflict, self._is_isolated = False, not self._is_isolated
        self.tally.notes -= {_ISOLATED}
        self.tally.notes.add(_ISOLATED if self._is_isolated else _SERIAL)
        if not self._is_isolated:
            self._jobs = 1

    def _work(self, scratch: Path, on_result: Callable[[], object]) -> bool:
        """Run tasks until none is left; return True if the rest need other workers."""
        settings = self._settings
        pool: WorkerPool[Task, Result] = WorkerPool(
            partial(perform, clusters=settings.clusters, without=settings.without),
            self._jobs,
            fork=True,
            prepare=partial(_prepare_worker, scratch, is_isolated=self._is_isolated),
            stopped=lambda: self._elapsed_s() > settings.time_s + self._overtime_s(),
        )
        try:
            while not self._planner.running:
                # A worker that finds no task stays idle until the others have finished too.
                with closing(pool.results(iter(self._next_task, None))) as results:
                    done = sum(self._collect(*pair, on_result) for pair in results)
                if not done or self._has_port_conflict:
                    return self._has_port_conflict and not self._planner.running
            return False
        finally:
            pool.interrupt()
            pool.close(drain=True)

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began_s

    def _overtime_s(self) -> float:
        """Return how long a running task may go on after the time is up: about ten runs."""
        return max(_OVERTIME_S, 10 * (self._planner.longest_run_s() or FIRST_LIMIT_S))

    def _has_enough_findings(self) -> bool:
        return len(self.tally.findings) >= self._settings.findings_max

    def _next_task(self) -> Task | None:
        settings, elapsed_s = self._settings, self._elapsed_s()
        if self._has_port_conflict or elapsed_s >= settings.time_s:
            return None
        if self.tally.runs >= settings.runs_max or self._has_enough_findings():
            return None
        is_early = elapsed_s < settings.time_s * _LEARNING_SHARE
        return self._planner.next_task(prefers_learning=is_early)

    def _collect(self, task: Task, result: Result | Lost, on_result: Callable[[], object]) -> int:
        if isinstance(result, Lost):
            raise HelperDied(f"a run of {task.tests[0].name} was lost: {result.reason}")
        self.tally.runs += result.runs
        self.tally.faulted_runs += result.faulted_runs
        # A test that fails in a network of its own may need the machine's.
        varies = any(isinstance(each, Varies) for _, each in result.conclusions)
        if self._jobs > 1 and (_lacks_port(result) or (self._is_isolated and varies)):
            self._has_port_conflict = True
            self._planner.put_back(task)
        else:
            self._planner.note(task, result)
        on_result()
        return 1


def _lacks_port(result: Result) -> bool:
    """Check whether a task has failed because another run holds a port that the test needs."""
    return any(_PORT_IN_USE.search(text) for run in result.failed for text in run.outcome.texts)


def _prepare_worker(scratch: Path, *, is_isolated: bool) -> None:
    """Put a worker's temporary files, and those of its tests, where the search will remove them."""
    tempfile.tempdir = os.environ["TMPDIR"] = str(scratch)
    if is_isolated:
        with suppress(OSError):  # The next conflict then makes the tests run one at a time.
            enter_private_network()
