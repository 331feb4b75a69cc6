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
from kube_actors.node.lifecycle import (
    CRITICAL,
    STORAGE,
    DiskUsage,
    Eviction,
    eviction_rank,
    exceeded_limit,
    shutdown_eviction,
)
from kube_actors.node.pods import NodeContext, PodEntry
from kube_actors.node.serving import UsageMeter, left_of, written_in
from kube_actors.node.thresholds import Threshold

_LOOK_S = 10.0
_ENDED_POLL_S = 0.1
_REPORT_S = 5.0
_RECLAIM_S = 30.0
_MAY_LIMIT = re.compile(rb'"sizeLimit"|"ephemeral-storage"')
_in_thread = partial(run_in_thread, abandon_on_cancel=True)


class Evictor:
    """Evicts pods when the node runs short of resources, and stops them when it shuts down.

    It also adds the pressure conditions to ``context.troubles``, which the Node's status reports.
    """

    def __init__(self, context: NodeContext, usage: UsageMeter) -> None:
        self._context = context
        self._usage = usage
        self._looks_at = context.clock.now() + _LOOK_S
        self._pressed_until: dict[str, float] = {}
        self._short_since: dict[Threshold, float] = {}

    def relieve(self) -> None:
        """Evict one pod if total memory usage exceeds the node's capacity; at most every 10 s."""
        context, now = self._context, self._context.clock.now()
        if now < self._looks_at:
            return
        # Allow for jitter: the heartbeat that calls this has the same period and may be early.
        self._looks_at = now + _LOOK_S * 0.9
        used, capacity = self._usage.memory(), context.config.capacity.get("memory")
        short = capacity and used and sum(used.values()) > parse_quantity(capacity).value()
        self._note("MemoryPressure", short=bool(short))
        if short and (victim := self._first("memory", used)):
            requested = _requested(victim, "memory") or 0
            numbers = f"using {used.get(victim.uid, 0) >> 10}Ki, request is {requested >> 10}Ki"
            self._expel(victim, f"The node was low on resource: memory. Pod was {numbers}.")

    async def watch_machine(self, root: Path) -> None:
        """Check disk and PID pressure once per heartbeat period, until cancelled.

        ``root`` is the node's directory. Heartbeats do not wait for this: a pod may have many
        files.
        """
        runtime = self._context.runtime
        while True:
            await anyio.sleep(self._context.config.lease_renew_s)
            evicted = []
            with suppress(OSError):
                lack = await self._lack(root)
                evicted = await self._hold_to_limits(root) or await self._make_up(lack, root)
            graces_s = [each.eviction.grace_s for each in evicted if each.eviction]
            # Wait until their resources are freed, or another pod would be evicted needlessly.
            with anyio.move_on_after(_RECLAIM_S + max(graces_s, default=0.0)):
                while any(each.busy or runtime.sandbox(each.uid) for each in evicted):  # noqa: ASYNC110
                    await anyio.sleep(_ENDED_POLL_S)

    async def _lack(self, root: Path) -> tuple[Threshold, str] | None:
        """Update pressure conditions; return the first threshold due for eviction, with details."""
        thresholds, lacks = self._context.config.thresholds, []
        for each in thresholds:
            left, capacity = await _in_thread(left_of, each.resource, root)
            if capacity and left < (least := each.least(capacity)):
                lacks.append((each, f"Threshold quantity: {least}, available: {left}. "))
        for condition in {each.condition for each in thresholds}:
            self._note(condition, short=any(each.condition == condition for each, _ in lacks))
        now = self._context.clock.monotonic()
        since = self._short_since = {each: self._short_since.get(each, now) for each, _ in lacks}
        return next((lack for lack in lacks if now - since[lack[0]] >= lack[0].after_s), None)

    async def _hold_to_limits(self, root: Path) -> list[PodEntry]:
        """Evict all pods that exceed their ephemeral storage limits."""
        pods = [e for e in self._context.pods.values() if _MAY_LIMIT.search(bytes(e.record.blob))]
        written, evicted = await self._written(pods, root), []
        for entry in self._evictable() if written else ():
            its = written.get(entry.uid)
            if its and (text := exceeded_limit(entry.object()["spec"], its)):
                self._expel(entry, text, disruption=False)
                evicted.append(entry)
        return evicted

    async def _make_up(self, lack: tuple[Threshold, str] | None, root: Path) -> list[PodEntry]:
        """Evict one pod to reclaim the resource that is below its threshold, if there is one."""
        if lack is None:
            return []
        threshold, numbers = lack
        resource = threshold.resource
        if resource == "pids":
            stats = self._usage.stats().items()
            used = {uid: sum(each.tasks for each in its.values()) for uid, its in stats}
        else:
            written = (await self._written(self._evictable(), root)).items()
            used = {uid: w.size_bytes if resource == STORAGE else w.inodes for uid, w in written}
        if victim := self._first(resource, used):
            text = f"The node was low on resource: {resource}. {numbers}"
            self._expel(victim, text, threshold.pod_grace_s)
        return [victim] if victim else []

    async def _written(self, pods: list[PodEntry], root: Path) -> dict[str, DiskUsage]:
        uids = [each.uid for each in pods if not each.over]
        stats = self._usage.stats() if uids else {}
        return {
            uid: await _in_thread(written_in, root / "pods" / segment(uid), stats[uid])
            for uid in uids
        }

    def _note(self, condition: str, *, short: bool) -> None:
        context, now = self._context, self._context.clock.now()
        if short:
            context.troubles.add(condition)
            self._pressed_until[condition] = now + context.config.pressure_transition_s
        elif now >= self._pressed_until.get(condition, 0.0):
            context.troubles.discard(condition)

    def _first(self, resource: str, used: Mapping[str, int]) -> PodEntry | None:
        def rank(entry: PodEntry) -> tuple[bool, int, int]:
            return eviction_rank(
                entry.priority(), used.get(entry.uid, 0), _requested(entry, resource)
            )

        return min(self._living(critical=False), key=rank, default=None)

    def _evictable(self) -> list[PodEntry]:
        return [each for each in self._living(critical=False) if each.eviction is None]

    def _expel(
        self, entry: PodEntry, text: str, grace_s: float = 0.0, *, disruption: bool = True
    ) -> None:
        self._context.events.record(entry, "Warning", "Evicted", text)
        self._evict(entry, Eviction("Evicted", text, grace_s, disruption))

    async def shut_down(self) -> None:
        """Terminate all pods; return once their status is reported or the grace period ends."""
        for critical, grace_s in zip(
            (False, True), self._context.config.shutdown_grace_s, strict=True
        ):
            pods = self._living(critical=critical)
            for entry in pods:
                self._evict(entry, shutdown_eviction(grace_s))
            with anyio.move_on_after(grace_s + _REPORT_S):
                while pods := [each for each in pods if not each.over or each.wanted or each.busy]:  # noqa: ASYNC110
                    await anyio.sleep(_ENDED_POLL_S)

    def _living(self, *, critical: bool) -> list[PodEntry]:
        return [
            entry
            for entry in self._context.pods.values()
            if entry.share and not entry.over and (entry.priority() >= CRITICAL) == critical
        ]

    def _evict(self, entry: PodEntry, eviction: Eviction) -> None:
        entry.eviction = entry.eviction or eviction
        self._context.queue.look(entry.uid)


def _requested(entry: PodEntry, resource: str) -> int | None:
    if resource not in ("memory", STORAGE):
        return None
    return entry.share.requests.get(resource, 0) if entry.share else 0
