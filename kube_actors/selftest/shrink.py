"""Shrinking of a failing ``Schedule``: fewer faults, shorter windows, fewer requests."""

from collections.abc import Callable
from typing import Final

from attrs import evolve, frozen

from kube_actors.campaign import Finding, minimize
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest.scenario import Run
from kube_actors.selftest.schedule import ScheduleError

OPERATIONS: Final = "operations"
SHORTEST_S: Final = 0.02


@frozen
class Shrunk:
    """A failing fault schedule ``before`` and ``after`` shrinking, which took ``runs`` runs.

    Both schedules violate the invariant of ``finding``.
    """

    before: Schedule
    after: Schedule
    finding: Finding
    runs: int

    def describe(self) -> str:
        """Describe the schedule's size before and after shrinking, in one line."""
        text = f"{_fault_count(self.after)} of {_fault_count(self.before)} faults"
        requests = _request_count(self.before)
        if requests:
            text += f", {_request_count(self.after)} of {requests} requests"
        return f"{text}, after {self.runs} runs"


def shrink_schedule(
    run: Run,
    repeat: Callable[[Schedule], Run],
    *,
    runs_max: int = 400,
    expired: Callable[[], bool] = lambda: False,
) -> Shrunk:
    """Shrink the schedule of a run that found something.

    ``repeat`` runs the same seed with another schedule. Raises ValueError for a run without a
    finding.
    """
    if not run.findings:
        raise ValueError(f"seed {run.seed} of {run.scenario} has no finding to shrink")
    original = run.findings[0]

    def reproduce(faults: tuple[Entry, ...]) -> Finding | None:
        try:
            findings = repeat(Schedule(faults)).findings
        except ScheduleError:  # A fault that needs all its targets cannot take fewer.
            return None
        return next(
            (finding for finding in findings if finding.property == original.property), None
        )

    smallest = minimize(
        run.schedule.entries,
        original,
        reproduce,
        weaken=(_with_half_duration, _with_weaker_fault),
        keep=lambda entry: entry.fault.name == OPERATIONS,
        runs_max=runs_max,
        expired=expired,
    )
    return Shrunk(run.schedule, Schedule(smallest.faults), smallest.failure, smallest.runs)


def _with_half_duration(entry: Entry) -> Entry | None:
    if entry.until_s is None or entry.until_s - entry.at_s < SHORTEST_S:
        return None
    return entry.ending(round((entry.at_s + entry.until_s) / 2, 3))


def _with_weaker_fault(entry: Entry) -> Entry | None:
    weaker = entry.fault.weaker()
    return None if weaker is None else evolve(entry, fault=weaker)


def _fault_count(schedule: Schedule) -> int:
    return sum(entry.fault.name != OPERATIONS for entry in schedule.entries)


def _request_count(schedule: Schedule) -> int:
    faults = (entry.fault for entry in schedule.entries)
    return sum(getattr(fault, "count", 0) for fault in faults if fault.name == OPERATIONS)
