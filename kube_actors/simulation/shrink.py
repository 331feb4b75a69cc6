"""Shrinking of a failing ``FaultSchedule``: fewer faults, shorter windows, fewer requests."""

from collections.abc import Callable
from typing import Final

from attrs import evolve, frozen

from kube_actors.faults import Operations, TargetedFault, parse_selectors
from kube_actors.simulation.delta_debugging import minimize
from kube_actors.simulation.scenario import Finding, Run
from kube_actors.simulation.schedule import CatalogueFault, Fault, FaultSchedule, ScheduleError

OPERATIONS: Final = "operations"
SHORTEST_S: Final = 0.02


@frozen
class Shrunk:
    """A failing fault schedule ``before`` and ``after`` shrinking, which took ``runs`` runs.

    Both schedules violate the invariant of ``finding``.
    """

    before: FaultSchedule
    after: FaultSchedule
    finding: Finding
    runs: int

    def describe(self) -> str:
        """Describe the schedule's size before and after shrinking, in one line."""
        sizes = [(_real(s), _requests(s)) for s in (self.before, self.after)]
        (faults, requests), (faults_left, requests_left) = sizes
        text = f"{faults_left} of {faults} faults"
        if requests:
            text += f", {requests_left} of {requests} requests"
        return f"{text}, after {self.runs} runs"


def shrink_schedule(
    run: Run,
    repeat: Callable[[FaultSchedule], Run],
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
    first = run.findings[0]

    def reproduce(faults: tuple[Fault, ...]) -> Finding | None:
        try:
            findings = repeat(FaultSchedule.of(faults)).findings
        except ScheduleError:  # A verb that needs all its targets cannot take fewer.
            return None
        return next((each for each in findings if each.property == first.property), None)

    smallest = minimize(
        run.schedule.faults,
        first,
        reproduce,
        weaken=(_fewer, _shorter, _narrower),
        keep=lambda fault: fault.verb == OPERATIONS,
        runs_max=runs_max,
        expired=expired,
    )
    return Shrunk(run.schedule, FaultSchedule.of(smallest.faults), smallest.failure, smallest.runs)


def _fewer(fault: Fault) -> Fault | None:
    if _requests_of(fault) < 1:
        return None
    if isinstance(fault, CatalogueFault):
        return evolve(fault, fault=Operations(int(_requests_of(fault) * 0.6)))
    return evolve(fault, amount=float(int(fault.amount * 0.6)))


def _shorter(fault: Fault) -> Fault | None:
    if fault.until_s is None or fault.until_s - fault.at_s < SHORTEST_S:
        return None
    return evolve(fault, until_s=round((fault.at_s + fault.until_s) / 2, 3))


def _narrower(fault: Fault) -> Fault | None:
    if isinstance(fault, CatalogueFault) and isinstance(fault.fault, TargetedFault):
        *groups, last = fault.fault.targets
        fewer = ",".join(selector.text for selector in parse_selectors(last)[:-1])
        return evolve(fault, fault=evolve(fault.fault, targets=(*groups, fewer))) if fewer else None
    if len(fault.targets) < 2:
        return None
    return evolve(fault, targets=fault.targets[:-1])


def _real(schedule: FaultSchedule) -> int:
    return sum(fault.verb != OPERATIONS for fault in schedule.faults)


def _requests(schedule: FaultSchedule) -> int:
    return sum(map(_requests_of, schedule.faults))


def _requests_of(fault: Fault) -> int:
    if isinstance(fault, CatalogueFault) and isinstance(fault.fault, Operations):
        return fault.fault.count
    return int(fault.amount) if fault.verb == OPERATIONS else 0
