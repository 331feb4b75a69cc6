"""Eviction manager: node-pressure eviction and graceful node shutdown.

See Kubernetes' "Node-pressure Eviction" and "Node Shutdowns". Critical pods are never evicted, and
are the last to be shut down.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import parse_quantity
from kube_actors.node.confinement import segment
from kube_actors.node.lifecycle.eviction import STORAGE, DiskUsage, eviction_rank, exceeded_limit
from kube_actors.node.lifecycle.observation import Eviction
from kube_actors.node.lifecycle.preemption import SYSTEM_CRITICAL_PRIORITY
from kube_actors.node.lifecycle.shutdown import shutdown_eviction
from kube_actors.node.pods import NodeContext, PodEntry
from kube_actors.node.serving.machine import available_and_capacity, disk_usage_of
from kube_actors.node.serving.usage import UsageMeter
from kube_actors.node.thresholds import Threshold

_MONITORING_INTERVAL_S = 10.0
_ENDED_POLL_S = 0.1
_REPORT_S = 5.0
_RECLAIM_S = 30.0
_MAY_LIMIT = re.compile(rb'"sizeLimit"|"ephemeral-storage"')
_in_thread = partial(run_in_thread, abandon_on_cancel=True)


class Evictor:
    """Evicts pods when the node runs short of resources, and stops them when it shuts down.

    It also adds the pressure conditions to ``context.unhealthy_conditions``, which the Node's
    status reports.
    """

    def __init__(self, context: NodeContext, usage: UsageMeter) -> None:
        self._context = context
        self._usage = usage
        self._next_check_at = context.clock.now() + _MONITORING_INTERVAL_S
        self._pressure_until: dict[str, float] = {}
        self._threshold_met_since: dict[Threshold, float] = {}

    def check_memory_pressure(self) -> None:
        """Evict one pod if total memory usage exceeds the node's capacity; at most every 10 s."""
        context, now = self._context, self._context.clock.now()
        if now < self._next_check_at:
            return
        # Allow for jitter: the heartbeat that calls this has the same period and may be early.
        self._next_check_at = now + _MONITORING_INTERVAL_S * 0.9
        used, capacity = self._usage.memory(), context.config.capacity.get("memory")
        under_pressure = capacity and used and sum(used.values()) > parse_quantity(capacity).value()
        self._update_condition("MemoryPressure", under_pressure=bool(under_pressure))
        if under_pressure and (victim := self._pick_victim("memory", used)):
            requested = _requested(victim, "memory") or 0
            numbers = f"using {used.get(victim.uid, 0) >> 10}Ki, request is {requested >> 10}Ki"
            self._evict_with_event(
                victim, f"The node was low on resource: memory. Pod was {numbers}."
            )

    async def monitor_disk_and_pids(self, root: Path) -> None:
        """Check disk and PID pressure once per heartbeat period, until cancelled.

        ``root`` is the node's directory. Heartbeats do not wait for this: a pod may have many
        files.
        """
        runtime = self._context.runtime
        while True:
            await anyio.sleep(self._context.config.lease_renew_s)
            evicted = []
            with suppress(OSError):
                met = await self._threshold_met(root)
                evicted = await self._evict_over_storage_limits(root)
                evicted = evicted or await self._evict_to_reclaim(met, root)
            graces_s = [each.eviction.grace_s for each in evicted if each.eviction]
            # Wait until their resources are freed, or another pod would be evicted needlessly.
            with anyio.move_on_after(_RECLAIM_S + max(graces_s, default=0.0)):
                while any(each.is_syncing or runtime.sandbox(each.uid) for each in evicted):  # noqa: ASYNC110
                    await anyio.sleep(_ENDED_POLL_S)

    async def _threshold_met(self, root: Path) -> tuple[Threshold, str] | None:
        """Update pressure conditions; return the first threshold due for eviction, with details."""
        thresholds, thresholds_met = self._context.config.thresholds, []
        for each in thresholds:
            left, capacity = await _in_thread(available_and_capacity, each.resource, root)
            if capacity and left < (least := each.least(capacity)):
                thresholds_met.append((each, f"Threshold quantity: {least}, available: {left}. "))
        for condition in {each.condition for each in thresholds}:
            self._update_condition(
                condition,
                under_pressure=any(each.condition == condition for each, _ in thresholds_met),
            )
        now = self._context.clock.monotonic()
        since = self._threshold_met_since = {
            each: self._threshold_met_since.get(each, now) for each, _ in thresholds_met
        }
        return next((met for met in thresholds_met if now - since[met[0]] >= met[0].after_s), None)

    async def _evict_over_storage_limits(self, root: Path) -> list[PodEntry]:
        """Evict all pods that exceed their ephemeral storage limits."""
        pods = [e for e in self._context.pods.values() if _MAY_LIMIT.search(bytes(e.record.blob))]
        written, evicted = await self._disk_usage(pods, root), []
        for entry in self._evictable() if written else ():
            its = written.get(entry.uid)
            if its and (text := exceeded_limit(entry.object()["spec"], its)):
                self._evict_with_event(entry, text, disruption=False)
                evicted.append(entry)
        return evicted

    async def _evict_to_reclaim(
        self, met: tuple[Threshold, str] | None, root: Path
    ) -> list[PodEntry]:
        """Evict one pod to reclaim the resource that is below its threshold, if there is one."""
        if met is None:
            return []
        threshold, numbers = met
        resource = threshold.resource
        if resource == "pids":
            stats = self._usage.stats().items()
            used = {uid: sum(each.tasks for each in its.values()) for uid, its in stats}
        else:
            written = (await self._disk_usage(self._evictable(), root)).items()
            used = {uid: w.size_bytes if resource == STORAGE else w.inodes for uid, w in written}
        if victim := self._pick_victim(resource, used):
            text = f"The node was low on resource: {resource}. {numbers}"
            self._evict_with_event(victim, text, threshold.pod_grace_s)
        return [victim] if victim else []

    async def _disk_usage(self, pods: list[PodEntry], root: Path) -> dict[str, DiskUsage]:
        uids = [each.uid for each in pods if not each.finished]
        stats = self._usage.stats() if uids else {}
        return {
            uid: await _in_thread(disk_usage_of, root / "pods" / segment(uid), stats[uid])
            for uid in uids
        }

    def _update_condition(self, condition: str, *, under_pressure: bool) -> None:
        context, now = self._context, self._context.clock.now()
        if under_pressure:
            context.unhealthy_conditions.add(condition)
            self._pressure_until[condition] = now + context.config.pressure_transition_s
        elif now >= self._pressure_until.get(condition, 0.0):
            context.unhealthy_conditions.discard(condition)

    def _pick_victim(self, resource: str, used: Mapping[str, int]) -> PodEntry | None:
        def rank(entry: PodEntry) -> tuple[bool, int, int]:
            return eviction_rank(
                entry.priority(), used.get(entry.uid, 0), _requested(entry, resource)
            )

        return min(self._active_pods(critical=False), key=rank, default=None)

    def _evictable(self) -> list[PodEntry]:
        return [each for each in self._active_pods(critical=False) if each.eviction is None]

    def _evict_with_event(
        self, entry: PodEntry, text: str, grace_s: float = 0.0, *, disruption: bool = True
    ) -> None:
        self._context.events.record(entry, "Warning", "Evicted", text)
        self._evict(entry, Eviction("Evicted", text, grace_s, disruption))

    async def shut_down(self) -> None:
        """Terminate all pods; return once their status is reported or the grace period ends."""
        for critical, grace_s in zip(
            (False, True), self._context.config.shutdown_grace_s, strict=True
        ):
            pods = self._active_pods(critical=critical)
            for entry in pods:
                self._evict(entry, shutdown_eviction(grace_s))
            with anyio.move_on_after(grace_s + _REPORT_S):
                while pods := [  # noqa: ASYNC110
                    each
                    for each in pods
                    if not each.finished or each.pending_status or each.is_syncing
                ]:
                    await anyio.sleep(_ENDED_POLL_S)

    def _active_pods(self, *, critical: bool) -> list[PodEntry]:
        return [
            entry
            for entry in self._context.pods.values()
            if entry.allocation
            and not entry.finished
            and (entry.priority() >= SYSTEM_CRITICAL_PRIORITY) == critical
        ]

    def _evict(self, entry: PodEntry, eviction: Eviction) -> None:
        entry.eviction = entry.eviction or eviction
        self._context.queue.enqueue(entry.uid)


def _requested(entry: PodEntry, resource: str) -> int | None:
    if resource not in ("memory", STORAGE):
        return None
    return entry.allocation.requests.get(resource, 0) if entry.allocation else 0
