"""The kubelet actor ``kubelet/<node>``: runs the pods bound to its node and reports their status.

It keeps pod state only in memory. The container runtime outlives it, so after a crash it adopts the
running containers. Its main function runs the pod informer and may be suspended while idle; other
tasks exist only while there is work. It answers the messages ``ReadLog``, ``ReadPods``,
``ReadUsage``, ``ReadMetrics``, ``ShutDown`` and ``StopContainers``.
"""

from collections.abc import Awaitable, Callable
from functools import cached_property

from kube_actors.actor import Actor, Delivery, Metrics, MetricsText, OnDemandHandler
from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object, restored_between
from kube_actors.client import CacheEntry, Client, Informer, ShutDown, StopContainers
from kube_actors.node.addresses import Addresses
from kube_actors.node.config import KubeletConfig
from kube_actors.node.evictor import Evictor
from kube_actors.node.lifecycle.admission import node_info_of
from kube_actors.node.lifecycle.shutdown import fails_at_reboot, shutdown_eviction
from kube_actors.node.metrics import HELP_TEXTS, update_node_metrics
from kube_actors.node.node_reporter import NodeReporter
from kube_actors.node.pods import (
    Allocator,
    Events,
    NodeContext,
    PodEntry,
    PodFaults,
    PodQueue,
    PodWorker,
    PodWorkerMetrics,
)
from kube_actors.node.runtimes import ContainerState, HostProcesses, ImageLister
from kube_actors.node.serving.log_server import LogServer
from kube_actors.node.serving.usage import UsageMeter
from kube_actors.serialization import remove_tree


async def run_kubelet(
    actor: Actor,
    config: KubeletConfig,
    faults: PodFaults | None = None,
    *,
    on_start: Callable[[], None] | None = None,
) -> None:
    """Run one node until cancelled. Only a bug, never an external failure, crashes it.

    ``on_start`` is called once the kubelet has reported its Node and listed its pods.
    """
    kubelet = Kubelet(actor, config, faults, on_start)
    try:
        await kubelet.run()
    finally:
        kubelet.close()


class Kubelet:
    """One node's kubelet: holds its pods and connects the informer, queue and workers."""

    def __init__(
        self,
        actor: Actor,
        config: KubeletConfig,
        faults: PodFaults | None = None,
        on_start: Callable[[], None] | None = None,
    ) -> None:
        self._on_start = on_start
        self._actor = actor
        self._config = config
        self._runtime = config.runtime
        self._tasks = tasks = actor.tasks
        self._clock = actor.clock
        self._metrics = Metrics(HELP_TEXTS)
        self._client = Client(
            actor,
            config.apiservers,
            user=f"system:node:{config.node_name}",
            groups=("system:nodes", "system:authenticated"),
            metrics=self._metrics,
        )
        self._events = Events(
            self._client, config.node_name, tasks, normal=config.record_normal_events
        )
        self._pods: dict[str, PodEntry] = {}
        self._queue = PodQueue(self._pods, config.runtime, actor, tasks)
        self._addresses = Addresses(actor, config.proxy, config.pod_cidr)
        self._unhealthy_conditions: set[str] = set()
        self._had_volumes: bool | None = None
        self._fills_volumes = config.runtime.uses_files or hasattr(config.runtime, "provide")
        self._context = context = NodeContext(
            config,
            actor.clock,
            self._client,
            tasks,
            self._pods,
            self._queue,
            self._events,
            PodWorkerMetrics(self._metrics),
            self._unhealthy_conditions,
            faults or PodFaults(),
        )
        context.faults.attach(self._queue)
        self._allocator = Allocator(context)
        self._reporter = NodeReporter(
            config, self._client, actor.clock, self._unhealthy_conditions, self._on_node_update
        )
        self._pod_informer: Informer[CacheEntry] = Informer(
            self._client,
            "pods",
            field_selector=f"spec.nodeName={config.node_name}",
            # A master on an empty directory has no pods, which must not end those that run here.
            may_go_back=self._reporter.is_known,
        )
        self._usage = UsageMeter(config.runtime, self._pods, actor.clock)
        self._evictor = Evictor(context, self._usage)

    # Created lazily: in a large cluster many nodes never get a pod or a request.

    @cached_property
    def _worker(self) -> PodWorker:
        return PodWorker(self._context, self._addresses, self._allocator)

    @cached_property
    def _server(self) -> LogServer:
        return LogServer(
            self._actor, self._runtime, self._pods, self._tasks, self._collect_metrics, self._usage
        )

    def _collect_metrics(self) -> MetricsText:
        self._context.metrics.register_histograms()
        update_node_metrics(self._metrics, self._config.node_name, self._runtime, self._pods)
        return self._metrics.message()

    async def run(self) -> None:
        """Register the node, then sync its pods and serve requests."""
        self._runtime.attach(self._queue.enqueue, self._clock.now)
        self._tasks.start_soon(self._runtime.run)
        if self._runtime.uses_files and isinstance(self._runtime, ImageLister):
            self._tasks.start_soon(self._reporter.follow_images, self._runtime)
        with OnDemandHandler(self._actor, self._handle_message):
            await self._register()
            self._pod_informer.subscribe(self._on_pod_event)
            await self._pod_informer.run(self._on_informer_synced, self._actor.resting)

    async def _register(self) -> None:
        await self._reporter.register()
        name = self._config.node_name
        about = {"kind": "Node", "apiVersion": "v1", "name": name, "uid": name}
        self._events.record_for_object(about, "Normal", "Starting", "Starting kubelet.")
        self._schedule_report()

    def _on_informer_synced(self) -> None:
        self._tasks.start_soon(self._start_syncing)

    async def _start_syncing(self) -> None:
        """Start syncing pods, once the informer has listed this node's pods."""
        await self._clean_up_orphaned_pods()
        if self._had_volumes and not self._runtime.uses_files:
            self._worker.attachments.restore()
        self._queue.open(self._sync_pod)
        if self._on_start is not None:
            self._on_start()
        if self._runtime.uses_files and (root := self._runtime.root_dir):
            if isinstance(self._runtime, HostProcesses) and self._runtime.shares_ports:
                from kube_actors.node.ports.monitor import PortMonitor

                monitor = PortMonitor(self._context, self._runtime, self._worker.services)
                self._tasks.start_soon(monitor.run)
            await self._evictor.monitor_disk_and_pids(root)

    def _sync_pod(self, entry: PodEntry) -> Awaitable[None]:
        return self._worker.sync_pod(entry)

    def close(self) -> None:
        """Stop receiving events from the runtime, which outlives this kubelet."""
        self._queue.close()
        self._context.faults.attach(None)

    def _handle_message(self, delivery: Delivery) -> None:
        if isinstance(delivery.message, ShutDown):
            self._tasks.start_soon(self._shut_down, delivery)
        elif isinstance(delivery.message, StopContainers):
            self._tasks.start_soon(self._stop_containers, delivery, delivery.message)
        else:
            self._server.answer(delivery)

    async def _stop_containers(self, delivery: Delivery, request: StopContainers) -> None:
        await self._worker.stop_containers(request.grace_s)
        delivery.reply(request)

    async def _shut_down(self, delivery: Delivery) -> None:
        self._unhealthy_conditions.add("Ready")
        # Report NotReady first, or replacement pods would be scheduled to this node.
        await self._reporter.report()
        await self._evictor.shut_down()
        delivery.reply(ShutDown())

    def _schedule_report(self) -> None:
        self._queue.at(self._reporter.due_at, self._start_report)

    def _start_report(self) -> None:
        self._tasks.start_soon(self._report)

    async def _report(self) -> None:
        self._evictor.check_memory_pressure()
        self._reporter.note_revision(self._pod_informer.resource_version)
        await self._reporter.report()
        self._schedule_report()

    def _on_node_update(self, node: Object) -> None:
        self._allocator.node_info = node_info_of(node)
        if self._had_volumes is None:
            self._had_volumes = bool((node.get("status") or {}).get("volumesInUse"))

    def _on_pod_event(self, old: CacheEntry | None, new: CacheEntry | None) -> None:
        """Handle a pod add, update or delete event from the informer."""
        if new is None or (old is not None and old.uid != new.uid):
            gone = self._pods.get(old.uid) if old is not None else None
            if gone is not None:
                gone.gone, gone.on_forgotten = True, None
                self._allocator.release(gone)
                self._queue.enqueue(gone.uid)
        if new is None:
            return
        entry = self._pods.get(new.uid)
        needs_sync = True
        if entry is None:
            self._add_pod(new)
        else:
            if restored_between(entry.record.resource_version, new.resource_version):
                self._undo_deletion(entry, new.object())
            elif entry.gone and (entry.on_forgotten or old is None or old.uid != new.uid):
                # A reset has put the pod back: it starts anew once its old run is cleaned up.
                entry.on_forgotten = lambda: self._on_pod_event(None, new)
                return
            needs_sync = entry.apply_update(new)
            if (
                self._fills_volumes
                and old is not None
                and _downward_metadata(old) != _downward_metadata(new)
            ):
                self._worker.files_changed(new.uid)
        if needs_sync:
            self._queue.enqueue(new.uid)

    def _undo_deletion(self, entry: PodEntry, restored: Object) -> None:
        """End a pod's termination if a restore of the store has taken its deletion back."""
        was_deleted = entry.gone or entry.record.object()["metadata"].get("deletionTimestamp")
        if was_deleted and not restored["metadata"].get("deletionTimestamp"):
            self._allocator.release(entry)
            entry.gone = entry.finished = False
            entry.allocation, entry.terminating_since, entry.finish_at = None, None, 0.0
            self._allocator.accept(entry, restored)

    def _add_pod(self, record: CacheEntry) -> None:
        pod = record.object()
        entry = PodEntry(
            record.uid, record.namespace, record.name, record, accepted_at=self._clock.now()
        )
        self._adopt_or_admit(entry, pod)
        self._pods[record.uid] = entry

    def _adopt_or_admit(self, entry: PodEntry, pod: Object) -> None:
        """Adopt a pod that is already running, or run admission for a new one."""
        status = pod.get("status") or {}
        sandbox = self._runtime.sandbox(entry.uid)
        self._allocator.accept(entry, pod)
        if self._config.follows_shutdown and fails_at_reboot(pod, self._config.earlier_exits):
            # The shutdown could not report this: it was cancelled, or no API server answered.
            runs = self._runtime.containers(entry.uid)
            if all(run.state is ContainerState.EXITED for run in runs):
                entry.eviction = shutdown_eviction(0.0)
        if sandbox is not None:
            entry.ip = sandbox.ip
            if sandbox.ip != self._config.node_ip:
                self._addresses.adopt(entry.uid, sandbox.ip)
            self._worker.remount(entry, pod)
        elif entry.finished or pod["metadata"].get("deletionTimestamp"):
            entry.ip = status.get("podIP") or ""

    async def _clean_up_orphaned_pods(self) -> None:
        """Remove the sandboxes and logs of pods that no longer exist in the API."""
        for sandbox in list(self._runtime.sandboxes()):
            if sandbox.pod_uid not in self._pods:
                await self._runtime.remove_sandbox(sandbox.pod_uid)
                self._addresses.release(sandbox.pod_uid)
        if self._runtime.uses_files and (root := self._runtime.root_dir):
            for directory in list(root.glob("pods/*")):
                if directory.name not in self._pods:
                    await run_in_thread(remove_tree, directory)


def _downward_metadata(record: CacheEntry) -> tuple[object, ...]:
    """Return the pod metadata whose change requires refreshing its downward API volumes."""
    metadata = record.object()["metadata"]
    return record.labels, metadata.get("annotations"), metadata.get("generation")
