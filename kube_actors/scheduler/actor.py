"""Scheduler actor: while it is the leader, it watches pods and nodes, schedules and binds.

Pods are scheduled one at a time on a snapshot that includes earlier decisions (assumed pods), while
a bounded number of binder tasks write to the API server. A pod that waits for a Permit plugin or
for its volumes stays assumed, in a task of its own. A standby scheduler has no cache.
"""

import math
from collections.abc import Awaitable, Callable
from functools import partial

import anyio
import attrs
from anyio.abc import TaskGroup
from anyio.streams.memory import MemoryObjectReceiveStream, MemoryObjectSendStream

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor, Address, Metrics, serve_metrics
from kube_actors.client import Client, ElectionTimes, EventRecorder, LazyLeases, LeaderElector
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.configuration.process import Rate
from kube_actors.scheduler.cycle import (
    Placement,
    Unschedulable,
    pre_filter,
    rejected_by_extenders,
    schedule,
    still_fits,
)
from kube_actors.scheduler.device_writer import DeviceWriter
from kube_actors.scheduler.event_handlers import EventHandlers
from kube_actors.scheduler.extenders import ExtenderFailed, Extenders, open_extenders
from kube_actors.scheduler.metrics import HELP_TEXTS, AttemptMetrics, Result
from kube_actors.scheduler.plugins.custom import (
    CustomPlugins,
    ObjectSource,
    PluginFailed,
    Reservation,
)
from kube_actors.scheduler.plugins.dynamic_resources import DeviceChoice, choose_devices
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.plugins.profile import DEFAULT_PROFILE, Profile
from kube_actors.scheduler.plugins.volumes import VOLUME_PLUGINS, VolumeChoice, choose_volumes
from kube_actors.scheduler.pod_writer import FAILED, UNSCHEDULABLE, Binding, PodWriter
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.preemption import NoPreemption, Preemption, pick_best_candidate, preempt
from kube_actors.scheduler.queue import QueueTimes, SchedulingFailure, SchedulingQueue
from kube_actors.scheduler.rate_limiter import rate_limited
from kube_actors.scheduler.volume_writer import VolumeWriter
from kube_actors.scheduler.waiting_pods import WaitingPods

USER = "system:kube-scheduler"
GROUPS = ("system:authenticated",)
DECISIONS_PER_TURN = 32

PendingWrite = Callable[[], Awaitable[Result]]
"""A write that a binder task performs; it returns the attempt's result."""
Attempt = tuple[str, float, PendingWrite]
"""The pod's profile name, the start time of the attempt, and the write to perform."""


@frozen
class SchedulerConfig:
    """The settings of one scheduler actor.

    ``identity`` names it as the holder of the leader election Lease. If ``election`` is None, it
    assumes that it is the only scheduler. If ``lease`` is empty, the Lease is named after the first
    profile. Pods select a profile by name. ``rate`` limits its API requests and, separately, its
    events. ``has_taint_rules`` says whether the API serves DeviceTaintRules.
    """

    identity: str
    apiservers: tuple[Address, ...]
    profiles: tuple[Profile, ...] = (DEFAULT_PROFILE,)
    binders: int = 64
    has_taint_rules: bool = attrs.field(default=False, kw_only=True)
    queue_times: QueueTimes = attrs.field(factory=QueueTimes)
    election: ElectionTimes | None = attrs.field(factory=ElectionTimes)
    extenders: tuple[Extender, ...] = ()
    lease: str = ""
    rate: Rate | None = None
    lazy_leases: LazyLeases | None = None

    @property
    def lease_name(self) -> str:
        """The Lease name. Schedulers with different names lead independently of each other."""
        name = self.profiles[0].name
        return self.lease or ("kube-scheduler" if name == DEFAULT_PROFILE.name else name)


async def run_scheduler(actor: Actor, config: SchedulerConfig) -> None:
    """Run leader election and schedule pods while leading; never returns."""
    metrics = Metrics(HELP_TEXTS)
    client = Client(actor, config.apiservers, user=USER, groups=GROUPS, metrics=metrics)
    actor.spawn(serve_metrics, actor, metrics, name="metrics")

    async def lead() -> None:
        async with open_extenders(config.extenders) as extenders:
            await _Scheduler(actor, client, config, metrics, extenders).run()

    if config.election is None:
        await lead()
    else:
        lease = ("kube-system", config.lease_name)
        elector = LeaderElector(
            client,
            *lease,
            config.identity,
            actor.clock,
            times=config.election,
            lazy=config.lazy_leases,
        )
        await elector.run(lead)


@frozen
class _WaitingPod:
    """An assumed pod that is not ready to be bound, and what is held for it."""

    pod: PodInfo
    node_name: str
    volumes: tuple[VolumeChoice, ...]
    devices: DeviceChoice
    reservation: Reservation | None
    scope: anyio.CancelScope


class _Scheduler:
    """Scheduling state for one leadership term; the cache starts empty in each term."""

    def __init__(
        self,
        actor: Actor,
        client: Client,
        config: SchedulerConfig,
        metrics: Metrics,
        extenders: Extenders | None,
    ) -> None:
        self._extenders = extenders
        self._actor = actor
        self._config = config
        self._snapshot = Snapshot()
        self._queue = SchedulingQueue(config.queue_times)
        self._attempts = AttemptMetrics(metrics, actor.clock, self._queue)
        self._profiles = {profile.name: profile for profile in config.profiles}
        name = config.profiles[0].name
        self._events = EventRecorder(rate_limited(client, config.rate, metrics), name, actor.clock)
        client = rate_limited(client, config.rate, metrics)
        self._writer = PodWriter(actor, client, self._events, name)
        self._volumes = VolumeWriter(client, self._snapshot, config.binders)
        self._waiting = WaitingPods()
        self._bind_slots = anyio.Semaphore(config.binders)
        self._handlers = EventHandlers(
            client,
            actor.clock,
            self._profiles,
            self._snapshot,
            self._queue,
            self._forget,
            self._volumes.claim_changed,
            config.extenders,
            config.has_taint_rules,
        )
        self._devices = DeviceWriter(
            client, self._snapshot.devices, self._handlers.device_claim_changed
        )
        self._next_start_node_index = 0
        custom = {profile.name: profile.custom for profile in config.profiles if profile.custom}
        objects = ObjectSource(
            self._handlers.full_pod, self._handlers.full_node, self._snapshot.nodes.values
        )
        self._plugins = CustomPlugins(custom, objects)
        if custom:
            self._snapshot.custom = self._plugins

    def _forget(self, uid: str) -> None:
        self._writer.forget(uid)
        self._waiting.cancel(uid)

    async def run(self) -> None:
        send, receive = anyio.create_memory_object_stream[Attempt](self._config.binders)
        try:
            async with anyio.create_task_group() as tasks, send, receive:
                tasks.start_soon(self._events.run)
                await self._handlers.start(tasks)
                for _ in range(self._config.binders):
                    tasks.start_soon(self._binding_loop, receive)
                await self._scheduling_loop(send, tasks)
        finally:
            self._attempts.close()

    async def _scheduling_loop(
        self, attempts: MemoryObjectSendStream[Attempt], tasks: TaskGroup
    ) -> None:
        while True:
            self._handlers.flush_hints()
            for _ in range(DECISIONS_PER_TURN):
                began_s = self._actor.clock.monotonic()
                pod = self._queue.pop(began_s)
                if pod is None:
                    await self._wait_for_work()
                    break
                try:
                    write = await self._schedule_one(pod)
                except PluginFailed as error:
                    write = partial(self._retry_after_backoff, pod, str(error))
                self._attempts.observe_algorithm(began_s)
                if isinstance(write, _WaitingPod):
                    # Not in a binder task: a gang may have more pods than there are binders.
                    tasks.start_soon(self._wait_and_bind, write, began_s)
                    continue
                # Do not yield after each pod: every binding and its follow-up writes would then go
                # through the store and the watches unbatched.
                try:
                    attempts.send_nowait((pod.scheduler_name, began_s, write))
                except anyio.WouldBlock:
                    await attempts.send((pod.scheduler_name, began_s, write))
            # Decisions are pure computing: without this, watches and heartbeats would wait.
            await anyio.lowlevel.checkpoint()

    async def _wait_for_work(self) -> None:
        next_s = self._queue.next_s()
        left_s = math.inf if next_s is None else next_s - self._actor.clock.monotonic()
        with anyio.move_on_after(max(0.0, left_s)):
            await self._handlers.changed()

    async def _schedule_one(self, pod: PodInfo) -> PendingWrite | _WaitingPod:
        """Choose a node, assume the pod on it, and return the write to perform."""
        profile = self._profiles[pod.scheduler_name]
        decision = schedule(
            pod,
            self._snapshot,
            start=self._next_start_node_index,
            random=self._actor.random,
            profile=profile,
        )
        if isinstance(decision, Unschedulable):
            return await self._handle_unschedulable(pod, decision)
        self._next_start_node_index = (self._next_start_node_index + decision.evaluated) % max(
            1, len(self._snapshot.nodes)
        )
        if self._extenders is not None:
            return await self._run_extenders(self._extenders, pod, decision)
        return self._assume_and_reserve(pod, decision.node_name)

    async def _run_extenders(
        self, extenders: Extenders, pod: PodInfo, decision: Placement
    ) -> PendingWrite | _WaitingPod:
        """Let extenders choose among the feasible nodes; no other pod is scheduled meanwhile."""
        nodes = (self._snapshot.slots[slot] for slot in decision.slots)
        scores = {n.info.name: score for n, score in zip(nodes, decision.scores, strict=True) if n}
        full_pod = self._handlers.full_pod(pod)
        try:
            refused = (
                await extenders.filter_and_score(full_pod, scores, self._handlers.full_node)
                if full_pod
                else {}
            )
        except ExtenderFailed as error:
            return partial(self._retry_after_backoff, pod, str(error))
        if not scores and pod.uid in self._queue and not pre_filter(pod, self._snapshot):
            return await self._handle_unschedulable(
                pod, rejected_by_extenders(pod, self._snapshot, refused), is_external=True
            )
        best = max(scores, key=lambda name: (scores[name], name == decision.node_name), default="")
        if pod.uid not in self._queue or not still_fits(pod, self._snapshot, best):
            return partial(self._retry_after_backoff, pod, "")
        return self._assume_and_reserve(pod, best)

    async def _retry_after_backoff(
        self, pod: PodInfo, failure: str, reason: str = FAILED
    ) -> Result:
        """Try a pod again after its backoff."""
        if failure and pod.uid in self._queue:
            await self._writer.report_failure(
                pod, failure, self._snapshot.nomination(pod.uid), reason
            )
        self._queue.failed(pod.uid, self._actor.clock.monotonic())
        self._handlers.wake()
        return "error" if reason == FAILED else "unschedulable"

    def _assume_and_reserve(self, pod: PodInfo, node_name: str) -> PendingWrite | _WaitingPod:
        """Assume a pod on a node, and run the Reserve plugins. Raises PluginFailed."""
        node = self._snapshot.nodes[node_name]
        volumes = choose_volumes(pod, self._snapshot, node) if pod.volumes.claims else ()
        devices = choose_devices(pod, self._snapshot, node) if pod.devices else []
        assert not isinstance(volumes, FilterFailure), "the node has just been found to fit"
        assert not isinstance(devices, FilterFailure), "the node has just been found to fit"
        self._devices.assume_allocation(devices)
        self._snapshot.assume(pod, node_name)
        self._queue.placed(pod.uid)
        self._handlers.hints.pod_placed(pod)
        reservation = self._plugins.reservation(pod, node) if self._snapshot.custom else None
        if not volumes and reservation is None:
            return partial(self._bind, pod, node_name, devices)
        self._volumes.assume_volumes(pod, volumes, node_name)
        scope = self._waiting.add(pod.uid)
        waiting = _WaitingPod(pod, node_name, volumes, devices, reservation, scope)
        try:
            rejection = self._plugins.reserve(reservation) if reservation else ""
        except PluginFailed:
            self._release(waiting)
            raise
        if rejection:
            self._release(waiting)
            return partial(self._retry_after_backoff, pod, rejection, UNSCHEDULABLE)
        return waiting

    def _release(self, waiting: _WaitingPod) -> None:
        """Give back everything that is held for a waiting pod."""
        pod = waiting.pod
        self._waiting.remove(pod.uid)
        self._volumes.withdraw(pod, waiting.volumes)
        self._devices.withdraw(waiting.devices)
        self._snapshot.forget(pod.uid)
        self._snapshot.nominate(pod, "")
        self._handlers.hints.pod_removed(pod, waiting.node_name)
        if waiting.volumes:
            self._snapshot.changed()
            self._handlers.hints.plugins(*VOLUME_PLUGINS)
        if waiting.reservation:
            self._plugins.unreserve(waiting.reservation)

    async def _wait_and_bind(self, waiting: _WaitingPod, began_s: float) -> None:
        pod = waiting.pod
        # A cancelled wait keeps this value. It is reported only if the pod still needs a node.
        rejection: tuple[str, str] | None = ("preempted while waiting to be bound", UNSCHEDULABLE)
        try:
            with waiting.scope:
                outcome = await self._permit_and_pre_bind(waiting)
                await anyio.lowlevel.checkpoint_if_cancelled()
                rejection = outcome
        finally:
            # Also when leadership ends, because the plugins' state outlives the term.
            if rejection:
                self._release(waiting)
        result = await (
            self._retry_after_backoff(pod, *rejection)
            if rejection
            else self._bind_waiting_pod(waiting)
        )
        self._attempts.observe_attempt(pod.scheduler_name, result, began_s)

    async def _permit_and_pre_bind(self, waiting: _WaitingPod) -> tuple[str, str] | None:
        """Run Permit, then bind the volumes. Return None, or a PodScheduled message and reason."""
        if reservation := waiting.reservation:
            for plugin in reservation.plugins:
                reason: str | None = f"timed out after {plugin.permit_timeout_s:g}s"
                try:
                    with anyio.move_on_after(plugin.permit_timeout_s):
                        reason = await self._plugins.permit(plugin, reservation)
                except PluginFailed as error:
                    return str(error), FAILED
                if reason:
                    return f'rejected by "{plugin.name}" permit plugin: {reason}', UNSCHEDULABLE
        if waiting.node_name not in self._snapshot.nodes:
            return f'node "{waiting.node_name}" was deleted', FAILED
        if failure := await self._volumes.bind(waiting.volumes, waiting.node_name):
            return f'running PreBind plugin "VolumeBinding": binding volumes: {failure}', FAILED
        return None

    async def _bind_waiting_pod(self, waiting: _WaitingPod) -> Result:
        """Bind a pod whose wait is over, and run Unreserve if that fails."""
        self._waiting.remove(waiting.pod.uid)
        self._volumes.withdraw(waiting.pod, waiting.volumes)
        result: Result = "error"
        try:
            async with self._bind_slots:
                result = await self._bind(waiting.pod, waiting.node_name, waiting.devices)
        finally:
            if waiting.reservation and result != "scheduled":
                self._plugins.unreserve(waiting.reservation)
        return result

    async def _handle_unschedulable(
        self, pod: PodInfo, decision: Unschedulable, *, is_external: bool = False
    ) -> PendingWrite:
        """Handle an unschedulable pod, preempting if that helps.

        ``is_external`` is true if an extender took part in rejecting it.
        """
        message, equivalence_key = decision.message, decision.equivalence_key
        victims: tuple[PodInfo, ...] = ()
        profile = self._profiles[pod.scheduler_name]
        if decision.failures and profile.preempts:
            preemption = preempt(
                pod, self._snapshot, decision, start=self._next_start_node_index, profile=profile
            )
            if self._extenders and isinstance(preemption, Preemption):
                preemption = await self._preempt_with_extenders(self._extenders, pod, preemption)
                is_external = is_external or isinstance(preemption, NoPreemption)
            if isinstance(preemption, Preemption):
                # Nominate before evicting, so that the freed capacity is reserved for this pod.
                self._snapshot.nominate(pod, preemption.node_name)
                # A victim that is not bound yet goes back to the queue, and is not deleted.
                victims = tuple(
                    victim for victim in preemption.victims if not self._waiting.cancel(victim.uid)
                )
                equivalence_key = pod.uid
            else:
                message += f" preemption: {preemption.message}"
                if not preemption.keep:
                    self._snapshot.nominate(pod, "")
        # No cluster event signals that an extender or a user's plugin would now decide differently.
        is_external = is_external or any(each.name in decision.plugins for each in profile.custom)
        rejection = (
            None if is_external else SchedulingFailure(pod, equivalence_key, decision.plugins)
        )
        return partial(self._report_unschedulable, pod, rejection, message, victims)

    async def _preempt_with_extenders(
        self, extenders: Extenders, pod: PodInfo, found: Preemption
    ) -> Preemption | NoPreemption:
        full_pod, left = self._handlers.full_pod, found.candidates
        try:
            if sent := full_pod(pod):
                left = await extenders.preempt(sent, left, self._snapshot, full_pod)
        except ExtenderFailed as error:
            return NoPreemption(str(error), keep=True)
        # Do not evict for a pod that was deleted while the extenders were called.
        wanted = left and pod.uid in self._queue
        return (
            pick_best_candidate(left)
            if wanted
            else NoPreemption("no candidate node for preemption")
        )

    async def _report_unschedulable(
        self,
        pod: PodInfo,
        rejection: SchedulingFailure | None,
        message: str,
        victims: tuple[PodInfo, ...],
    ) -> Result:
        """Evict victims and report why the pod is unschedulable; only then requeue it."""
        await self._writer.evict(pod, victims)
        await self._devices.release(pod)
        written = await self._writer.report_failure(
            pod, message, self._snapshot.nomination(pod.uid)
        )
        # If the reason could not be written, retry after backoff instead of awaiting an event.
        now_s = self._actor.clock.monotonic()
        self._queue.failed(pod.uid, now_s, rejection if written else None)
        self._handlers.wake()
        return "unschedulable"

    async def _bind(self, pod: PodInfo, node_name: str, devices: DeviceChoice) -> Result:
        reserved = await self._devices.reserve(pod, devices)
        binding = await self._binding(pod, node_name) if reserved else Binding.REFUSED
        if binding is Binding.DONE:
            self._queue.remove(pod.uid)
            text = f"Successfully assigned {pod.key} to {node_name}"
            self._writer.record_event(pod, "Normal", "Scheduled", text)
            return "scheduled"
        if binding is Binding.GONE:
            self._handlers.dequeue(pod.uid)
        self._snapshot.forget(pod.uid)
        self._queue.failed(pod.uid, self._actor.clock.monotonic())
        self._handlers.hints.pod_removed(pod, node_name)
        return "error"

    async def _binding(self, pod: PodInfo, node_name: str) -> Binding:
        extenders = self._extenders
        if (
            extenders
            and (full_pod := self._handlers.full_pod(pod))
            and (by := extenders.binder(full_pod))
        ):
            try:
                await extenders.bind(by, full_pod, node_name)
            except ExtenderFailed as error:
                if await self._writer.outcome(pod, node_name) is Binding.DONE:
                    return Binding.DONE
                await self._writer.report_failure(pod, str(error), pod.nominated_node, FAILED)
                return Binding.REFUSED
            return await self._writer.outcome(pod, node_name)
        return await self._writer.bind(pod, node_name)

    async def _binding_loop(self, attempts: MemoryObjectReceiveStream[Attempt]) -> None:
        async for profile, began_s, write in attempts:
            self._attempts.observe_attempt(profile, await write(), began_s)
