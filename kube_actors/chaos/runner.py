"""One run of a chaos test: apply the manifests, inject faults under load, and await recovery."""

import logging
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from random import Random
from typing import Any, Final

import anyio
from anyio.abc import TaskStatus
from attrs import evolve

from kube_actors.api import StatusError
from kube_actors.campaign import Check, check_failure, find_unknown_name
from kube_actors.campaign.runner import ClusterRun, CoalescingLoop, settle
from kube_actors.chaos import application, real_pods
from kube_actors.chaos.application import READY, WORKLOAD_PLURALS, Application, Objects
from kube_actors.chaos.checks import (
    changed_object,
    check_history,
    exceeded_limits,
    mishandled_writes,
    offender,
    violated_properties,
)
from kube_actors.chaos.diagnosis import why_not_ready
from kube_actors.chaos.dialer import Dialer
from kube_actors.chaos.events import event_lines
from kube_actors.chaos.experiments import Experiment, combination
from kube_actors.chaos.hazards import find_hazards
from kube_actors.chaos.load import Load, require_port
from kube_actors.chaos.machine_trouble import describe_stall, spoiling_stall, unstartable
from kube_actors.chaos.misses import may_miss
from kube_actors.chaos.monitors import watch_drains, write_canary
from kube_actors.chaos.outage_causes import describe_state
from kube_actors.chaos.placement import Placement, Rehearsal
from kube_actors.chaos.plan import Limits, Plan, Requests
from kube_actors.chaos.pod_logs import PodLogs
from kube_actors.chaos.result import Hazard, Hit, Result
from kube_actors.chaos.signals import read_signals
from kube_actors.chaos.storage import simulate_provisioners
from kube_actors.chaos.subjects import await_answers, choose_subjects
from kube_actors.chaos.unused_input import ignored_annotations
from kube_actors.chaos.writer import Unchecked, Writer
from kube_actors.client import Client, objects_of
from kube_actors.cluster import Cluster, Timings
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import (
    Drain,
    Entry,
    RolloutRestart,
    UnknownTarget,
    UnsupportedFault,
)
from kube_actors.host import is_skipping, skipped_time, skipping_status
from kube_actors.invariants import Violation

_TAIL_S: Final = 1.0
_KERNEL_TIMERS: Final = (
    "TIME_WAIT, conntrack and ARP entries expire on the machine's clock: if an outage may "
    "depend on one, measure it again with --real-time"
)
_STABLE_S: Final = 10.0
_AUTOSCALER_S: Final = 20.0
_RATE: Final = 10.0
_FIRST_WRITE_S: Final = 60.0


async def _apply(plan: Plan, client: Client) -> None:
    """Apply the manifests, after the namespaces that they use and do not define."""
    manifests = objects_of(plan.manifests)
    used = {(obj.get("metadata") or {}).get("namespace") or plan.namespace for obj in manifests}
    for name in sorted(used - {"default"}, key=str):
        await client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    await client.apply(plan.manifests, namespace=plan.namespace)
    for probe in plan.probes:
        require_port(probe, await client.get("services", probe.service, probe.namespace))
    for request in (plan.requests.write, plan.requests.read) if plan.requests else ():
        target = request.target
        try:
            service = await client.get("services", target.service, target.namespace)
        except StatusError as error:
            raise ValueError(f"--requests: {target}: {error.message}") from None
        require_port(target, service, "--requests:")


class ChaosRun(ClusterRun[Result]):
    """The run of a plan. A fork from its checkpoint takes an ``experiment`` as its request.

    With ``may_miss``, a written fault may find no target, as a generated one may. With
    ``may_lose_pods``, a bare pod that was deleted need not come back.
    """

    def __init__(
        self,
        plan: Plan,
        seed: int,
        *,
        may_miss: bool = False,
        may_lose_pods: bool = False,
        experiment: Experiment | None = None,
    ) -> None:
        super().__init__(seed, real_time=plan.real_time, backend=plan.backend)
        self._rejected: list[str] = []
        self._plan, self._result = plan, Result(seed, group=experiment.group if experiment else "")
        self._may_miss, self._may_lose_pods = may_miss, may_lose_pods
        self._experiment = experiment
        self._before: Objects = {}
        self._writer: Writer | None = None
        self._placement: Placement | None = None
        self._kill_warnings: list[str] = []
        # A rehearsal would override the choices of a scheduler that the user has configured.
        if plan.real_time and not plan.cluster.keys() & {"scheduler", "scheduler_plugins"}:
            nodes = self.make_cluster().config.nodes
            self._placement = Placement(Rehearsal(seed, nodes, partial(_apply, plan)).execute())

    def make_cluster(self) -> Cluster:
        """Return the plan's cluster."""
        plan = self._plan
        arguments: dict[str, Any] = {"masters": plan.masters, "nodes": plan.nodes}
        arguments |= {"pod_network": plan.pod_network, "timings": Timings(), **plan.cluster}
        is_fast = plan.skip_idle or not plan.real_time
        arguments["timings"] = evolve(arguments["timings"], lazy_leases=is_fast)
        if self._placement:
            plugins = arguments.get("scheduler_plugins", ())
            arguments["scheduler_plugins"] = [*plugins, self._placement.plugin]
        return Cluster(**arguments)

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main``, on skipped time if the plan asks for that."""
        if not self._plan.skip_idle:
            super().drive(main)
            return
        with skipped_time(self._result.warnings.append):
            if is_skipping() and self.backend == "asyncio":
                anyio.run(main, backend_options={"loop_factory": CoalescingLoop})
            else:
                super().drive(main)
            self._result.warnings += skipping_status().notes
            if is_skipping() and self.injections:
                self._result.warnings.append(_KERNEL_TIMERS)

    def logged(self, record: logging.LogRecord) -> None:
        """Also keep each note on what virtual time does not simulate, for the verdict."""
        super().logged(record)
        if note := getattr(record, "not_simulated", ""):
            self._result.warnings.append(note)

    async def set_up(self) -> None:
        """Apply the manifests, and wait until they are ready."""
        plan, cluster, result = self._plan, self.cluster, self._result
        self._mirror, dialer = cluster.mirror(), Dialer(cluster)
        self._dialer, lag_s = dialer, cluster.config.timings.endpoint_lag_s
        self._load = Load(dialer, self._choose_rate(), lag_s, Random(f"{self.seed}/load"))
        self._logs = PodLogs(cluster.faults.machines, self.tasks)
        cluster.faults.listeners.append(self._load.wake)
        if cluster.monitor:
            cluster.monitor.subscribe(lambda v: self._violate(v.invariant, v.text, v.object))
        nodes, no_disks = real_pods.real_nodes(cluster), "in real time, claims are directories"
        if nodes and plan.skip_idle:
            no_disks = await real_pods.use_disks(cluster.client, nodes, objects_of(plan.manifests))
        await _apply(plan, cluster.client)
        result.warnings += ignored_annotations(
            objects_of(plan.manifests), lambda image: bool(nodes) or dialer.runs(image)
        )
        if not nodes:
            result.warnings += await simulate_provisioners(
                cluster.client,
                objects_of(plan.manifests),
                has_programs=bool(plan.cluster.get("images")),
            )
        await self.tasks.start(self._follow)
        objects = self._mirror.objects()
        if misspelt := find_unknown_name((*plan.always, *plan.expect), objects):
            raise ValueError(misspelt)
        self._mirror.on_change = self._follow_logs
        if objects.get("horizontalpodautoscalers"):  # It may not have set its minimum yet.
            await anyio.sleep(_AUTOSCALER_S)
        await self._settle("start", plan.always)
        left_out, uneven = await self._await_services()
        result.application = Application.of(objects := self._mirror.objects())
        result.real_pod_faults = real_pods.pod_faults(cluster)
        if self._placement:
            result.warnings += self._placement.finish(result.application)
        if nodes:
            self._kill_warnings = real_pods.spared_volumes(result.application, objects, no_disks)
        if nodes and plan.skip_idle:
            await self.tasks.start(real_pods.write_back, cluster)
        if plan.requests:
            await self._begin_writes(plan.requests)
            objects = self._mirror.objects()
        self._load.aim(result.application, plan.probes, objects, left_out=left_out, partial=uneven)
        self._note_scripted()

    def _choose_rate(self) -> float:
        plan = self._plan
        rate = plan.rate or (1 if plan.real_time else _RATE)
        if rate < 1 and plan.limits.outage_s is not None:
            text = f"--rate {rate:g} could miss an outage, so --max-outage sends 1 request a second"
            self._result.warnings.append(text)
            return 1
        return rate

    def _note_scripted(self) -> None:
        self._result.scripted = {
            container["image"]
            for pod in self._mirror.objects().get("pods", ())
            for container in pod["spec"]["containers"]
            if self._dialer.is_scripted(pod, container["image"])
        }

    async def _await_services(self) -> tuple[set[str], set[str]]:
        """Wait until the Services answer. Returns those to leave out, and the uneven ones."""
        plan, result, objects = self._plan, self._result, self._mirror.objects
        subjects = choose_subjects(plan, objects(), self._dialer)
        result.warnings += subjects.warnings
        silent, waited_s = await await_answers(plan, subjects.services, self._load, objects)
        uneven = set()
        for (name, probe), silence in silent.items():
            text = f"requests {silence.reason}"
            if probe:
                self._violate("start", f"{text} after {waited_s:.0f} s", str(probe))
                await anyio.sleep_forever()
            elif silence.answering:
                uneven.add(name)
                count = f"{silence.endpoints - silence.answering} of {silence.endpoints}"
                result.warnings.append(f"{name}: before any fault, {count} {text}")
            else:
                result.unmeasured[name] = f"before any fault, {text}"
        return {*subjects.excluded, *result.unmeasured}, uneven

    async def _begin_writes(self, requests: Requests) -> None:
        target, objects = requests.write.target, self._mirror.objects()
        for probe in dict.fromkeys((target, requests.read.target)):
            self._load.route(probe, self._result.application, objects)
        # A UID follows the seed on virtual time, and is new in each real run.
        service = await self.cluster.client.get("services", target.service, target.namespace)
        tag = service["metadata"]["uid"][:6]
        self._writer = Writer(requests, self._load, tag, lambda: self.now_s)
        self._load.add_writes(target, self._writer.write)
        try:
            await self._writer.begin(min(_FIRST_WRITE_S, self._plan.recover_s))
        except Unchecked as error:
            self._violate_unchecked(error, target.service_name)
            await anyio.sleep_forever()

    def _violate_unchecked(self, error: Unchecked, service: str) -> None:
        """A response seldom says why a request failed, so quote the log of the Service's pods."""
        pods = application.pods_by_workload(self._mirror.objects())
        workloads = self._result.application.services.get(service, ())
        names = {pod["metadata"]["name"] for name in workloads for pod in pods.get(name, ())}
        text = "; ".join(filter(None, (str(error), self._logs.last_line(names))))
        self._violate("unchecked-writes", text, service)

    async def _follow(self, task_status: TaskStatus[None]) -> None:
        async with self._mirror.following():
            await self._mirror.catch_up()
            task_status.started()
            await anyio.sleep_forever()

    async def disturb(self) -> None:
        """Inject the faults while the load runs, and heal them."""
        plan, result = self._plan, self._result
        schedule = plan.schedule
        if experiment := self.checkpoint() or self._experiment:
            result.group, schedule, result.is_preparation = experiment
        if result.is_preparation:  # No manifest can keep a pod ready through a restart of all.
            self._plan = evolve(plan, always=(), limits=Limits())
        if schedule is None:
            masters, self._may_miss = self.cluster.config.masters, True
            schedule = combination(
                plan,
                self.seed,
                result.application,
                masters,
                result.scripted,
                result.real_pod_faults,
            )
        result.schedule = schedule
        self._mirror.on_change = self._changed
        self._changed({"pods"})
        self.tasks.start_soon(self._load.run, self.tasks)
        self.tasks.start_soon(partial(write_canary, self, result, skip_idle=plan.skip_idle))
        if any(isinstance(entry.fault, Drain) for entry in schedule.entries):
            self.tasks.start_soon(watch_drains, self, result)
        endless = any(
            entry.for_s is None and entry.fault.spec.lasting for entry in schedule.entries
        )
        await self.play(schedule, schedule.end_s + (plan.duration_s if endless else _TAIL_S))

    async def recover(self) -> None:
        """Wait for the rollouts that the faults began, and until all is well."""
        result = self._result

        async def rolling() -> list[str]:
            names = application.rolling(self._mirror.objects())
            return [name for name in names if name in result.pods]

        if any(isinstance(entry.fault, RolloutRestart) for entry in result.schedule.entries):
            result.unfinished = (
                await settle(rolling, timeout_s=self._plan.recover_s, stable_s=0) or []
            )
        await self._settle("recovery", self._plan.expect)
        if self._writer and (requests := self._plan.requests):
            self._load.stop()
            try:
                result.writes = await self._writer.audit(self._plan.recover_s)
            except Unchecked as error:
                self._violate_unchecked(error, requests.read.target.service_name)

    def inject(self, entry: Entry) -> FaultHandle:
        """Inject one entry, and note a rejection that makes the run an error."""
        try:
            return super().inject(entry)
        except (UnknownTarget, UnsupportedFault) as error:
            earlier = (injection.handle.fault for injection in self.injections.values())
            if not may_miss(entry.fault, error, earlier, real_time=self._plan.real_time):
                self._rejected.append(f"{entry}: {error}")
            raise

    def outcome(self) -> Result:
        """Collect the observations, and make the checks that need the whole run."""
        plan, result = self._plan, self._result
        result.end_s, result.skipped, result.log = self.now_s, self.skipped, self.errors
        for injection in self.injections.values():
            handle = injection.handle
            span = injection.begin_s, result.end_s if injection.end_s is None else injection.end_s
            result.injected.append((round(span[0], 6), round(span[1], 6), str(handle)))
            result.hits.append(Hit(*span, handle.fault, (*handle.targets, *handle.peers)))
            if (
                handle.fault.name in ("kill", "crash")
                and result.application.zones.keys() & handle.targets
            ):
                result.warnings += self._kill_warnings
            if not self._may_miss:  # A generated fault may well miss.
                remarks = filter(None, (*handle.warnings, handle.error))
                result.warnings += (f"{handle.fault}: {text}" for text in remarks)
        # A generated fault may find its target down; a written one must not be left out.
        if self._rejected and not (self._may_miss and result.injected) and not result.violation:
            raise ValueError(f"a fault could not be injected: {self._rejected[0]}")
        if self.skipped and not result.injected:
            result.warnings.append("no fault was injected, so this run proves nothing")
        result.traffic, result.properties = self._load.traffic(), self.cluster.properties.results
        result.requests |= self._load.probe_requests()
        result.pod_logs = self._logs.lines(anyio.current_time() - result.end_s)
        result.hazards = self._hazards()
        result.evidence = self.evidence(*self._checked())
        epoch_s = self.cluster.system.clock.now() - result.end_s
        events = self._mirror.resources.get(("", "events"), {}).values()
        result.event_lines = event_lines(events, epoch_s)
        result.signals = read_signals(self._mirror.objects(), result.pods, epoch_s)
        found = [*violated_properties(result, epoch_s)]
        if history := self.cluster.properties.history():
            found += check_history(result, history, plan.model)
        elif plan.model and not result.violation:
            raise ValueError("--model has nothing to check: no pod wrote to $KUBE_ACTORS_HISTORY")
        if plan.requests:
            found += mishandled_writes(result, plan.requests)
        found += exceeded_limits(result, plan.limits)
        result.violation = result.violation or next(iter(found), None)
        self._blame_machine()
        if result.is_preparation:
            result.traffic = {}
        return result

    def _blame_machine(self) -> None:
        """Note trouble with the machine, so that it is not taken for the application's."""
        result, stalls = self._result, self._load.stalls
        result.warnings += (describe_stall(*stall) for stall in stalls[:1])
        result.set_up_error = spoiling_stall(stalls, result, self._plan.limits)
        if (found := result.violation) and found.invariant in ("start", "recovery"):
            if at_start := found.invariant == "start":
                self._note_scripted()
            pods = self._mirror.objects().get("pods", ())
            result.set_up_error = unstartable(pods, result, at_start=at_start)
        if result.set_up_error and not found:
            result.violation = Violation("set-up", result.set_up_error, result.end_s, 0, "", ())

    def _hazards(self) -> list[Hazard]:
        objects, app = self._mirror.objects(), self._result.application
        app = app if app.workloads else Application.of(objects)  # It may have failed to start.
        return find_hazards(
            app, objects, self._dialer.is_scripted, self.cluster.scripted_refusals()
        )

    def _checked(self) -> list[str]:
        plan, limits = self._plan, self._plan.limits
        checks = {
            "recovery": self._result.ready or self.injections,
            "always": plan.always,
            "expect": plan.expect,
            "probes": plan.probes,
            "acknowledged writes": self._result.writes,
            "the pods' properties": self._result.properties,
            "the store's protocol": self.cluster.monitor,
            "max-outage": limits.outage_s is not None,
            "max-errors": (limits.errors, limits.error_share) != (None, None),
            "max-drain": limits.drain_s is not None and self._result.holdups,
        }
        return ["start", *(name for name, is_checked in checks.items() if is_checked)]

    def _violate(self, invariant: str, text: str, obj: str) -> None:
        if self._result.violation is None:
            faults, revision = self.cluster.faults.suspects(), self._mirror.revision
            self._result.violation = Violation(invariant, text, self.now_s, revision, obj, faults)
        self.stop()

    def _changed(self, plurals: set[str]) -> None:
        objects, result = self._mirror.objects(), self._result
        if not plurals.isdisjoint(WORKLOAD_PLURALS):
            for name, (ready, _) in application.replicas(objects).items():
                self._append(result.ready.setdefault(name, []), ready)
        if "pods" in plurals:
            self._load.pods_changed(objects)
            self._follow_logs(plurals)
            pods = application.pods_by_workload(objects)
            for name in result.application.workloads:
                states = tuple(map(application.state_of, pods.get(name, ())))
                self._append(result.pods.setdefault(name, []), states)
        if "endpointslices" in plurals:
            self._load.endpoints_changed(objects)
        if text := check_failure(self._plan.always, objects):
            self._violate("always", text, changed_object(self._before, objects))
        self._before = objects

    def _follow_logs(self, plurals: set[str]) -> None:
        if "pods" in plurals:
            self._logs.follow(self._mirror.resources.get(("", "pods"), {}).values())

    def _append(self, series: list[tuple[float, Any]], value: object) -> None:
        if not series or series[-1][1] != value:
            series.append((self.now_s, value))

    async def _settle(self, invariant: str, checks: Sequence[Check]) -> None:
        async def problem() -> tuple[str, str] | None:
            return self._problem(checks)

        timeout_s = self._plan.recover_s
        if found := await settle(problem, timeout_s=timeout_s, stable_s=_STABLE_S):
            obj = found[1] or offender(checks, self._mirror.objects())
            epoch_s = self.cluster.system.clock.now() - self.now_s
            why = why_not_ready(obj, self._result, self._mirror.objects(), epoch_s)
            self._violate(invariant, f"{found[0]} after {timeout_s:g} s{why and f'; {why}'}", obj)
            await anyio.sleep_forever()

    def _problem(self, checks: Sequence[Check]) -> tuple[str, str] | None:
        """Return what is not well, and with which object."""
        objects = self._mirror.objects()
        counts = application.replicas(objects)
        gone = (name for name in self._result.ready if name not in counts)
        lost = {name for name in gone if self._may_lose_pods and name.startswith("pod/")}
        for name in {**self._result.ready, **counts}:
            ready, desired = counts.get(name, (0, 1))
            if ready < desired and name not in lost:
                pods = map(
                    application.state_of, application.pods_by_workload(objects).get(name, ())
                )
                why = (
                    f"{pod.name} is {describe_state(pod)}: " for pod in pods if pod.state != READY
                )
                return f"{next(why, '')}{ready} of {desired} replicas are ready", name
        writes = self._result.requests.get("API")
        if writes and not writes[-1][2]:
            return "requests fail", "API"
        if failing := self._load.failing(lost):
            return failing
        return (text, "") if (text := check_failure(checks, objects)) else None
