"""Pod lifecycle event generator (PLEG): polls the engine for container state.

With container events (containerd 1.7 and later) an exit triggers a relist at once. Events are only
hints (KEP 3386): they may be late or lost, and containerd 1.7 sends each to just one listener,
which may be another node.
"""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

import anyio
from attrs import evolve

from kube_actors.node.runtimes.cri.container import RUNNING, CriContainer
from kube_actors.node.runtimes.cri.engine import Engine, EngineError
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.cri.pod import CriPod
from kube_actors.node.runtimes.protocol import (
    ContainerState,
    ContainerStats,
    Listener,
    SandboxState,
)

RELIST_S = 0.25
_RELISTS_PER_FULL_POLL = 8
"""Sandboxes and resource usage are polled only once per this many relists."""
_LISTEN_AGAIN_S = 5.0
_STOPPED = 2
"""CRI's CONTAINER_STOPPED_EVENT, which is also sent for sandboxes."""


class Relister:
    """Polls the CRI engine to detect exited containers and dead sandboxes, like the kubelet's PLEG.

    It updates the records in ``pods`` and ``containers``. ``ours`` is the label filter that selects
    this node's objects in the engine, and ``stop`` is a function that stops a sandbox by ID.
    ``stats`` holds the latest resource usage by the engine's container ID.
    """

    def __init__(
        self,
        engine: Engine,
        ours: Mapping[str, Any],
        pods: Mapping[str, CriPod],
        containers: Mapping[str, CriContainer],
        stop: Callable[[str], Awaitable[None]],
    ) -> None:
        self._engine, self._node_filter, self._stop = engine, ours, stop
        self._pods, self._containers = pods, containers
        self._stopped: set[str] = set()
        self._sleep_scope: anyio.CancelScope | None = None
        self.stats: dict[str, ContainerStats] = {}

    async def run(self, changed: Listener, now: Callable[[], float]) -> None:
        """Call ``changed`` for each pod whose container or sandbox exits, until cancelled."""
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self._listen)
            turn = 0
            while True:
                with anyio.CancelScope() as self._sleep_scope:
                    await anyio.sleep(0 if self._stopped else RELIST_S)
                stopped, self._stopped = self._stopped, set()
                is_full_poll, turn = turn % _RELISTS_PER_FULL_POLL == 0, turn + 1
                with suppress(EngineError):
                    if is_full_poll or any(each.id in stopped for each in self._pods.values()):
                        await self._relist_sandboxes(changed)
                    await self._relist_containers(changed, now, stats=is_full_poll)

    async def _listen(self) -> None:
        while True:
            try:
                await self._engine.listen(self._on_event)
            except EngineError as error:
                # containerd 1.6 would log each new try as an error.
                if error.code == "UNIMPLEMENTED":
                    return
            await anyio.sleep(_LISTEN_AGAIN_S)

    def _on_event(self, event: Any) -> None:
        if event.type != _STOPPED:
            return
        ours: tuple[CriPod | CriContainer, ...] = (*self._containers.values(), *self._pods.values())
        if any(each.id == event.container_id for each in ours):
            self._stopped.add(event.container_id)
            if self._sleep_scope is not None:
                self._sleep_scope.cancel()

    async def _relist_sandboxes(self, changed: Listener) -> None:
        """Find sandboxes that have died, stop their remaining containers, and mark them dead."""
        expected_running = [p for p in self._pods.values() if p.status.state is SandboxState.READY]
        if not expected_running:
            return
        request = pb.Filtered(filter={**self._node_filter, "state": {"value": 0}})
        listed = await self._engine.call("ListPodSandbox", request, pb.Listed)
        ready = {each.text for each in listed.items}
        for pod in (each for each in expected_running if each.id not in ready):
            await self._stop(pod.id)
            if pod.status.state is SandboxState.READY:
                pod.status = evolve(pod.status, state=SandboxState.DEAD)
            changed(pod.config.pod_uid)

    async def _relist_containers(
        self, changed: Listener, now: Callable[[], float], *, stats: bool
    ) -> None:
        engine = self._engine
        expected_running = [
            c for c in self._containers.values() if c.status.state is ContainerState.RUNNING
        ]
        if not expected_running:
            return
        request = pb.ListContainers(filter={**self._node_filter, "state": {"value": RUNNING}})
        running = {e.text for e in (await engine.call("ListContainers", request, pb.Listed)).items}
        for run in expected_running:
            await run.rotate(engine)
            if run.id not in running:
                await run.refresh_status(engine, now())
                changed(run.config.pod_uid)
        if stats:
            used = await engine.call(
                "ListContainerStats", pb.Filtered(filter=self._node_filter), pb.Stats
            )
            self.stats = {
                e.attributes.text: ContainerStats(
                    e.cpu.amount.value / 1e9,
                    e.memory.amount.value,
                    written_bytes=e.writable_layer.used_bytes.value,
                    written_inodes=e.writable_layer.inodes_used.value,
                )
                for e in used.stats
            }
