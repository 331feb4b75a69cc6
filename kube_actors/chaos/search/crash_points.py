"""Ages a store, and then makes one run for each point among its operations on the disk."""

import math
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import Final

from attrs import evolve

from kube_actors.api.storage import DISK_PROVISIONER, FUSE_PROVISIONER
from kube_actors.campaign import Budget, Round, StatefulPool, run_rounds
from kube_actors.chaos.plan import (
    DISK_POINT,
    Experiment,
    Plan,
    PointQueue,
    aged_corruptions,
    ageing_experiment,
    point_faults,
)
from kube_actors.chaos.report import Result
from kube_actors.chaos.search.series import serve_series
from kube_actors.chaos.search.sweep import Runs
from kube_actors.client import objects_of
from kube_actors.host.features import FUSE

_POINTS_MAX, _POINTS_S = 150, 600.0
"""The limits on the points and on their real time, unless the user names ``disk-point``."""
_FAILURES_MAX: Final = 3
"""One bug usually fails many points, and each failure costs a new installation."""


def has_points(plan: Plan, baseline: Result) -> bool:
    """Check whether faults can be injected at the operations on the application's volumes."""
    used = {each for own in baseline.application.provisioners.values() for each in own}
    # A class that the user has given ext4 keeps it.
    has_own_ext4 = any(
        obj.get("provisioner") == DISK_PROVISIONER for obj in objects_of(plan.manifests)
    )
    has_volume = FUSE_PROVISIONER in used or (DISK_PROVISIONER in used and not has_own_ext4)
    return bool(point_faults(plan) and baseline.verdict.passed and has_volume and not FUSE.lack())


def run_points(
    plan: Plan,
    baseline: Result,
    *,
    jobs: int,
    budget: Budget,
    planned: Callable[[PointQueue, int, float], object],
) -> Runs:
    """Yield the run that ages the store and, if its data is right, a run for each point.

    ``baseline`` is the sweep's run without faults. Before each result, ``planned`` is called with
    the queue of points, the total number of runs that are planned by then, and the time on
    ``time.monotonic`` after which no point is begun.
    """
    search = _PointSearch(plan, baseline, jobs)
    serve = partial(serve_series, plan, baseline.seed)
    with (
        closing(StatefulPool(serve, jobs, is_adaptive=True)) as pool,
        closing(run_rounds(pool, search.rounds(), budget)) as results,
    ):
        for experiment, result in results:
            queue = search.learn(experiment, result)
            points = min(queue.taken + len(queue), search.points_max)
            planned(queue, 1 + points + len(search.corruptions), search.deadline_s)
            yield result


class _PointSearch:
    """Decides which runs follow the ageing, and when to stop."""

    def __init__(self, plan: Plan, baseline: Result, jobs: int) -> None:
        self._plan, self._baseline, self._jobs = plan, baseline, jobs
        self._queue: PointQueue | None = None
        self._failures_left = 0
        self._is_limited = DISK_POINT not in plan.faults
        self.points_max = _POINTS_MAX if self._is_limited else sys.maxsize
        self.deadline_s = math.inf
        self.corruptions: list[Experiment] = []

    def rounds(self) -> Iterator[Round[Experiment]]:
        yield Round([ageing_experiment(point_faults(self._plan))])
        # The last runs of a round may show new points.
        while self._has_next_point():
            yield Round(self._points(), self._jobs)
        yield Round(self.corruptions, self._jobs)

    def _has_next_point(self) -> bool:
        if self._queue is None or not self._queue.has_next or self._failures_left <= 0:
            return False
        return self._queue.taken < self.points_max and time.monotonic() < self.deadline_s

    def _points(self) -> Iterator[Experiment]:
        while self._queue is not None and self._has_next_point():
            yield self._queue.take()

    def learn(self, experiment: Experiment, result: Result) -> PointQueue:
        """Take in the result of the ageing or of a later run, and return the queue of points."""
        plan, activity = self._plan, result.record.disk_activity
        assert activity is not None
        if self._queue is not None:
            # A point whose data could not be checked does not count as tried.
            checked = evolve(activity, reached=()) if result.not_measured else activity
            self._queue.learn(experiment, checked)
            self._failures_left -= not result.verdict.passed
            return self._queue
        young = self._baseline.application
        self._queue = PointQueue(point_faults(plan), young, activity, self._jobs)
        # Otherwise every further run would fail in the same way, or could not be checked.
        if result.verdict.passed and not result.not_measured:
            self._failures_left = _FAILURES_MAX
            aged = result.application
            self.corruptions += aged_corruptions(
                plan, young, aged, result.record.groups, activity.writes
            )
        if self._is_limited:
            self.deadline_s = time.monotonic() + _POINTS_S
        return self._queue
