"""The set-up phase of a chaos run: starts the cluster, the application and the load generator."""

import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from random import Random
from typing import Any, Final

import anyio
from anyio.abc import TaskStatus
from attrs import evolve

from kube_actors.campaign import Check, check_failure, find_unknown_name
from kube_actors.campaign.runner import ClusterRun, CoalescingLoop, settle
from kube_actors.chaos.plan import (
    READY,
    Application,
    ClientFile,
    Group,
    Objects,
    Plan,
    Requests,
    WriteCheck,
    crashing_owned_pod,
    find_groups,
    find_links,
    pods_by_workload,
    replica_counts,
    state_of,
)
from kube_actors.chaos.record import (
    CheckFails,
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
)
from kube_actors.chaos.run.checks import offender
from kube_actors.chaos.run.clients import (
    FileClient,
    HttpClient,
    OperationLog,
    WorkloadClients,
    Writer,
    open_copies,
)
from kube_actors.chaos.run.containers import Containers
from kube_actors.chaos.run.dialer import Dialer
from kube_actors.chaos.run.helm import FailedInstall, Helm
from kube_actors.chaos.run.installation import all_objects, chart_admission, install
from kube_actors.chaos.run.load import Load
from kube_actors.chaos.run.logs import Logs
from kube_actors.chaos.run.placement import Placement, Rehearsal
from kube_actors.chaos.run.real_pods import (
    choose_disks,
    pod_faults,
    pod_network_of,
    real_nodes,
    spared_volumes,
    use_disks,
    write_back,
)
from kube_actors.chaos.run.storage import Storage
from kube_actors.chaos.run.subjects import await_answers, choose_subjects, explore_services
from kube_actors.chaos.run.survey import Survey
from kube_actors.chaos.run.timelines import Timelines
from kube_actors.cluster import Cluster, Timings
from kube_actors.host import is_skipping, real_time_only, skipped_time

_STABLE_S: Final = 10.0
_AUTOSCALER_S: Final = 20.0


class ApplicationRun(ClusterRun[Record]):
    """Installs a plan's application, and waits until it is healthy. A subclass injects faults."""

    def __init__(self, plan: Plan, seed: int) -> None:
        super().__init__(seed, real_time=plan.real_time, backend=plan.backend)
        self._plan = plan
        self._record = Record(seed)
        self._phase: Phase = "start"
        self._notes: list[Note] = []
        self._timelines, self._logs = Timelines(), Logs()
        self._writer: Writer | WorkloadClients | None = None
        self._has_prepared = False
        self._placement: Placement | None = None
        cluster = Cluster(**self._cluster_arguments()) if plan.real_time else None
        is_real = cluster and real_nodes(cluster)
        self._storage = Storage(all_objects(plan), "real" if is_real else "simulated")
        # A rehearsal would override the choices of a scheduler that the user has configured.
        if cluster and not plan.cluster.keys() & {"scheduler", "scheduler_plugins"}:
            self._placement = Placement(Rehearsal(seed, cluster.config.nodes, plan).execute())

    def execute(self) -> Record:
        """Execute the run, and then remove the host directories that backed its shared volumes."""
        try:
            return super().execute()
        finally:
            self._storage.remove_files()

    def _add(self, **observations: Any) -> None:
        self._record = evolve(self._record, **observations)

    def make_cluster(self) -> Cluster:
        """Create the cluster that the plan describes."""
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
        """Run ``main``, with a clock that jumps over idle time if the plan has ``skip_idle``."""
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
        """Handle a log record, saving any warning that virtual time cannot simulate something."""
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
        no_disks: NoDisks | None = None
        if nodes:
            self.tasks.start_soon(self._containers.watch_cpu)
            cluster.faults.seed_volumes(self.seed)  # In real time, the cluster's seed is random.
            cluster.properties.include_all_containers()
            self.tasks.start_soon(cluster.properties.watch)
            if isinstance(choice := choose_disks(plan, nodes), NoDisks):
                no_disks = choice
            else:
                self._storage.provisioner = choice
                no_disks = await use_disks(cluster.client, all_objects(plan), choice)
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
        if nodes and (plan.skip_idle or app.on_disks):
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
        """Install the application, and start watching its API objects."""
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
        # An autoscaler may not have scaled its workload to minReplicas yet.
        if objects.get("horizontalpodautoscalers"):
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
        """Wait until the Services answer.

        Returns the Services that the load generator must leave out, and the Services of which only
        some endpoints answered.
        """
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
        timeout_s = self._plan.first_write_timeout_s
        writer = self._writer = await (
            self._open_client_file(check)
            if isinstance(check, ClientFile)
            else self._open_requests(check)
        )
        if problem := await writer.begin(timeout_s):
            self._stop_for(problem, writer.subject, timeout_s)
            await anyio.sleep_forever()
        self._notes += (UnreadWorkload(*each) for each in writer.unread.items())

    async def _open_client_file(self, file: ClientFile) -> Writer | WorkloadClients:
        plan, objects, app = self._plan, self._mirror.objects, self._record.application
        if not app.workloads:
            raise ValueError("--client has nothing to talk to: the manifests have no pod")
        make_copy = await self.tasks.start(
            open_copies, file, plan.workload, self.cluster, plan.namespace, self._logs
        )
        writer: Writer | WorkloadClients
        if plan.workload:
            log = OperationLog(plan.workload, file.functions, self.seed)
            writer = WorkloadClients(file, log, make_copy, objects, Random(f"{self.seed}/locks"))
        else:
            tag = app.workloads[min(app.workloads)].object["metadata"]["uid"][:6]
            writer = Writer(file, FileClient(make_copy, objects), tag, lambda: self.now_s)
        writer.subject = self._survey.written_to(app)
        return writer

    async def _open_requests(self, requests: Requests) -> Writer:
        target = requests.write.target
        for probe in dict.fromkeys((target, requests.read.target)):
            self._load.route(probe, self._record.application, self._mirror.objects())
        # A UID follows the seed on virtual time, and is new in each real run.
        service = await self.cluster.client.get("services", target.service, target.namespace)
        tag = service["metadata"]["uid"][:6]
        writer = Writer(requests, HttpClient(requests, self._load), tag, lambda: self.now_s)
        writer.subject = target.service_name
        self._load.add_writes(target, writer.write)
        return writer

    async def _prepare_faults(self) -> None:
        """Before the faults, find the replica groups and their primaries from the pods' traffic.

        The run's clock restarts from 0 after this.
        """
        writer, survey = self._writer, self._survey
        app = self._record.application

        def groups() -> tuple[Group, ...]:
            found = find_groups(app, survey.ever, survey.lately, survey.dialled)
            # The Python programs of one application often share an image, without being replicas.
            return tuple(g for g in found if self._plan.real_time or len(g.workloads) == 1)

        if groups() or (writer and self._plan.real_time):
            await survey.measure(writer.burst if writer else None)
        self._add(groups=groups(), links=find_links(app, survey.ever, self._record.links))
        if writer:
            if self._plan.client and not self._load.has_targets:
                writer.subject = survey.written_to(app)
            if not self._has_prepared:
                behind = app.services.get(writer.subject, (writer.subject,))
                pods = sum(len(app.workloads[name].pods) for name in behind)
                is_round_robin = not self._plan.client
                await self._load.standbys.learn(writer.write, pods, is_round_robin=is_round_robin)
        if isinstance(writer, Writer):
            writer.restart_clock()
        self._has_prepared = True

    def _stop_for(self, problem: Problem, obj: str, waited_s: float | None = None) -> None:
        if self._record.stop is None:
            context = self._mirror.revision, self.cluster.faults.suspects()
            self._add(stop=Stop(problem, obj, self._phase, self.now_s, waited_s, *context))
        self.stop()

    def _follow_containers(self, plurals: set[str]) -> None:
        if "pods" in plurals:
            self._containers.follow(self._mirror.objects())

    async def _settle(self, checks: Sequence[Check]) -> None:
        async def problem() -> tuple[Problem, str] | None:
            if found := self._problem(checks):
                return found
            refusing = None if self._record.refused_starts else await self._load.refusing()
            return refusing and (RequestsFail(refusing[0]), refusing[1])

        timeout_s = self._plan.recover_s
        if found := await settle(problem, timeout_s=timeout_s, stable_s=_STABLE_S):
            obj = found[1] or offender(checks, self._mirror.objects())
            self._stop_for(found[0], obj, timeout_s)
            await anyio.sleep_forever()

    def _lost_pods(self, objects: Objects) -> list[str]:
        """Return the pods without a controller that are gone, if this is a run of the sweep.

        Nothing recreates these pods, so the run does not wait for them to recover. The sweep tries
        each single fault in turn; for any other run the list is empty.
        """
        counts = replica_counts(objects) if self._record.group else self._timelines.ready
        return [n for n in self._timelines.ready if n not in counts and n.startswith("pod/")]

    def _problem(self, checks: Sequence[Check]) -> tuple[Problem, str] | None:
        """Return the first reason why the application is not healthy, and the object concerned."""
        if self._record.lacks_majority:
            return None  # A store without a majority may keep any other workload down.
        objects, damaged = self._mirror.objects(), [m.pod for m in self._record.refused_starts]
        counts, lost = replica_counts(objects), self._lost_pods(objects)
        for name in {**self._timelines.ready, **counts}:
            ready, desired = counts.get(name, (0, 1))
            if ready < desired and name not in lost:
                pods = map(state_of, pods_by_workload(objects).get(name, ()))
                unready = [pod for pod in pods if pod.state != READY]
                others = [pod for pod in unready if pod.name not in damaged]
                if ready + len(unready) - len(others) < desired:
                    return NotReady(ready, desired, others[0] if others else None), name
        if self._phase == "recovery" and (crashing := crashing_owned_pod(objects)):
            return NotReady(0, 1, crashing), crashing.name
        writes = self._timelines.requests.get("API")
        if writes and not writes[-1][2]:
            return RequestsFail(), "API"
        if failing := self._load.failing(lost):
            return RequestsFail(failing[0]), failing[1]
        return (CheckFails(text), "") if (text := check_failure(checks, objects)) else None
