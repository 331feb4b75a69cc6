"""Ages a store, and then makes one run for each point among its operations on the disk."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import Final

from kube_actors.campaign import Budget, Round, StatefulPool, run_rounds
from kube_actors.chaos.plan import (
    AGEING,
    DISK_POINT,
    POINTS_S,
    Experiment,
    Plan,
    PointQueue,
    point_faults,
)
from kube_actors.chaos.report import Result
from kube_actors.chaos.search.series import serve_series
from kube_actors.chaos.search.sweep import Runs
from kube_actors.host.features import FUSE

_FAILURES_MAX: Final = 3
"""One bug usually fails many points, and each failure costs a new installation."""


def has_points(plan: Plan, baseline: Result) -> bool:
    """Check whether faults can be injected at the operations on the application's volumes."""
    has_disks = baseline.verdict.passed and baseline.application.on_disks
    return bool(point_faults(plan) and has_disks and not FUSE.lack())


def run_points(
    plan: Plan,
    seed: int,
    *,
    jobs: int,
    budget: Budget,
    planned: Callable[[PointQueue], object],
) -> Runs:
    """Yield the run that ages the store and, if its data is right, a run for each point.

    ``planned`` is called with the queue of points after each of these runs.
    """
    queue: PointQueue | None = None
    failures, deadline_s = 0, math.inf

    def has_next() -> bool:
        return bool(queue) and failures < _FAILURES_MAX and time.monotonic() < deadline_s

    def experiments() -> Iterator[Experiment]:
        while queue is not None and has_next():
            yield queue.take()

    def rounds() -> Iterator[Round[Experiment]]:
        yield Round([AGEING])
        # The last runs of a round may show new points.
        while has_next():
            yield Round(experiments(), jobs)

    with (
        closing(StatefulPool(partial(serve_series, plan, seed), jobs)) as pool,
        closing(run_rounds(pool, rounds(), budget)) as results,
    ):
        for experiment, result in results:
            if (activity := result.record.disk_activity) is None:
                pass
            elif queue is not None:
                queue.learn(experiment, activity)
                failures += not result.verdict.passed
            else:
                queue = PointQueue(point_faults(plan), activity)
                # Every point would fail as the plain power cut has, or could not be checked.
                is_sound = result.verdict.passed and not result.not_measured
                failures = 0 if is_sound else _FAILURES_MAX
                deadline_s = math.inf if DISK_POINT in plan.faults else time.monotonic() + POINTS_S
            if queue is not None:
                planned(queue)
            yield result
