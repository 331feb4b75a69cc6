"""One run of a chaos test: injects faults under load, and returns the record of what happened."""

import math
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.api import Object, containers_of
from kube_actors.campaign import check_failure
from kube_actors.chaos.plan import (
    DAMAGING,
    Application,
    Experiment,
    Objects,
    Plan,
    combination,
    has_members,
    name_of,
    rollout_steps_left,
    with_members,
)
from kube_actors.chaos.record import (
    CheckFails,
    Hit,
    Injection,
    Notice,
    Record,
    Withheld,
)
from kube_actors.chaos.run.checks import changed_object
from kube_actors.chaos.run.clients import ReadsLeft, WorkloadClients, Writer
from kube_actors.chaos.run.real_pods import lacks_of, real_nodes
from kube_actors.chaos.run.recovery import RecoveringRun
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import (
    Drain,
    Entry,
    Schedule,
    UnknownTarget,
    UnsupportedFault,
)
from kube_actors.host import is_skipping, skipping_status

_TAIL_S: Final = 1.0
_LEAD_S, _LAST_WRITES = 3.0, 3
_CALM_BURSTS: Final = 5
"""The number of bursts of concurrent operations in a run without faults."""
_UNDER_WAY_S: Final = 0.01
"""The delay from the start of a burst to the fault, so that operations are in flight."""
_BURST_LAG_S, _BURST_LEAD_S = 0.5, 2.0
_CRASHES: Final = ("kill", "container-exit", "oom-kill", "disk-corrupt")


class ChaosRun(RecoveringRun):
    """Injects the faults of a plan or an ``experiment``, and records the run without judging it.

    Several runs may be forked from one started application. Each then gets its experiment when it
    is forked. ``reads_left_s`` says for how much longer to read the data back after the faults.
    """

    def __init__(
        self, plan: Plan, seed: int, reads_left_s: ReadsLeft, experiment: Experiment | None = None
    ) -> None:
        super().__init__(plan, seed, reads_left_s)
        self._experiment = experiment
        self._run_scopes: list[anyio.CancelScope] = []
        self._before: Objects = {}
        self._name_run()

    def _name_run(self) -> None:
        if experiment := self._experiment:
            self._add(group=experiment.group, title=experiment.title)

    async def disturb(self) -> None:
        """Inject the faults while the load runs, and heal them."""
        plan, self._phase = self._plan, "faults"
        schedule = self._choose_schedule()
        self._add(schedule=schedule)
        self._begin_probation()
        self._mirror.on_change = self._changed
        self._changed({"pods"})
        self._logs.mark()
        self._start_for_run(partial(self._load.run, self.tasks))
        self._start_for_run(partial(self._timelines.time_api, self, skip_idle=plan.skip_idle))
        if isinstance(self._writer, Writer):
            self._start_for_run(self._writer.watch)
        if self._writer and plan.client and not schedule.entries:
            for _ in range(_CALM_BURSTS):
                await self._writer.overlap()
        if any(isinstance(entry.fault, Drain) for entry in schedule.entries):
            self._start_for_run(partial(self._timelines.watch_drains, self))
        endless = any(
            entry.for_s is None and entry.fault.spec.lasting for entry in schedule.entries
        )
        await self.play(schedule, schedule.end_s + (plan.duration_s if endless else _TAIL_S))

    def _start_for_run(self, work: Callable[[], Awaitable[None]]) -> None:
        """Start a task that is cancelled when this run ends, even if the cluster is then reused."""

        async def run(scope: anyio.CancelScope) -> None:
            with scope:
                await work()

        self._run_scopes.append(anyio.CancelScope())
        self.tasks.start_soon(run, self._run_scopes[-1])

    def _choose_schedule(self) -> Schedule:
        if experiment := self.checkpoint() or self._experiment:
            self._experiment = experiment
            self._name_run()
            self._add(is_preparation=experiment.is_preparation)
            return experiment.schedule
        if self._plan.schedule is not None:
            return self._plan.schedule
        record, masters = self._record, self.cluster.config.masters
        app, inside = record.application, record.real_pod_faults
        return combination(
            self._plan, self.seed, app, masters, record.scripted, inside, record.groups
        )

    async def lead_up_to(self, entry: Entry) -> float:
        """Before injecting a fault, find the current primary again; before a crash, also write.

        The writes give a store that syncs with a delay some data to lose. Nothing is done during or
        right after another fault: a write could hang, and so separate faults that were meant to
        overlap. Returns the seconds that these preparations took.
        """
        writer, began_s = self._writer, self.now_s
        ends_s = (each.end_s or math.inf for each in self.injections.values())
        if not writer or began_s < max(ends_s, default=-math.inf) + _LEAD_S:
            return 0.0
        steps: list[Callable[[], Awaitable[None]]] = []
        if self.injections and has_members(entry.fault):
            steps.append(partial(self._survey.measure, writer.burst))
        if self._plan.real_time and entry.fault.name in _CRASHES and isinstance(writer, Writer):
            steps.append(partial(writer.burst, _LAST_WRITES))
        if self._plan.client:
            steps.insert(0, partial(writer.overlap, keeps_lock=True))
        for step in steps:
            await self._await_briefly(step)
        if self._plan.client:
            self._start_for_run(writer.overlap)
            await anyio.sleep(_UNDER_WAY_S)
        return self.now_s - began_s

    async def _send_bursts(self, writer: Writer | WorkloadClients, for_s: float | None) -> None:
        """Send bursts of client operations just after a fault begins, and around its end."""
        began_s = anyio.current_time()
        await self.cluster.faults.await_links()
        await anyio.sleep(_BURST_LAG_S)
        self._start_for_run(partial(writer.overlap, keeps_lock=True))
        for offset_s in (for_s - _BURST_LEAD_S, for_s + _BURST_LAG_S) if for_s else ():
            if offset_s > _BURST_LAG_S:
                await anyio.sleep_until(began_s + offset_s)
                self._start_for_run(writer.overlap)

    async def _await_briefly(self, work: Callable[[], Awaitable[None]]) -> None:
        """Wait a short time for ``work``. If it takes longer, it continues in the background.

        It is not cancelled, since a write must run to its end.
        """

        async def run() -> None:
            await work()
            done.set()

        done = anyio.Event()
        self._start_for_run(run)
        with anyio.move_on_after(_LEAD_S):
            await done.wait()

    def inject(self, entry: Entry) -> FaultHandle:
        """Inject one fault of the schedule, and record it if the injector rejects the fault."""
        try:
            fault = entry.fault
            if has_members(fault):
                app = Application.of(self._mirror.objects())
                fault = with_members(fault, app, self._survey.lately)
            handle = super().inject(evolve(entry, fault=fault))
        except (UnknownTarget, UnsupportedFault) as error:
            withheld = Withheld(entry, isinstance(error, UnsupportedFault), str(error))
            self._add(withheld=(*self._record.withheld, withheld))
            raise
        if fault.name in DAMAGING and real_nodes(self.cluster):
            self._damage.add(handle.targets, self._mirror.objects())
        if self._writer and self._plan.client:
            self._start_for_run(partial(self._send_bursts, self._writer, entry.for_s))
        return handle

    def outcome(self) -> Record:
        """Return the record of everything that the run observed."""
        cluster, timelines, objects = self.cluster, self._timelines, self._mirror.objects()
        end_s, writer = self.now_s, self._writer
        origin_s, epoch_s = anyio.current_time() - end_s, cluster.system.clock.now() - end_s
        images = {c["image"] for pod in objects.get("pods", ()) for c in containers_of(pod["spec"])}
        events, rolling = self._events(), rollout_steps_left(objects)
        services = {
            each["spec"].get("clusterIP"): name_of(each) for each in objects.get("services", ())
        }
        notices = map(Notice, skipping_status().notes if self._plan.skip_idle else ())
        return evolve(
            self._record,
            end_s=end_s,
            epoch_s=epoch_s,
            objects={**objects, "events": events},
            injections=tuple(self._injections(end_s)),
            totals=self.evidence(),
            ready=timelines.ready,
            pods=timelines.pods,
            holdups=timelines.holdups,
            exits=self._containers.exits(origin_s, epoch_s),
            unfinished=tuple(name for name in self._record.unfinished if name in rolling),
            lost_pods=tuple(self._lost_pods(objects)),
            traffic=self._load.traffic(),
            requests=timelines.requests | self._load.probe_requests(),
            operations=writer.history(origin_s) if isinstance(writer, WorkloadClients) else None,
            properties=tuple(cluster.properties.results),
            history=cluster.properties.history(),
            has_monitor=bool(cluster.monitor),
            refusals=tuple(cluster.scripted_refusals()),
            pod_logs=self._logs.lines(origin_s),
            log_gaps=tuple(self._logs.gaps(origin_s)),
            addresses={ip: name for ip, name in services.items() if ip not in (None, "", "None")}
            | self._containers.addresses,
            errors=tuple(self.errors),
            stalls=tuple(self._load.stalls),
            cpu_waits=self._containers.cpu_waits(origin_s),
            real_nodes=frozenset(node.name for node in real_nodes(cluster)),
            programs=frozenset(filter(self._dialer.runs, images)),
            scripted=self._scripted() if self._phase == "start" else self._record.scripted,
            has_skipped=self._plan.skip_idle and self._plan.jumps and is_skipping(),
            lacks=lacks_of(cluster) if self._phase == "start" else {},
            notes=(*self._storage.notes, *self._notes, *notices),
        )

    def _events(self) -> list[Object]:
        return list(self._mirror.resources.get(("", "events"), {}).values())

    def _injections(self, end_s: float) -> list[Injection]:
        found = []
        for each in self.injections.values():
            handle, until_s = each.handle, end_s if each.end_s is None else each.end_s
            hit = Hit(each.begin_s, until_s, handle.fault, (*handle.targets, *handle.peers))
            warnings, losses = tuple(handle.warnings), tuple(handle.losses)
            found.append(Injection(hit, str(handle), warnings, handle.error, losses))
        return found

    def _changed(self, plurals: set[str]) -> None:
        objects = self._mirror.objects()
        self._timelines.changed(self.now_s, plurals, objects, self._record.application)
        if "pods" in plurals:
            self._load.pods_changed(objects)
            self._containers.follow(objects)
            self._follow_recovery(objects)
        if "endpointslices" in plurals:
            self._load.endpoints_changed(objects)
        # Skip --always where no manifest could satisfy it, as in a restart of all pods.
        always = () if self._record.is_preparation or self._phase == "start" else self._plan.always
        if text := check_failure(always, objects):
            self._stop_for(CheckFails(text), changed_object(self._before, objects))
        self._before = objects
