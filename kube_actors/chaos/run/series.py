"""A series of runs that inject one fault after another into the same running application."""

import math
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Final

import anyio
from attrs import evolve

from kube_actors.api import Object
from kube_actors.campaign.runner import ClusterLog
from kube_actors.chaos.plan import Experiment, is_spent
from kube_actors.chaos.record import Record
from kube_actors.chaos.run.fault_run import FaultRun
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Entry, Schedule

HandOver = Callable[[Record], Awaitable[Experiment | None]]
"""Takes the record of a run that recovered, and returns the next experiment, if there is one."""

_CALM_S: Final = 10


class Series:
    """Makes a ``ChaosRun`` run one experiment after another, without reinstalling the application.

    ``hand_over`` receives each run's record, and supplies the next experiment or None. The series
    also ends when a run does not recover, or when ``cancelled`` returns. An object of this class
    serves one installation.
    """

    def __init__(self, hand_over: HandOver, cancelled: Callable[[], Awaitable[None]]) -> None:
        self.hand_over, self.cancelled = hand_over, cancelled
        self._earlier: list[Entry] = []
        self._first_s = 0.0
        self._since_s = -math.inf
        """The Unix time at which the previous run ended."""

    def begin(self) -> None:
        """Note that the application has started, and that the first run begins now."""
        self._first_s = anyio.current_time()

    def add_to(self, record: Record, log: ClusterLog) -> Record:
        """Return a run's record with the faults of the earlier runs, and without their Events."""
        entries = [*self._earlier, *self._entries(log, record)]
        events = [each for each in record.objects["events"] if _time_s(each) >= self._since_s]
        return evolve(
            record,
            series=Schedule(entries) if self._earlier else None,
            objects={**record.objects, "events": events},
        )

    def remember(self, record: Record, log: ClusterLog) -> None:
        """Note the faults and the end of a finished run, for the records of the later runs."""
        self._earlier += self._entries(log, record)
        self._since_s = record.epoch_s + record.end_s

    def _entries(self, log: ClusterLog, record: Record) -> list[Entry]:
        """Return the faults of a run that has just ended, as schedule entries.

        Their times count from the start of the first run on this application.
        """
        entries, end_s = [], record.end_s
        points = list(record.disk_activity.reached if record.disk_activity else ())
        for each in log.injections.values():
            fault, at_s = each.handle.fault, max(round(each.handle.began_s - self._first_s, 2), 0)
            while points and points[0][0] <= each.begin_s:
                entries.append(Entry(at_s, points.pop(0)[1]))
            for_s = (end_s if each.end_s is None else each.end_s) - each.begin_s
            entries.append(
                Entry(at_s, fault, max(round(for_s, 2), 0.01) if fault.spec.lasting else None)
            )
        return entries


async def end_when_spent(run: FaultRun, faults: anyio.CancelScope) -> None:
    """If a run's only fault is a node kill or a drain, end it once no pod is left to move or start.

    This cancels the scope ``faults``, and shortens the fault in the run's schedule.
    """
    installation = run.state.installation

    def is_handle_spent(handle: FaultHandle) -> bool:
        if handle.pending or run.load.has_outage():
            return False
        lasted_s = anyio.current_time() - handle.began_s
        return is_spent(handle.fault, handle.targets, lasted_s, installation.objects())

    if [entry.fault.name for entry in run.schedule.entries] not in (["kill"], ["drain"]):
        return
    calm_s = 0
    while calm_s < _CALM_S:
        await anyio.sleep(1)
        calm_s = calm_s + 1 if any(map(is_handle_spent, installation.cluster.faults.active)) else 0
    (entry,) = run.schedule.entries
    run.schedule = Schedule([entry.ending(round(run.state.now_s, 2))])
    faults.cancel()


def _time_s(event: Object) -> float:
    stamp = event.get("lastTimestamp") or event["metadata"]["creationTimestamp"]
    return datetime.fromisoformat(stamp).timestamp()
