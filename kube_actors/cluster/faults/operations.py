"""Faults that an administrator causes through the API: deletion, drain, rollout and scaling."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Final

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor import ActorError, Clock
from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine, cached
from kube_actors.faults import Drain, PodKill, RolloutRestart, ScaleDown

OPERATIONS: Final = (PodKill, Drain, RolloutRestart, ScaleDown)
_RETRY_S: Final = 1.0
_EVICTION_RETRY_S: Final = 5.0
_GONE: Final = (404, 409)
"""The statuses of a request with a UID precondition, for a pod that is gone or was replaced."""


class Operations:
    """Sends the requests of each operation in the background, retrying while the API is down."""

    def __init__(
        self, tasks: TaskGroup, client: Client, machines: Mapping[str, Machine], clock: Clock
    ) -> None:
        self._tasks, self._client, self._machines, self._clock = tasks, client, machines, clock
        self._drains: list[FaultHandle] = []
        self._cordoned: set[str] = set()
        self._scalings: list[FaultHandle] = []
        self._replicas: dict[str, int] = {}
        """What each workload that is scaled down had before."""
        self._locks: dict[str, anyio.Lock] = defaultdict(anyio.Lock)

    def start(self, handle: FaultHandle, pods: Mapping[str, Object]) -> None:
        """Start one of ``OPERATIONS``. ``pods`` has the pods that it targets, by name."""
        if isinstance(handle.fault, Drain):
            handle.pending = dict.fromkeys(self._evictable(handle), "")
            self._drains.append(handle)
            self._tasks.start_soon(self._drain, handle)
            return
        if isinstance(handle.fault, ScaleDown):
            self._scalings.append(handle)
            for name in handle.targets:
                self._tasks.start_soon(self._scale, handle, name)
            return
        for name in handle.targets:
            if isinstance(handle.fault, PodKill):
                self._tasks.start_soon(self._delete, handle, name, pods[name]["metadata"]["uid"])
            else:
                self._tasks.start_soon(self._restart, handle, name)

    async def _delete(self, handle: FaultHandle, name: str, uid: str) -> None:
        assert isinstance(handle.fault, PodKill)
        _, namespace, pod = name.split("/")
        delete = partial(self._client.delete, grace_period_s=handle.fault.grace_s, uid=uid)
        try:
            done = await _retry(partial(delete, "pods", pod, namespace), handle)
            handle.affected += done
        except StatusError as error:
            if error.code not in _GONE:
                handle.error = f"{name} was not deleted: {error}"
        handle.discard(name)

    async def _restart(self, handle: FaultHandle, name: str) -> None:
        kind, namespace, workload = name.split("/")
        # With fractions of a second, so that a second restart is a change too.
        now = datetime.fromtimestamp(self._clock.now(), UTC).isoformat()
        metadata = {"annotations": {"kubectl.kubernetes.io/restartedAt": now}}
        patch = {"spec": {"template": {"metadata": metadata}}}
        request = partial(self._client.patch, f"{kind}s", workload, patch, namespace)
        try:
            done = await _retry(request, handle)
            handle.affected += done
        except StatusError as error:
            handle.error = f"{name} was not restarted: {error}"
        handle.discard(name)

    async def _scale(self, handle: FaultHandle, name: str) -> None:
        async def update() -> None:
            async with self._locks[name]:
                await _retry(partial(self._update_replicas, name))

        try:
            await update()
            handle.affected += name in self._replicas
            await handle.ended()
            self._scalings = [each for each in self._scalings if each.active]
            await update()
        except StatusError as error:
            self._replicas.pop(name, None)
            handle.error = f"{name} was not scaled: {error}"
            handle.heal()

    async def _update_replicas(self, name: str) -> None:
        """Take from a workload what all active faults ask for. Repeating this changes nothing."""
        kind, namespace, workload = name.split("/")
        active = (each.fault for each in self._scalings if name in each.remaining)
        removed = sum(fault.by for fault in active if isinstance(fault, ScaleDown))
        if name not in self._replicas:
            if not removed:
                return
            found = await self._client.get(f"{kind}s", workload, namespace)
            self._replicas[name] = found["spec"]["replicas"]
        patch = {"spec": {"replicas": max(self._replicas[name] - removed, 0)}}
        await self._client.patch(f"{kind}s", workload, patch, namespace)
        if not removed:
            del self._replicas[name]

    async def _drain(self, handle: FaultHandle) -> None:
        await self._update_cordons(handle)
        if handle.active:
            async with anyio.create_task_group() as evictions:
                evictions.start_soon(self._evict_all, handle, evictions)
                await handle.ended()
                evictions.cancel_scope.cancel()
        self._drains.remove(handle)
        await self._update_cordons(handle)

    async def _update_cordons(self, handle: FaultHandle) -> None:
        for name in handle.targets:
            try:
                async with self._locks[name]:
                    await _retry(partial(self._update_cordon, name))
            except StatusError as error:
                handle.error = f"{name} was not cordoned or uncordoned: {error}"
                handle.heal()

    async def _update_cordon(self, name: str) -> None:
        """Keep a node cordoned while any drain has it. One that a user cordoned stays so."""
        node = name.removeprefix("node/")
        if any(name in drain.remaining for drain in self._drains):
            if not (await self._client.get("nodes", node))["spec"].get("unschedulable"):
                self._cordoned.add(name)
                await self._client.patch("nodes", node, {"spec": {"unschedulable": True}})
        elif name in self._cordoned:
            await self._client.patch("nodes", node, {"spec": {"unschedulable": None}})
            self._cordoned.remove(name)

    def _evictable(self, handle: FaultHandle) -> dict[str, str]:
        """Return the UIDs of the pods that a drain has to evict, by target name."""
        found = {}
        for entry in cached(self._machines, "pods"):
            pod = entry.decode()
            if f"node/{pod['spec'].get('nodeName')}" in handle.remaining and not _stays(pod):
                found[f"pod/{entry.namespace}/{entry.name}"] = pod["metadata"]["uid"]
        return found

    async def _evict_all(self, handle: FaultHandle, evictions: TaskGroup) -> None:
        pods = self._evictable(handle)
        handle.pending = dict.fromkeys(pods, "")
        for name, uid in pods.items():
            evictions.start_soon(self._evict, handle, name, uid)

    async def _evict(self, handle: FaultHandle, name: str, uid: str) -> None:
        _, namespace, pod = name.split("/")
        while True:
            try:
                await self._client.evict(pod, namespace=namespace, uid=uid)
            except (StatusError, ActorError) as error:
                if not await self._exists(namespace, pod, uid):
                    break
                handle.pending[name] = str(error)
                await anyio.sleep(_EVICTION_RETRY_S)
            else:
                handle.pending[name] = ""
                handle.affected += 1
                break
        while await self._exists(namespace, pod, uid):  # noqa: ASYNC110
            await anyio.sleep(_RETRY_S)
        del handle.pending[name]

    async def _exists(self, namespace: str, pod: str, uid: str) -> bool:
        try:
            return bool((await self._client.get("pods", pod, namespace))["metadata"]["uid"] == uid)
        except (StatusError, ActorError) as error:
            return getattr(error, "code", 0) != 404


def _stays(pod: Object) -> bool:
    metadata = pod["metadata"]
    return "kubernetes.io/config.mirror" in (metadata.get("annotations") or {}) or any(
        owner["kind"] == "DaemonSet" and owner.get("controller")
        for owner in metadata.get("ownerReferences") or ()
    )


async def _retry(
    request: Callable[[], Awaitable[object]], handle: FaultHandle | None = None
) -> bool:
    """Send a request until it succeeds; return False if ``handle`` ends first.

    Raises StatusError if the API rejects it.
    """
    while True:
        try:
            await request()
        except StatusError as error:
            if error.code < 500 and error.code != 429:
                raise
        except ActorError:
            pass
        else:
            return True
        await anyio.sleep(_RETRY_S)
        if handle is not None and not handle.active:
            return False
