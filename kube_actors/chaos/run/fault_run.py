"""One run on an installation: injects faults under its workloads, and records what happens."""

from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.campaign import check_failure
from kube_actors.chaos.plan import (
    CORRUPTION,
    DAMAGING,
    ROLLBACK,
    Application,
    Experiment,
    Objects,
    Packets,
    combination,
    disk_points_of,
    first_start_entries,
    has_members,
    has_upgrade,
    named_disk_faults,
    rollout_steps_left,
    with_members,
)
from kube_actors.chaos.record import CheckFails, Hit, HookFails, Injection, Record, Withheld
from kube_actors.chaos.run.clients.data_client import ReadsLeft
from kube_actors.chaos.run.health import changed_object
from kube_actors.chaos.run.installation import Installation
from kube_actors.chaos.run.logs import gaps_of, lines_of
from kube_actors.chaos.run.real_pods import file_kinds, real_nodes
from kube_actors.chaos.run.recovery import Recovery
from kube_actors.chaos.run.run_state import RunState
from kube_actors.chaos.run.timelines import Timelines
from kube_actors.chaos.run.upgrade import Upgrader
from kube_actors.chaos.run.volume_archive import VolumeArchive
from kube_actors.chaos.run.workloads.api_writes import ApiWrites
from kube_actors.chaos.run.workloads.data_check import DataCheck
from kube_actors.chaos.run.workloads.load import Load
from kube_actors.chaos.run.workloads.workload import Workload
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import (
    DiskPoint,
    Drain,
    Entry,
    Fault,
    Rollback,
    Schedule,
    UnknownTarget,
    UnsupportedFault,
    Upgrade,
)

_TAIL_S: Final = 1.0


class FaultRun:
    """The faults, the workloads and the observations of one run. No other run uses this object.

    It records logs and container exits from its creation on, so create the first run before the
    application starts. Then call ``begin``, ``inject`` for each fault, ``recover`` and ``record``.

    Attributes:
        experiment: The run's faults and their name. Without it, ``begin`` takes the plan's faults.
        schedule: The faults that ``begin`` chose.
        load: The workload that sends the steady requests.
        upgrader: Carries out the run's upgrade or, in the run after an upgrade, the rollback.
    """

    def __init__(
        self,
        installation: Installation,
        reads_left_s: ReadsLeft,
        experiment: Experiment | None = None,
    ) -> None:
        self._installation, self._plan = installation, installation.plan
        self.experiment = experiment
        planned = (experiment.schedule if experiment else self._plan.schedule) or Schedule()
        # These faults decide what is installed and how, so even a failed start's replay needs them.
        is_needed_at_start = has_upgrade(planned) or disk_points_of(planned)
        self.schedule = planned if is_needed_at_start else Schedule()
        self.state = state = RunState(installation)
        self.load = Load(state)
        self.upgrader = Upgrader(state, is_upgraded=experiment is ROLLBACK)
        self._workloads: list[Workload] = [self.load, ApiWrites(state)]
        if self._plan.write_check:
            self._workloads.append(DataCheck(state, self.load, reads_left_s))
        self._timelines = Timelines()
        self._logs = [installation.logs.new_section()]
        self._containers = installation.containers.new_events()
        self._archive = self._plan.volume_copies and VolumeArchive(self._plan.volume_copies)
        if self._archive:
            installation.cluster.faults.real_volumes.save_after_faults(self._archive.add)
        self._recovery: Recovery | None = None
        self._uninjected_entries: list[Withheld] = []
        self._last_objects: Objects = {}
        self._member_ranks_at_disk_damage: tuple[Packets, tuple[str, ...]] | None = None
        """The packets and the holders of Leases that ranked the members when a disk was damaged."""
        self._is_at_disk_point = False
        """True between a ``DiskPoint`` and the next fault, which must not be delayed."""

    async def begin(self) -> float:
        """At time 0, choose the ``schedule``, and start the observers and the workloads.

        Returns the time at which to heal all faults.
        """
        installation, state = self._installation, self.state
        state.phase, self.schedule = "faults", self._choose_schedule()
        is_sweep = bool(self.experiment and self.experiment.group)
        self._recovery = Recovery(state, self._timelines, self._workloads, is_sweep=is_sweep)
        installation.mirror.on_change = self._changed
        installation.cluster.faults.listeners.append(self._fault_changed)
        self._changed({"pods"})
        # The size limit applies to each section, so noisy start-up logs crowd out no later line.
        self._logs.append(installation.logs.new_section())
        for workload in self._workloads:
            await workload.begin(self.schedule)
        entries = self.schedule.entries
        if any(isinstance(entry.fault, Drain) for entry in entries):
            state.start_task(partial(self._timelines.watch_drains, state))
        is_endless = any(entry.for_s is None and entry.fault.spec.lasting for entry in entries)
        end_s = self.schedule.end_s + (self._plan.duration_s if is_endless else _TAIL_S)
        return max(end_s, self.experiment.hold_s if self.experiment else 0.0)

    def _choose_schedule(self) -> Schedule:
        if self.experiment:
            return self.experiment.schedule
        if self._plan.schedule is not None:
            return self._plan.schedule
        known, masters = self._installation.record, self._installation.cluster.config.masters
        app, inside = known.application, known.real_pod_faults
        return combination(
            self._plan, known.seed, app, masters, known.scripted, inside, known.groups
        )

    @property
    def _is_preparation(self) -> bool:
        has_begun = self.state.phase != "start"
        return has_begun and self.experiment is not None and self.experiment.is_preparation

    def _changed(self, plurals: set[str]) -> None:
        installation, state = self._installation, self.state
        objects = installation.objects()
        self._timelines.changed(state.now_s, plurals, objects, installation.record.application)
        for listener in state.on_change:
            listener(plurals)
        installation.changed(plurals)
        if self._recovery and "pods" in plurals:
            self._recovery.pods_changed(objects)
        # Skip --always where no manifest could satisfy it, as in a restart of all pods.
        if text := check_failure(() if self._is_preparation else self._plan.always, objects):
            state.stop_for(CheckFails(text), changed_object(self._last_objects, objects))
        self._last_objects = objects

    def _fault_changed(self, handle: FaultHandle) -> None:
        for listener in self.state.on_fault:
            listener(handle)

    async def before_fault(self, entry: Entry) -> float:
        """Let the workloads prepare for a fault. Returns the seconds that this took."""
        began_s, points = self.state.now_s, self._installation.points
        if self._is_done(entry):
            return 0.0
        if points and isinstance(entry.fault, DiskPoint):
            alternatives = self._alternatives_to(entry.fault)
            point = await points.reach([entry.fault, *alternatives], self._installation.client)
            points.note(point, self.state.now_s)
            if point in alternatives:
                self.experiment, self.schedule = alternatives[point], alternatives[point].schedule
        elif not self._is_at_disk_point:
            for workload in self._workloads:
                await workload.before_fault(entry)
        return self.state.now_s - began_s

    def _alternatives_to(self, point: DiskPoint) -> dict[DiskPoint, Experiment]:
        """Return the other points at which the run may stop, each with its experiment."""
        if self.experiment is None or point is not disk_points_of(self.schedule)[-1]:
            return {}
        return {disk_points_of(each.schedule)[-1]: each for each in self.experiment.alternatives}

    def _is_done(self, entry: Entry) -> bool:
        """Check whether an entry was carried out during the installation."""
        return any(entry is each for each in first_start_entries(self.schedule))

    def inject(self, entry: Entry) -> FaultHandle | None:
        """Inject one fault. Records and raises UnknownTarget or UnsupportedFault.

        Returns None for an entry that leaves nothing to inject, such as a ``DiskPoint``.
        """
        if self._is_done(entry):
            return None
        was_at_point, self._is_at_disk_point = (
            self._is_at_disk_point,
            isinstance(entry.fault, DiskPoint),
        )
        if self._is_at_disk_point:
            return None
        try:
            return self._inject(entry)
        finally:
            if was_at_point and self._installation.points:
                self._installation.points.watch("recovery")

    def _inject(self, entry: Entry) -> FaultHandle:
        installation, fault = self._installation, entry.fault
        if installation.points:
            fault = installation.points.aimed(fault, installation.objects())
        try:
            if isinstance(fault, Upgrade | Rollback):
                return self.upgrader.start(fault)
            if has_members(fault):
                fault = self._resolve_members(fault)
            handle = installation.cluster.faults.inject(fault, entry.for_s)
        except (UnknownTarget, UnsupportedFault) as error:
            self._uninjected_entries.append(
                Withheld(entry, isinstance(error, UnsupportedFault), str(error))
            )
            raise
        if self._recovery and fault.name in DAMAGING and real_nodes(installation.cluster):
            self._recovery.damage.add(handle.targets, installation.objects())
        for workload in self._workloads:
            workload.after_fault(entry)
        return handle

    def _resolve_members(self, fault: Fault) -> Fault:
        """Resolve a fault's member numbers. From the first damage to a disk on, they stay fixed.

        A damaged primary often steps down, and the faults that follow must still find it.
        """
        app = Application.of(self._installation.objects())
        packets, leaders = self._member_ranks_at_disk_damage or (
            self._installation.survey.lately,
            app.leaders,
        )
        if fault.name in DAMAGING:
            self._member_ranks_at_disk_damage = packets, leaders
        return with_members(fault, evolve(app, leaders=leaders), packets)

    async def recover(self) -> None:
        """After the faults, wait for the application to recover. Raises RunStopped."""
        assert self._recovery is not None
        if self._is_at_disk_point and self._installation.points:  # No fault has followed the point.
            self._installation.points.watch("idle")
        await self.upgrader.wait()
        self.state.phase = "recovery"
        await self._recovery.wait(self.schedule)
        if CORRUPTION in named_disk_faults(self._plan):
            installation = self._installation
            kinds = await file_kinds(installation.cluster, installation.objects())
            app = evolve(installation.record.application, file_kinds=kinds)
            installation.update_record(application=app)

    def end(self) -> None:
        """Stop this run's tasks and observers, so that the installation can serve another run."""
        self.state.cancel_tasks()
        self._installation.mirror.on_change = self._installation.changed
        self._installation.cluster.faults.listeners.remove(self._fault_changed)

    def record(self) -> Record:
        """Return the record of everything that the run observed."""
        installation, state, timelines = self._installation, self.state, self._timelines
        cluster, objects, end_s = installation.cluster, installation.objects(), state.now_s
        origin_s, epoch_s = anyio.current_time() - end_s, cluster.system.clock.now() - end_s
        events = list(installation.mirror.resources.get(("", "events"), {}).values())
        record = evolve(
            installation.describe(has_started=state.phase != "start"),
            schedule=self.schedule,
            is_preparation=self._is_preparation,
            end_s=end_s,
            epoch_s=epoch_s,
            stop=state.stop,
            objects={**objects, "events": events},
            injections=self._injections(end_s),
            withheld=tuple(self._uninjected_entries),
            saved_volumes=self._archive.saved(origin_s) if self._archive else (),
            totals=state.log.evidence(),
            errors=tuple(state.log.errors),
            ready=timelines.ready,
            pods=timelines.pods,
            holdups=timelines.holdups,
            refused_starts=tuple(state.refused_starts.values()),
            exits=self._containers.exits(origin_s, epoch_s),
            cpu_waits=self._containers.cpu_waits(origin_s),
            pod_logs=lines_of(self._logs, origin_s),
            log_gaps=gaps_of(self._logs, origin_s),
        )
        if self.experiment:
            record = evolve(record, group=self.experiment.group, title=self.experiment.title)
        if recovery := self._recovery:
            rolling = rollout_steps_left(objects)
            problem = state.stop and state.stop.problem
            has_timed_out = isinstance(problem, HookFails) and problem.has_waited_for_pods
            unfinished = tuple(n for n in rolling if has_timed_out or n in recovery.unfinished)
            record = evolve(record, unfinished=unfinished, lost_pods=recovery.lost_pods(objects))
        for workload in reversed(self._workloads):
            record = workload.add_to(record)
        return self.upgrader.add_to(record)

    def _injections(self, end_s: float) -> tuple[Injection, ...]:
        found = []
        for each in self.state.log.injections.values():
            handle, until_s = each.handle, end_s if each.end_s is None else each.end_s
            hit = Hit(each.begin_s, until_s, handle.fault, (*handle.targets, *handle.peers))
            warnings, losses = tuple(handle.warnings), tuple(handle.losses)
            found.append(Injection(hit, str(handle), warnings, handle.error, losses))
        return tuple(found)
