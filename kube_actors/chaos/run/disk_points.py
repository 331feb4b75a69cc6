"""Carries out the ``DiskPoint`` steps of schedules, and records the operations on the volumes."""

import math
import time
from collections.abc import Sequence
from typing import Any, Final

import anyio
from anyio.abc import TaskGroup
from attrs import evolve

from kube_actors.chaos.plan import (
    HERE,
    WRITING_S,
    DiskActivity,
    DiskPhase,
    Objects,
    OperationKind,
    Sighting,
    name_of,
    state_of,
)
from kube_actors.chaos.run.clients.data_client import DataClient
from kube_actors.cluster import Cluster
from kube_actors.faults import DiskPoint, Fault, Kill, TargetedFault
from kube_actors.node.runtimes import VolumeWatch

_REPLY_S: Final = 0.05
"""The time for a stopped volume's store to acknowledge what it has written."""
_REPLICAS_S: Final = 0.5
"""The longest wait for the other members of a store to reach the point too."""


class DiskPoints:
    """Watches the FUSE volumes of one installation, and stops them at the points of its runs.

    Attributes:
        has_separate_set_up: As in ``DiskActivity``.
        pods: The pods whose volumes have seen an operation.
    """

    def __init__(self, cluster: Cluster, tasks: TaskGroup) -> None:
        self._cluster, self._tasks = cluster, tasks
        self._writes = 0
        self._is_half_full = self._was_full = False
        self._stopped_pods: dict[str, tuple[str, ...]] = {}
        """The pods whose volume has stopped, in that order, each with its stop."""
        self._here = ""
        self._has_stopped = anyio.Event()
        self._sightings: dict[tuple[DiskPhase, OperationKind, str], Sighting] = {}
        self._reached: list[tuple[float, DiskPoint]] = []
        self._missed: list[DiskPoint] = []
        self.has_separate_set_up = False
        self.pods: set[str] = set()

    def watch(self, phase: DiskPhase, points: Sequence[DiskPoint] = ()) -> None:
        """Let stopped volumes go on, and count the operations from now on under ``phase``.

        Each volume stops at the first of ``points`` that it reaches.
        """
        self._stopped_pods, self._has_stopped = {}, anyio.Event()
        stops = tuple(_stop_at(point) for point in points if point.operation)
        self._cluster.faults.real_volumes.follow(VolumeWatch(phase, stops, self._hear))

    def _hear(self, pod: str, news: str, *details: Any) -> None:
        self.pods.add(pod)
        if news == "seen":
            phase, operation, previous, survivors, times = details
            key = phase, OperationKind(operation, previous), survivors
            known = self._sightings.get(key, Sighting(*key, 0, self._writes, 0))
            if times > known.times:
                self._sightings[key] = known._replace(times=times, doubled_at=self._writes)
        elif news == "reached":
            self._stopped_pods.setdefault(pod, details)
            self._has_stopped.set()
        elif news == "half full":
            self._is_half_full = True
        elif news == "full":
            self._was_full = True
        elif news == "first writer ended":
            self.has_separate_set_up = True

    async def reach(self, points: Sequence[DiskPoint], client: DataClient | None) -> DiskPoint:
        """Write, and then wait, until a volume has stopped at one of ``points``; return that point.

        The limits are those of the first point, which is also the result if no volume stops.
        Call ``note`` afterwards, inject the next fault, and call ``watch`` to go on.
        """
        point = points[0]
        writes = point.writes if point.operation else point.writes - self._writes
        self._is_half_full = False
        if writes > 0 and client:
            self.watch("writes", points)
            # The writes that a stopped volume holds end only with the fault.
            async with anyio.create_task_group() as waiting:
                self._tasks.start_soon(self._write, client, writes, waiting.cancel_scope)
                await self._has_stopped.wait()
                waiting.cancel_scope.cancel()
        if point.wait_s and not self._stopped_pods:
            is_down = any(isinstance(each.fault, Kill) for each in self._cluster.faults.active)
            self.watch("recovery" if is_down else "idle", points)
            with anyio.move_on_after(point.wait_s):
                await self._has_stopped.wait()
        if self._stopped_pods and point.survivors:
            await self._await_replies()
        first_stop = next(iter(self._stopped_pods.values()), None)
        return next((each for each in points if _stop_at(each) == first_stop), point)

    async def await_stop(self) -> None:
        """Wait until a volume performs the awaited disk operation, and blocks further changes."""
        await self._has_stopped.wait()
        await anyio.sleep(_REPLY_S)

    async def _write(self, client: DataClient, writes: int, waiting: anyio.CancelScope) -> None:
        before, deadline_s = self._writes, time.monotonic() + WRITING_S

        def is_enough(count: int) -> bool:
            if waiting.cancel_called:
                return True
            self._writes = before + count
            return count >= writes or self._is_half_full or time.monotonic() > deadline_s

        await client.flood(is_enough)
        waiting.cancel()

    async def _await_replies(self) -> None:
        """Wait for replies that are under way, and for replicas that are near the same point."""
        for _ in range(math.ceil(_REPLICAS_S / _REPLY_S)):
            await anyio.sleep(_REPLY_S)
            if self.pods.issubset(self._stopped_pods):
                return

    def note(self, point: DiskPoint, now_s: float) -> None:
        """Record whether the awaited disk operation occurred, and on which pod's volume."""
        self._here = next(iter(self._stopped_pods), None) or min(self.pods, default="")
        if self._stopped_pods or not point.operation:
            self._reached.append((now_s, point))
        else:
            self._missed.append(point)

    def aimed(self, fault: Fault, objects: Objects) -> Fault:
        """Replace the placeholder target ``here`` by the pod whose volume stopped, or its node."""
        if not (isinstance(fault, TargetedFault) and HERE in fault.targets and self._here):
            return fault
        nodes = {name_of(pod): state_of(pod).node for pod in objects.get("pods", ())}
        here = nodes.get(self._here, self._here) if isinstance(fault, Kill) else self._here
        return evolve(fault, targets=[here if each == HERE else each for each in fault.targets])

    def activity(self) -> DiskActivity:
        """Return what has been seen since the installation began, or since ``begin_next_run``."""
        return DiskActivity(
            tuple(self._sightings.values()),
            tuple(self._reached),
            tuple(self._missed),
            self._writes,
            self._is_half_full,
            self.has_separate_set_up,
            self._was_full,
        )

    def begin_next_run(self) -> None:
        """Forget what the finished run has seen."""
        self._sightings, self._reached, self._missed = {}, [], []
        self.watch("idle")


def _stop_at(point: DiskPoint) -> tuple[str, str, str]:
    return point.operation, point.previous, point.survivors
