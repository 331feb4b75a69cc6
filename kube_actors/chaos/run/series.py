"""A series of runs that inject one fault after another into the same running application."""

import math
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Final

import anyio
from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.plan import Application, Experiment, Plan, is_spent
from kube_actors.chaos.record import Record
from kube_actors.chaos.run.clients import ReadsLeft, Writer
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.run.timelines import Timelines
from kube_actors.checkers import WriteAudit
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Entry, Schedule

HandOver = Callable[[Record], Awaitable[Experiment | None]]
"""Takes the record of a run that recovered, and returns the next experiment, if there is one."""

_GAP_S: Final = 2.0
"""The pause between two runs, in which the tasks and the last requests of the first end."""
_CALM_S: Final = 10


class SeriesRun(ChaosRun):
    """Runs one experiment after another on the same application, without reinstalling it.

    ``hand_over`` receives each run's record, and supplies the next experiment or None. The series
    also ends when a run does not recover, or when ``cancelled`` returns. ``execute`` returns the
    record of the last run.
    """

    def __init__(
        self,
        plan: Plan,
        seed: int,
        reads_left_s: ReadsLeft,
        experiment: Experiment,
        hand_over: HandOver,
        cancelled: Callable[[], Awaitable[None]],
    ) -> None:
        super().__init__(plan, seed, reads_left_s, experiment)
        self._hand_over, self._cancelled = hand_over, cancelled
        self._earlier: list[Entry] = []
        self._first_s, self._since_s = 0.0, -math.inf

    async def set_up(self) -> None:
        """Start the application, and note the time at which the first run begins."""
        self._start_for_run(self._end_on_order)
        await super().set_up()
        self._first_s = anyio.current_time()

    async def _end_on_order(self) -> None:
        await self._cancelled()
        self.stop()

    async def play(self, schedule: Schedule, end_s: float) -> None:
        """Inject the scheduled faults.

        If the only fault is a node kill or a drain, end it early once no pod is left to move or
        start.
        """
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self._end_when_spent, schedule, tasks.cancel_scope)
            await super().play(schedule, end_s)
            tasks.cancel_scope.cancel()
        self.cluster.faults.heal()

    async def _end_when_spent(self, schedule: Schedule, scope: anyio.CancelScope) -> None:
        if [entry.fault.name for entry in schedule.entries] not in (["kill"], ["drain"]):
            return
        calm_s = 0
        while calm_s < _CALM_S:
            await anyio.sleep(1)
            calm_s = calm_s + 1 if any(map(self._is_spent, self.cluster.faults.active)) else 0
        (entry,) = schedule.entries
        self._add(schedule=Schedule([entry.ending(round(self.now_s, 2))]))
        scope.cancel()

    def _is_spent(self, handle: FaultHandle) -> bool:
        if handle.pending or self._load.has_outage():
            return False
        lasted_s = anyio.current_time() - handle.began_s
        return is_spent(handle.fault, handle.targets, lasted_s, self._mirror.objects())

    async def go_on(self) -> bool:
        """Pass the finished run's record to the ``hand_over`` callback, and prepare the next run.

        The callback returns the experiment for that run.

        Returns False if there is no further experiment.
        """
        record = self.outcome()
        self._forget(record)
        await anyio.sleep(_GAP_S)
        if (experiment := await self._hand_over(record)) is None:
            return False
        self._experiment = experiment
        self._name_run()
        self._start_for_run(self._end_on_order)
        # Reset the restart back-off, so that earlier crashes do not lengthen the next outage.
        for machine in self.cluster.faults.machines.values():
            machine.pods.forget_restarts()
        self._add(application=Application.of(self._mirror.objects()))
        await self._prepare_faults()
        self._timelines = Timelines()
        self._load.reset()
        return True

    async def resume_writes(self, audit: WriteAudit | None) -> bool:
        """After a run lost or duplicated writes, check that new writes work again.

        Call this method from the ``hand_over`` callback, between two runs.
        """
        wrong = (*audit.lost, *audit.duplicated) if audit else ()
        writer = self._writer
        return await writer.resume(wrong) if wrong and isinstance(writer, Writer) else True

    def _forget(self, record: Record) -> None:
        """Cancel the finished run's tasks, and reset all state that belongs only to that run."""
        while self._run_scopes:
            self._run_scopes.pop().cancel()
        self._earlier += self._entries()
        self._phase, self._since_s = "start", record.epoch_s + record.end_s
        self._record = Record(
            record.seed,
            application=record.application,
            links=record.links,
            silences=record.silences,
            visits=record.visits,
            excluded=record.excluded,
            scripted=record.scripted,
            real_pod_faults=record.real_pod_faults,
        )
        for collection in (
            self.injections,
            self.skipped,
            self.errors,
            self._containers,
            self._logs,
        ):
            collection.clear()
        if self._writer:
            self._writer.carry_over()

    def _entries(self) -> list[Entry]:
        """Return the faults that this run injected, as schedule entries.

        Their times count from the start of the first run on this application.
        """
        entries = []
        for each in self.injections.values():
            fault, at_s = each.handle.fault, round(each.handle.began_s - self._first_s, 2)
            for_s = (self.now_s if each.end_s is None else each.end_s) - each.begin_s
            entries.append(
                Entry(at_s, fault, max(round(for_s, 2), 0.01) if fault.spec.lasting else None)
            )
        return entries

    def outcome(self) -> Record:
        """Return the run's record, including the faults of earlier runs on the same application."""
        series = Schedule([*self._earlier, *self._entries()]) if self._earlier else None
        return evolve(super().outcome(), series=series)

    def _events(self) -> list[Object]:
        def time_s(event: Object) -> float:
            stamp = event.get("lastTimestamp") or event["metadata"]["creationTimestamp"]
            return datetime.fromisoformat(stamp).timestamp()

        return [event for event in super()._events() if time_s(event) >= self._since_s]
