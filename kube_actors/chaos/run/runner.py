"""Takes a chaos test through the phases of a ``ClusterRun``: one installation, and its runs."""

import logging
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.campaign.redaction import Redactor
from kube_actors.campaign.runner import ClusterLog, ClusterRun
from kube_actors.chaos.plan import (
    ROLLBACK,
    Application,
    Experiment,
    FreshInstall,
    Plan,
)
from kube_actors.chaos.record import Notice, Record, without_secret_data
from kube_actors.chaos.run.clients.data_client import ReadsLeft
from kube_actors.chaos.run.cluster_setup import ClusterSetup
from kube_actors.chaos.run.fault_run import FaultRun
from kube_actors.chaos.run.health import RunStopped
from kube_actors.chaos.run.installation import Installation
from kube_actors.chaos.run.series import Series, end_when_spent
from kube_actors.chaos.run.start import start_application
from kube_actors.checkers import WriteAudit
from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Entry

_GAP_S: Final = 2.0
"""The pause between two runs, in which the tasks and the last requests of the first end."""


class ChaosRun(ClusterRun[Record]):
    """Installs a plan's application, injects faults, and records the run without judging it.

    The faults are those of ``experiment``, or else those of the plan. Several runs may be forked
    from one started application. Each then gets its experiment when it is forked. With ``series``,
    further runs follow on the same installation, and ``execute`` returns the last run's record.
    A run that upgrades the application is followed by a rollback, whose record is a part of that
    run's record. ``reads_left_s`` says for how much longer to read the data back after the faults.
    ``fresh`` is by default that of ``experiment``.

    Attributes:
        installation: What lasts as long as the cluster.
        run: The current run.
    """

    installation: Installation
    run: FaultRun

    def __init__(
        self,
        plan: Plan,
        seed: int,
        reads_left_s: ReadsLeft,
        experiment: Experiment | None = None,
        series: Series | None = None,
        fresh: FreshInstall | None = None,
    ) -> None:
        super().__init__(seed, real_time=plan.real_time, backend=plan.backend)
        self._reads_left_s, self._first_experiment, self._series = reads_left_s, experiment, series
        schedule = experiment.schedule if experiment else plan.schedule
        self._setup = ClusterSetup(plan, seed, schedule)
        self._fresh = fresh or (experiment and experiment.fresh) or FreshInstall()
        self._before_rollback: Record | None = None

    def execute(self) -> Record:
        """Execute the run, and then remove the host directories that backed its shared volumes."""
        try:
            return super().execute()
        except Exception as error:
            if hasattr(self, "installation"):
                self.installation.redactor().error(error)
            raise
        finally:
            self._setup.storage.remove_files()

    def make_cluster(self) -> Cluster:
        """Create the cluster that the plan describes."""
        return self._setup.make_cluster()

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main`` on virtual, real or skipped time, as the plan says."""
        self._setup.drive(main, super().drive)

    def logged(self, record: logging.LogRecord) -> None:
        """Handle a log record, saving any warning that virtual time cannot simulate something."""
        super().logged(record)
        if text := getattr(record, "not_simulated", ""):
            self._setup.notes.append(Notice(text))

    async def set_up(self) -> None:
        """Start the application."""
        self.installation = Installation(self, self._setup)
        self.run = FaultRun(self.installation, self._reads_left_s, self._first_experiment)
        if monitor := self.cluster.monitor:
            monitor.subscribe(lambda found: self.run.state.stop_for(found, found.object))
        self._stop_when_cancelled()
        await self._unless_stopped(start_application(self.installation, self._fresh))
        self._restart_client_clock()
        self.cluster_log.shift(-self.now_s)
        if self._series:
            self._series.begin()

    async def disturb(self) -> None:
        """Inject the faults while the workloads run, and heal them."""
        run = self.run
        run.experiment = self.checkpoint() or run.experiment
        end_s = await run.begin()
        if not self._series:
            await self.play(run.schedule, end_s)
            return
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(end_when_spent, run, tasks.cancel_scope)
            await self.play(run.schedule, end_s)
            tasks.cancel_scope.cancel()
        self.cluster.faults.heal()

    async def before_fault(self, entry: Entry) -> float:
        """Let the workloads prepare for a fault. Returns the seconds that this took."""
        return await self.run.before_fault(entry)

    def inject(self, entry: Entry) -> FaultHandle | None:
        """Inject one fault of the schedule. Raises UnknownTarget or UnsupportedFault."""
        return self.run.inject(entry)

    async def recover(self) -> None:
        """Wait until the application is healthy, and let the workloads make their final checks."""
        await self._unless_stopped(self.run.recover())

    def outcome(self) -> Record:
        """Return the record of the current run, without the values of Secrets."""
        record = _redacted(self.run.record(), self.installation.redactor())
        if self._before_rollback:
            return evolve(self._before_rollback, rollback=record)
        return self._series.add_to(record, self.cluster_log) if self._series else record

    async def has_more_faults(self) -> bool:
        """Prepare a rollback or, in a series, hand the record over and prepare the next run."""
        series, installation, finished = self._series, self.installation, self.run
        if finished.upgrader.needs_rollback:
            self._before_rollback = self.outcome()
            await self._replace_run(ROLLBACK)
        elif series:
            series.remember(record := self.outcome(), self.cluster_log)
            await self._replace_run(None)
            self.run.experiment = await series.hand_over(record)
        if self.run is finished or self.run.experiment is None:
            return False
        self._stop_when_cancelled()
        # Reset the restart back-off, so that earlier crashes do not lengthen the next outage.
        for machine in self.cluster.faults.machines.values():
            machine.pods.forget_restarts()
        installation.update_record(application=Application.of(installation.objects()))
        await installation.find_primaries()
        self._restart_client_clock()
        return True

    async def _replace_run(self, experiment: Experiment | None) -> None:
        installation = self.installation
        self.run.end()
        self.cluster_log = ClusterLog()
        if installation.points:
            installation.points.begin_next_run()
        installation.client = installation.client and installation.client.for_next_run()
        self.run = FaultRun(installation, self._reads_left_s, experiment)
        await anyio.sleep(_GAP_S)

    async def resume_writes(self, audit: WriteAudit | None) -> bool:
        """After a run lost or duplicated writes, check that new writes work again.

        Call this method from the series' ``hand_over`` callback, between two runs.
        """
        wrong = (*audit.lost, *audit.duplicated) if audit else ()
        client = self.installation.client
        return await client.resume(wrong) if wrong and client else True

    def _restart_client_clock(self) -> None:
        """Tell the client that ``now_s`` is about to restart from 0."""
        if self.installation.client:
            self.installation.client.restart_clock()

    def _stop_when_cancelled(self) -> None:
        """In a series, let its ``cancelled`` callback end the current run."""

        async def stop_later(series: Series) -> None:
            await series.cancelled()
            self.stop()

        if self._series:
            self.run.state.start_task(partial(stop_later, self._series))

    async def _unless_stopped(self, phase: Awaitable[None]) -> None:
        """Await a phase. If it raises RunStopped, record the problem and skip all later phases."""
        try:
            await phase
        except RunStopped as stopped:
            self.run.state.stop_for(stopped.problem, stopped.object, stopped.waited_s)
            await anyio.sleep_forever()


def _redacted(record: Record, redactor: Redactor) -> Record:
    """Redact a record, except for the faults and the files from which later runs are planned."""
    logs = list(record.pod_logs)
    by_container: dict[str, list[int]] = {}
    for index, (_, container, _) in enumerate(logs):
        by_container.setdefault(container, []).append(index)
    for indexes in by_container.values():
        for index, text in zip(indexes, redactor.lines([logs[n][2] for n in indexes]), strict=True):
            logs[index] = (*logs[index][:2], text)
    return evolve(
        redactor.data(without_secret_data(evolve(record, pod_logs=()))),
        pod_logs=tuple(logs),
        schedule=record.schedule,
        group=record.group,
        title=record.title,
        disk_activity=record.disk_activity,
        saved_volumes=record.saved_volumes,
    )
