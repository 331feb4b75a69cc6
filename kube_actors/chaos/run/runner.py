"""One run of a chaos test: apply the manifests, inject faults under load, and await recovery."""

import logging
import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from functools import partial
from random import Random
from typing import Any, Final

import anyio
from anyio.abc import TaskStatus
from attrs import evolve

from kube_actors.api import Object, containers_of
from kube_actors.campaign import Check, check_failure, find_unknown_name
from kube_actors.campaign.runner import ClusterRun, CoalescingLoop, settle
from kube_actors.chaos.plan import (
    READY,
    Application,
    ClientFile,
    Experiment,
    Group,
    Objects,
    Plan,
    WriteCheck,
    combination,
    crashing_owned_pod,
    find_groups,
    has_members,
    name_of,
    pods_by_workload,
    replica_counts,
    rollout_steps_left,
    state_of,
    with_members,
)
from kube_actors.chaos.record import (
    CheckFails,
    Hit,
    Injection,
    NoDisks,
    Note,
    Notice,
    NotReady,
    Phase,
    Problem,
    Record,
    RequestsFail,
    Stop,
    UnreadWorkload,
    Withheld,
)
from kube_actors.chaos.run.checks import changed_object, offender
from kube_actors.chaos.run.clients import (
    HttpClient,
    ReadsLeft,
    StoreClient,
    Writer,
    open_file_client,
)
from kube_actors.chaos.run.containers import Containers
from kube_actors.chaos.run.dialer import Dialer
from kube_actors.chaos.run.helm import FailedInstall, Helm
from kube_actors.chaos.run.installation import all_objects, chart_admission, install
from kube_actors.chaos.run.load import Load
from kube_actors.chaos.run.logs import Logs
from kube_actors.chaos.run.placement import Placement, Rehearsal
from kube_actors.chaos.run.probation import Probation
from kube_actors.chaos.run.real_pods import (
    lacks_of,
    pod_faults,
    pod_network_of,
    real_nodes,
    spared_volumes,
    use_disks,
    why_no_disks,
    write_back,
)
from kube_actors.chaos.run.storage import Storage
from kube_actors.chaos.run.subjects import await_answers, choose_subjects, explore_services
from kube_actors.chaos.run.survey import Survey
from kube_actors.chaos.run.timelines import Timelines
from kube_actors.cluster import Cluster, Timings
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import (
    Drain,
    Entry,
    RolloutRestart,
    Schedule,
    UnknownTarget,
    UnsupportedFault,
)
from kube_actors.host import is_skipping, real_time_only, skipped_time, skipping_status

_TAIL_S: Final = 1.0
_STABLE_S: Final = 10.0
_AUTOSCALER_S: Final = 20.0
_LEAD_S, _LAST_WRITES = 3.0, 3
_PROBATION_POLL_S: Final = 5.0
"""Shorter than the kubelet's back-off, so that no crash loop hides between two polls."""
_ENDS: Final = ("simulate.kube-actors.dev/run-s", "simulate.kube-actors.dev/unhealthy-after-s")
_CRASHES: Final = ("kill", "container-exit", "oom-kill")


class ChaosRun(ClusterRun[Record]):
    """The run of a plan, which only records. A fork from its checkpoint takes an ``experiment``.

    ``reads_left_s`` says when the final reads of the plan's client may end.
    """

    def __init__(
        self, plan: Plan, seed: int, reads_left_s: ReadsLeft, experiment: Experiment | None = None
    ) -> None:
        super().__init__(seed, real_time=plan.real_time, backend=plan.backend)
        self._plan, self._reads_left_s, self._experiment = plan, reads_left_s, experiment
        self._record = Record(seed)
        self._name_run()
        self._phase: Phase = "start"
        self._notes: list[Note] = []
        self._timelines, self._logs = Timelines(), Logs()
        self._run_scopes: list[anyio.CancelScope] = []
        self._before: Objects = {}
        self._writer: Writer | None = None
        self._placement: Placement | None = None
        cluster = Cluster(**self._cluster_arguments()) if plan.real_time else None
        is_real = cluster and real_nodes(cluster)
        self._storage = Storage(all_objects(plan), "real" if is_real else "simulated")
        # A rehearsal would override the choices of a scheduler that the user has configured.
        if cluster and not plan.cluster.keys() & {"scheduler", "scheduler_plugins"}:
            self._placement = Placement(Rehearsal(seed, cluster.config.nodes, plan).execute())

    def execute(self) -> Record:
        """Make the run, and remove its files."""
        try:
            return super().execute()
        finally:
            self._storage.remove_files()

    def _add(self, **observations: Any) -> None:
        self._record = evolve(self._record, **observations)

    def _name_run(self) -> None:
        if experiment := self._experiment:
            self._add(group=experiment.group, title=experiment.title)

    def make_cluster(self) -> Cluster:
        """Return the plan's cluster."""
        arguments = self._cluster_arguments()
        if ours := [*chart_admission(self._plan), *self._storage.admission()]:
            arguments["admission"] = [*ours, *arguments.get("admission", ())]
        if self._plan.real_time:
            arguments["pod_network"] = pod_network_of(self._plan, arguments["pod_network"])
        return Cluster(**arguments)

    def _cluster_arguments(self) -> dict[str, Any]:
        plan = self._plan
        arguments: dict[str, Any] = {"masters": plan.masters, "nodes": plan.nodes}
        arguments |= {"pod_network": plan.pod_network, "timings": Timings(), **plan.cluster}
        is_fast = plan.skip_idle or not plan.real_time
        arguments["timings"] = evolve(arguments["timings"], lazy_leases=is_fast)
        if self._placement:
            plugins = arguments.get("scheduler_plugins", ())
            arguments["scheduler_plugins"] = [*plugins, self._placement.plugin]
        return arguments

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main``, on skipped time if the plan asks for that."""
        if not self._plan.skip_idle:
            super().drive(main)
            return
        with (
            skipped_time(lambda text: self._notes.append(Notice(text))),
            nullcontext() if self._plan.jumps else real_time_only(),
        ):
            if is_skipping() and self.backend == "asyncio":
                anyio.run(main, backend_options={"loop_factory": CoalescingLoop})
            else:
                super().drive(main)

    def logged(self, record: logging.LogRecord) -> None:
        """Also keep each note on what virtual time does not simulate."""
        super().logged(record)
        if text := getattr(record, "not_simulated", ""):
            self._notes.append(Notice(text))

    async def set_up(self) -> None:
        """Apply the manifests, and wait until they are ready."""
        plan, cluster = self._plan, self.cluster
        if cluster.wiring.address_note:
            self._notes.append(Notice(cluster.wiring.address_note))
        self._mirror, self._dialer = cluster.mirror(), Dialer(cluster)
        lag_s = cluster.config.timings.endpoint_lag_s
        self._load = Load(self._dialer, plan.load_rate, lag_s, Random(f"{self.seed}/load"))
        self._containers = Containers(cluster.faults.machines, self.tasks, self._logs)
        self._survey = Survey(cluster, self._mirror.objects)
        cluster.faults.listeners.append(self._load.fault_changed)
        if cluster.monitor:
            cluster.monitor.subscribe(lambda found: self._stop_for(found, found.object))
        nodes = real_nodes(cluster)
        no_disks: NoDisks | None = NoDisks("real time")
        if nodes:
            self.tasks.start_soon(self._containers.watch_cpu)
        if nodes and plan.skip_idle:
            self._storage.has_disks = (no_disks := why_no_disks(nodes)) is None
            no_disks = no_disks or await use_disks(cluster.client, all_objects(plan))
        await self._survey.start()
        await self._install()
        await self._await_start()
        left_out, uneven = await self._await_services()
        app = Application.of(objects := self._mirror.objects())
        self._add(application=app, real_pod_faults=pod_faults(cluster))
        if self._placement:
            self._notes += self._placement.finish(app)
        if nodes:
            self._notes += spared_volumes(app, objects, no_disks)
        if nodes and plan.skip_idle:
            await self.tasks.start(write_back, cluster)
        if plan.write_check:
            await self._begin_writes(plan.write_check)
        await self._survey.finish_start()
        await self._prepare_faults()
        if self._writer and plan.client:
            self._load.add_client(
                self._writer.subject, app, self._mirror.objects(), self._writer.write
            )
        objects, visits = self._mirror.objects(), self._record.visits
        self._load.aim(app, plan.probes, objects, left_out=left_out, partial=uneven, visits=visits)
        self._add(scripted=self._scripted())

    async def _install(self) -> None:
        """Install the application, and begin to follow its objects."""
        plan, client, storage = self._plan, self.cluster.client, self._storage
        objects, charts = all_objects(plan), plan.installed_charts
        await storage.prepare(client, [objects[n] for chart in charts for n in chart.span])
        if is_real := bool(real_nodes(self.cluster)):
            storage.provision(client, self.tasks)
        helm = Helm(self.cluster, plan.recover_s, plan.namespace)

        def follow_hooks(plurals: set[str]) -> None:
            helm.observe(self._mirror.objects())
            self._follow_containers(plurals)

        if charts:
            self._mirror.on_change = follow_hooks
            await self.tasks.start(self._follow)
        try:
            await install(plan, client, helm.install)
        except FailedInstall as failure:
            self._stop_for(failure.problem, failure.subject, self.now_s)
            await anyio.sleep_forever()
        if not is_real:
            await storage.simulate(client, has_programs=bool(plan.cluster.get("images")))
        await (self._mirror.catch_up() if charts else self.tasks.start(self._follow))

    async def _await_start(self) -> None:
        objects = self._mirror.objects()
        if misspelt := find_unknown_name((*self._plan.always, *self._plan.expect), objects):
            raise ValueError(misspelt)
        self._mirror.on_change = self._follow_containers
        if objects.get("horizontalpodautoscalers"):  # It may not have set its minimum yet.
            await anyio.sleep(_AUTOSCALER_S)
        await self._settle(self._plan.always)

    async def _follow(self, task_status: TaskStatus[None]) -> None:
        async with self._mirror.following():
            await self._mirror.catch_up()
            task_status.started()
            await anyio.sleep_forever()

    def _scripted(self) -> frozenset[str]:
        return frozenset(
            container["image"]
            for pod in self._mirror.objects().get("pods", ())
            for container in pod["spec"]["containers"]
            if self._dialer.is_scripted(pod, container["image"])
        )

    async def _await_services(self) -> tuple[set[str], set[str]]:
        """Wait until the Services answer. Returns those to leave out, and the uneven ones."""
        plan, objects = self._plan, self._mirror.objects
        subjects = choose_subjects(plan, objects(), self._dialer)
        self._notes += subjects.notes
        silent, waited_s = await await_answers(plan, subjects.services, self._load, objects)
        silences = {name: silence for (name, probe), silence in silent.items() if not probe}
        self._add(silences=silences, excluded=tuple(plan.excluded_services))
        for (_, probe), silence in silent.items():
            if probe:
                self._stop_for(RequestsFail(silence.reason), str(probe), round(waited_s))
                await anyio.sleep_forever()
        uneven = {name for name, silence in silences.items() if silence.answering}
        left_out = subjects.left_out | (silences.keys() - uneven)
        plain = [name for name, probe in subjects.services if not probe and name not in left_out]
        self._add(visits=await explore_services(plan, plain, self._load, objects()))
        return left_out, uneven

    async def _begin_writes(self, check: WriteCheck) -> None:
        plan, objects, app = self._plan, self._mirror.objects, self._record.application
        client: StoreClient
        if isinstance(check, ClientFile):
            if not app.workloads:
                raise ValueError("--client has nothing to talk to: the manifests have no pod")
            client = await self.tasks.start(
                open_file_client, check, self.cluster, plan.namespace, objects, self._logs
            )
            subject = self._survey.written_to(app)
            tag = app.workloads[min(app.workloads)].object["metadata"]["uid"][:6]
        else:
            target, client = check.write.target, HttpClient(check, self._load)
            for probe in dict.fromkeys((target, check.read.target)):
                self._load.route(probe, app, objects())
            # A UID follows the seed on virtual time, and is new in each real run.
            service = await self.cluster.client.get("services", target.service, target.namespace)
            subject, tag = target.service_name, service["metadata"]["uid"][:6]
        writer = self._writer = Writer(check, client, tag, lambda: self.now_s)
        writer.subject = subject
        if plan.requests and not plan.client:
            self._load.add_writes(plan.requests.write.target, writer.write)
        if problem := await writer.begin(plan.first_write_timeout_s):
            self._stop_for(problem, subject, plan.first_write_timeout_s)
            await anyio.sleep_forever()
        self._notes += (UnreadWorkload(*each) for each in writer.unread.items())

    async def _prepare_faults(self) -> None:
        """Find the groups of pods and their primaries. The run's clock starts again after this."""
        writer, survey = self._writer, self._survey
        app = self._record.application

        def groups() -> tuple[Group, ...]:
            found = find_groups(app, survey.ever, survey.lately)
            # The Python programs of one application often share an image, without being replicas.
            return tuple(g for g in found if self._plan.real_time or len(g.workloads) == 1)

        if groups() or (writer and self._plan.real_time):
            await survey.measure(writer.burst if writer else None)
        self._add(groups=groups())
        if writer:
            if self._plan.client and not self._load.has_targets:
                writer.subject = survey.written_to(app)
            writer.restart_clock()

    async def disturb(self) -> None:
        """Inject the faults while the load runs, and heal them."""
        plan, self._phase = self._plan, "faults"
        schedule = self._choose_schedule()
        self._add(schedule=schedule)
        self._probation = Probation(self._mirror.objects(), anyio.current_time(), self._may_crash)
        self._mirror.on_change = self._changed
        self._changed({"pods"})
        self._logs.mark()
        self._start_for_run(partial(self._load.run, self.tasks))
        self._start_for_run(partial(self._timelines.time_api, self, skip_idle=plan.skip_idle))
        if self._writer:
            self._start_for_run(self._writer.watch)
        if any(isinstance(entry.fault, Drain) for entry in schedule.entries):
            self._start_for_run(partial(self._timelines.watch_drains, self))
        endless = any(
            entry.for_s is None and entry.fault.spec.lasting for entry in schedule.entries
        )
        await self.play(schedule, schedule.end_s + (plan.duration_s if endless else _TAIL_S))

    def _start_for_run(self, work: Callable[[], Awaitable[None]]) -> None:
        """Start a task that ends with this run, although the cluster may go on to another."""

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

    async def recover(self) -> None:
        """Wait for the rollouts that the faults began and until all is well, then read back."""
        plan, self._phase = self._plan, "recovery"
        if any(isinstance(entry.fault, RolloutRestart) for entry in self._record.schedule.entries):
            await self._await_rollouts()
        await self._settle(plan.expect)
        if self._probation.has_seen_crash:
            await self._await_probation()
        if self._writer:
            self._load.stop()
            self._add(writes=await self._writer.read_back(plan.read_timeout_s, self._reads_left_s))
        self._load.close_count()
        await self._await_probation()

    async def _await_rollouts(self) -> None:
        """Wait until the rollouts end, or make no progress for ``recover_s``, as kubectl does."""

        async def steps_left() -> dict[str, int]:
            steps = rollout_steps_left(self._mirror.objects())
            return {name: count for name, count in steps.items() if name in self._timelines.pods}

        fewest = await steps_left()
        while left := await settle(steps_left, timeout_s=self._plan.recover_s, stable_s=0):
            moved = {name: n for name, n in left.items() if n < fewest.get(name, math.inf)}
            if not moved:
                self._add(unfinished=tuple(left))
                return
            fewest |= moved

    def _may_crash(self, pod: Object, image: str) -> bool:
        """Check whether a container runs a program, or a script that lets it end."""
        annotations = pod["metadata"].get("annotations", ())
        return not self._dialer.is_scripted(pod, image) or any(a in annotations for a in _ENDS)

    async def _await_probation(self) -> None:
        """Wait until the restarted servers have proved that they stay up, and all is well.

        A server that is still down or crashes again after ``recover_s`` has not recovered.
        """
        plan, probation = self._plan, self._probation
        deadline_s = anyio.current_time() + plan.recover_s
        while left_s := probation.left_s(anyio.current_time(), deadline_s, self._record.unfinished):
            await anyio.sleep(min(math.ceil(left_s), _PROBATION_POLL_S))
            is_late = anyio.current_time() >= deadline_s
            if is_late and (found := self._problem(())) and isinstance(found[0], NotReady):
                self._stop_for(*found, plan.recover_s)
                await anyio.sleep_forever()
        # The final reads stop the load, and may change what the user's checks look at.
        found = self._problem(() if self._writer else plan.expect)
        if found and (isinstance(found[0], NotReady) or not self._writer):
            await self._settle(plan.expect)

    async def lead_up_to(self, entry: Entry) -> float:
        """Rank the members again after earlier faults, and write just before a crash.

        A store that syncs a little later then has something to lose. During or right after another
        fault, a write could hang, and so part faults that belong together.
        """
        writer, began_s = self._writer, self.now_s
        ends_s = (each.end_s or math.inf for each in self.injections.values())
        if not writer or began_s < max(ends_s, default=-math.inf) + _LEAD_S:
            return 0.0
        steps: list[Callable[[], Awaitable[None]]] = []
        if self.injections and has_members(entry.fault):
            steps.append(partial(self._survey.measure, writer.burst))
        if self._plan.real_time and entry.fault.name in _CRASHES:
            steps.append(partial(writer.burst, _LAST_WRITES))
        for step in steps:
            await self._await_briefly(step)
        return self.now_s - began_s

    async def _await_briefly(self, work: Callable[[], Awaitable[None]]) -> None:
        """Work that takes longer goes on, since a write must not be cancelled."""

        async def run() -> None:
            await work()
            done.set()

        done = anyio.Event()
        self._start_for_run(run)
        with anyio.move_on_after(_LEAD_S):
            await done.wait()

    def inject(self, entry: Entry) -> FaultHandle:
        """Inject one entry, and record it if the injector rejects it."""
        try:
            fault = entry.fault
            if has_members(fault):
                app = Application.of(self._mirror.objects())
                fault = with_members(fault, app, self._survey.lately)
            return super().inject(evolve(entry, fault=fault))
        except (UnknownTarget, UnsupportedFault) as error:
            withheld = Withheld(entry, isinstance(error, UnsupportedFault), str(error))
            self._add(withheld=(*self._record.withheld, withheld))
            raise

    def outcome(self) -> Record:
        """Collect the observations."""
        cluster, timelines, objects = self.cluster, self._timelines, self._mirror.objects()
        end_s = self.now_s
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
            found.append(Injection(hit, str(handle), tuple(handle.warnings), handle.error))
        return found

    def _stop_for(self, problem: Problem, obj: str, waited_s: float | None = None) -> None:
        if self._record.stop is None:
            context = self._mirror.revision, self.cluster.faults.suspects()
            self._add(stop=Stop(problem, obj, self._phase, self.now_s, waited_s, *context))
        self.stop()

    def _changed(self, plurals: set[str]) -> None:
        objects = self._mirror.objects()
        self._timelines.changed(self.now_s, plurals, objects, self._record.application)
        if "pods" in plurals:
            self._load.pods_changed(objects)
            self._containers.follow(objects)
            self._probation.follow(objects, anyio.current_time())
        if "endpointslices" in plurals:
            self._load.endpoints_changed(objects)
        # No manifest can keep a pod ready through a restart of all.
        always = () if self._record.is_preparation or self._phase == "start" else self._plan.always
        if text := check_failure(always, objects):
            self._stop_for(CheckFails(text), changed_object(self._before, objects))
        self._before = objects

    def _follow_containers(self, plurals: set[str]) -> None:
        if "pods" in plurals:
            self._containers.follow(self._mirror.objects())

    async def _settle(self, checks: Sequence[Check], stable_s: float = _STABLE_S) -> None:
        async def problem() -> tuple[Problem, str] | None:
            return self._problem(checks)

        timeout_s = self._plan.recover_s
        if found := await settle(problem, timeout_s=timeout_s, stable_s=stable_s):
            obj = found[1] or offender(checks, self._mirror.objects())
            self._stop_for(found[0], obj, timeout_s)
            await anyio.sleep_forever()

    def _lost_pods(self, objects: Objects) -> list[str]:
        """Return the bare pods that the sweep has deleted, which are not waited for."""
        counts = replica_counts(objects) if self._record.group else self._timelines.ready
        return [n for n in self._timelines.ready if n not in counts and n.startswith("pod/")]

    def _problem(self, checks: Sequence[Check]) -> tuple[Problem, str] | None:
        """Return what is not well, and with which object."""
        objects = self._mirror.objects()
        counts, lost = replica_counts(objects), self._lost_pods(objects)
        for name in {**self._timelines.ready, **counts}:
            ready, desired = counts.get(name, (0, 1))
            if ready < desired and name not in lost:
                pods = map(state_of, pods_by_workload(objects).get(name, ()))
                pod = next((pod for pod in pods if pod.state != READY), None)
                return NotReady(ready, desired, pod), name
        if self._phase == "recovery" and (crashing := crashing_owned_pod(objects)):
            return NotReady(0, 1, crashing), crashing.name
        writes = self._timelines.requests.get("API")
        if writes and not writes[-1][2]:
            return RequestsFail(), "API"
        if failing := self._load.failing(lost):
            return RequestsFail(failing[0]), failing[1]
        return (CheckFails(text), "") if (text := check_failure(checks, objects)) else None
