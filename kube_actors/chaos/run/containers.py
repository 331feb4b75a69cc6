"""Tracks every container of a run: its log, its exit, and how long it waits for a host CPU."""

import math
from collections.abc import Iterator, Mapping
from contextlib import aclosing, suppress
from datetime import datetime
from itertools import count
from typing import Final

import anyio
from anyio.abc import TaskGroup
from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.plan import Objects, name_of, pods_by_workload, state_of
from kube_actors.chaos.record import CpuWait, Exit
from kube_actors.chaos.run.logs import Logs
from kube_actors.cluster.faults import Machine
from kube_actors.node.runtimes import (
    ContainerRuntime,
    HostProcesses,
    LogQuery,
    RuntimeRefused,
)

_SAMPLE_S: Final = 5.0


class ContainerEvents:
    """The container exits and the CPU waits of one run.

    Each method takes ``origin_s``, the event loop's time at the run's time 0.

    Attributes:
        ended: Each exit with its container's ID. Its ``ended_s`` is a Unix time.
        waits: The periods in which a real pod waited for a processor, on the event loop's clock.
    """

    def __init__(self, logs: Logs) -> None:
        self._logs = logs
        self.ended: list[tuple[str, Exit]] = []
        self.waits: list[CpuWait] = []

    def exits(self, origin_s: float, epoch_s: float) -> tuple[Exit, ...]:
        """Return the container exits in order. ``epoch_s`` is the Unix time of the run's time 0."""
        return tuple(
            evolve(
                ended,
                created_s=ended.created_s - origin_s,
                ended_s=ended.ended_s - epoch_s,
                seen_s=ended.seen_s - origin_s,
                lines=self._logs.last_lines(container_id),
            )
            for container_id, ended in self.ended
        )

    def cpu_waits(self, origin_s: float) -> tuple[CpuWait, ...]:
        """Return the periods in which a real pod waited for a processor."""
        return tuple(
            CpuWait(wait.begin_s - origin_s, wait.end_s - origin_s, wait.waited_s)
            for wait in self.waits
        )


class Containers:
    """Follows the logs, exits and CPU waits of an installation's containers.

    Logs are read directly at the node, so that no fault can hide them.

    Attributes:
        addresses: The pod that last had each IP address.
    """

    def __init__(self, machines: Mapping[str, Machine], tasks: TaskGroup, logs: Logs) -> None:
        self._machines, self._tasks, self._logs = machines, tasks, logs
        self.addresses: dict[str, str] = {}
        self._followed: set[str] = set()
        self._reported: set[tuple[str, str, str]] = set()
        self._running: dict[str, ContainerRuntime] = {}
        self._created_s: dict[str, float] = {}
        self._events = ContainerEvents(logs)

    def new_events(self) -> ContainerEvents:
        """Return a new object that gets all exits and CPU waits from now on."""
        self._events = ContainerEvents(self._logs)
        return self._events

    def follow(self, objects: Objects) -> None:
        """Start collecting the logs of new containers, and record the exits of ended containers."""
        for pod in objects.get("pods", ()):
            uid = pod["metadata"]["uid"]
            self._created_s.setdefault(uid, anyio.current_time())
            self._note_exits(pod, objects)
            if (address := pod["status"].get("podIP")) and not pod["spec"].get("hostNetwork"):
                self.addresses[address] = name_of(pod)
            machine = self._machines.get(f"node/{pod['spec'].get('nodeName')}")
            if machine is None or machine.runtime is None:
                continue
            for status in machine.runtime.containers(uid):
                if status.started_at and status.id not in self._followed:
                    self._followed.add(status.id)
                    name = f"{pod['metadata']['name']}/{status.name}"
                    self._tasks.start_soon(self._read, machine.runtime, status.id, name)

    def _note_exits(self, pod: Object, objects: Objects) -> None:
        metadata, spec = pod["metadata"], pod["spec"]
        for name, ended in _terminations(pod):
            container_id = ended.get("containerID", "")
            key = metadata["uid"], name, container_id
            if key in self._reported:
                continue
            self._reported.add(key)
            finished = ended.get("finishedAt")
            init = (each for each in spec.get("initContainers", ()) if each["name"] == name)
            found = Exit(
                name_of(pod),
                name,
                next(iter(pods_by_workload({**objects, "pods": [pod]})), name_of(pod)),
                state_of(pod).node,
                self._created_s[metadata["uid"]],
                datetime.fromisoformat(finished).timestamp() if finished else math.inf,
                anyio.current_time(),
                ended["exitCode"],
                ended.get("reason", ""),
                was_deleted="deletionTimestamp" in metadata,
                is_server=next(init, spec).get("restartPolicy") == "Always",
            )
            self._events.ended.append((container_id, found))

    async def _read(self, runtime: ContainerRuntime, container_id: str, name: str) -> None:
        self._running[container_id] = runtime
        with suppress(OSError, RuntimeRefused):
            async with aclosing(runtime.read_log(container_id, LogQuery(follow=True))) as chunks:
                await self._logs.follow(container_id, name, chunks)
        del self._running[container_id]

    async def watch_cpu(self) -> None:
        """Sample how long the real pods wait for a host CPU, until cancelled."""
        from kube_actors.node.runtimes import cpu_waits

        first_s = sampled_s = anyio.current_time()
        before: dict[int, float] = {}
        for number in count(1):
            await anyio.sleep_until(first_s + number * _SAMPLE_S)
            waits, now_s = cpu_waits(self._leaders()), anyio.current_time()
            longest_s = max((s - before.get(thread, 0) for thread, s in waits.items()), default=0)
            if longest_s > 0 and now_s > sampled_s:
                wait = CpuWait(sampled_s, now_s, min(longest_s, now_s - sampled_s))
                self._events.waits.append(wait)
            before, sampled_s = waits, now_s

    def _leaders(self) -> Iterator[int]:
        for container_id, runtime in self._running.items():
            if isinstance(runtime, HostProcesses) and (pid := runtime.pid(container_id)):
                yield pid


def _terminations(pod: Object) -> Iterator[tuple[str, Object]]:
    status = pod["status"]
    for found in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        for state in (found.get("lastState", {}), found["state"]):
            if "terminated" in state:
                yield found["name"], state["terminated"]
