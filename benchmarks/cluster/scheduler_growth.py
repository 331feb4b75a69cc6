"""Pods bound per second by a whole control plane, and how that grows when everything is doubled.

The pods are there before the scheduler starts, a pod per node and round. Every case runs at half
its size first: the exponent is the logarithm of how much more processor time twice the nodes and
twice the pods took. ``freed``: 100 pods are deleted beside eight times as many pods as there are
nodes, which all wait for room. One process, one core, one store member, one apiserver.
"""

import argparse
import math
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio

from benchmarks.harness.control_plane import plane
from benchmarks.harness.report import Row, publish
from kube_actors.actor import Address, Child, Supervisor
from kube_actors.client import Client, Informer
from kube_actors.scheduler import SchedulerConfig, run_scheduler

SERVERS = (Address("apiserver/1"),)
WEB = {"app": "web"}
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
FREED = 100
WAITING_PER_NODE = 8


def spread(key: str) -> dict[str, Any]:
    constraint = {
        "maxSkew": 1,
        "topologyKey": key,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": WEB},
    }
    return {"topologySpreadConstraints": [constraint]}


APART = {"labelSelector": {"matchLabels": WEB}, "topologyKey": HOSTNAME}
CASES: dict[str, dict[str, Any]] = {
    "plain": {},
    "zone": spread(ZONE),
    "hostname": spread(HOSTNAME),
    "anti-affinity": {"affinity": {"podAntiAffinity": {REQUIRED: [APART]}}},
    "unschedulable": {"nodeSelector": {"no": "such"}},
}


def node(number: int, *, cpu: str = "4", zone: str = "") -> dict[str, Any]:
    amounts = {"cpu": cpu, "memory": "32Gi", "pods": "110"}
    name = f"node-{number}"
    labels = {HOSTNAME: name, ZONE: zone or f"zone-{number % 3}"}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels},
        "status": {"capacity": amounts, "allocatable": amounts},
    }


def pod(number: int, asked: dict[str, Any]) -> dict[str, Any]:
    requests = {"cpu": "100m", "memory": "500Mi"}
    container = {"name": "c", "image": "i", "resources": {"requests": requests}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"pod-{number}", "namespace": "default", "labels": WEB},
        "spec": {"containers": [container], **asked},
    }


async def _all(callers: int, todo: Iterable[Callable[[], Awaitable[Any]]]) -> None:
    left = iter(todo)

    async def caller() -> None:
        for each in left:
            await each()

    async with anyio.create_task_group() as tasks:
        for _ in range(callers):
            tasks.start_soon(caller)


async def measure(case: str, nodes: int, pods: int) -> float:
    """Return the processor seconds from the scheduler's start until all pods are decided on."""
    async with plane(members=1) as running, Supervisor(running.system, name="more") as more:
        client = Client(running.actor, SERVERS, user="system:admin", groups=("system:masters",))
        await _furnish(client, nodes, [pod(n, CASES[case]) for n in range(pods)])
        async with _following(client) as decided:
            began_s = time.process_time()
            _start_scheduler(more)
            await decided.wait_for(pods)
            return time.process_time() - began_s


async def measure_freed(nodes: int) -> float:
    """Return the processor seconds from the deletion of some pods until others have their room."""
    async with plane(members=1) as running, Supervisor(running.system, name="more") as more:
        client = Client(running.actor, SERVERS, user="system:admin", groups=("system:masters",))
        freed = min(FREED, nodes)
        here = {"nodeSelector": {ZONE: "zone-0"}}
        room = [node(n, cpu="100m", zone="zone-0" if n < freed else "zone-1") for n in range(nodes)]
        await _furnish(client, nodes, [pod(n, here) for n in range(freed)], room)
        async with _following(client) as decided:
            _start_scheduler(more)
            await decided.wait_for(freed)
            waiting = [pod(freed + n, here) for n in range(nodes * WAITING_PER_NODE)]
            await _all(32, (partial(client.create, each) for each in waiting))
            await decided.wait_for(freed + len(waiting))
            began_s = time.process_time()
            # Nobody is there to end them in their own time.
            delete = partial(client.delete, namespace="default", grace_period_s=0)
            await _all(32, (partial(delete, "pods", f"pod-{n}") for n in range(freed)))
            await decided.wait_for_bound(2 * freed)
            return time.process_time() - began_s


def _start_scheduler(more: Supervisor) -> None:
    config = SchedulerConfig("bench", SERVERS)
    more.start(Child("scheduler/1", partial(run_scheduler, config=config)))


async def _furnish(
    client: Client, nodes: int, pods: list[dict[str, Any]], room: list[dict[str, Any]] | None = None
) -> None:
    room = room or [node(n) for n in range(nodes)]
    await _all(32, (partial(client.create, each) for each in room))
    # Admission says of a new node that it is not ready, and there is no controller here.
    ready = {"spec": {"taints": None}}
    await _all(32, (partial(client.patch, "nodes", f"node-{n}", ready) for n in range(nodes)))
    await _all(32, (partial(client.create, each) for each in pods))


class Decided:
    """Who has a node, and who was refused one, by a watch that costs what any controller's does."""

    def __init__(self, client: Client) -> None:
        self._bound: dict[str, None] = {}
        self._decided: dict[str, None] = {}
        self._changed = anyio.Event()
        self.informer = Informer(client, "pods", project=self._project)
        self.informer.subscribe(self._hear)

    @staticmethod
    def _project(found: dict[str, Any]) -> tuple[str, bool, bool]:
        conditions = (found.get("status") or {}).get("conditions")
        return found["metadata"]["name"], bool(found["spec"].get("nodeName")), bool(conditions)

    def _hear(self, _: object, new: tuple[str, bool, bool] | None) -> None:
        if new is None:
            return
        name, bound, refused = new
        if bound:
            self._bound[name] = None
        if bound or refused:
            self._decided[name] = None
        self._changed.set()

    async def wait_for(self, pods: int) -> None:
        """Wait until so many have been decided on."""
        while len(self._decided) < pods:
            self._changed = anyio.Event()
            await self._changed.wait()

    async def wait_for_bound(self, pods: int) -> None:
        """Wait until so many have had a node."""
        while len(self._bound) < pods:
            self._changed = anyio.Event()
            await self._changed.wait()


@asynccontextmanager
async def _following(client: Client) -> AsyncIterator[Decided]:
    decided = Decided(client)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(decided.informer.run)
        yield decided
        tasks.cancel_scope.cancel()


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--pods", type=int, default=0, help="as many as nodes, if not given")
    parser.add_argument("--case", choices=[*CASES, "freed"], action="append")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    nodes = 8 if options.smoke else options.nodes
    pods = nodes if options.smoke else options.pods or nodes
    rows = []
    for case in options.case or [*CASES, "freed"]:
        halves = [(nodes // part, pods // part) for part in (2, 1)]
        if case == "freed":
            half_s, whole_s = (
                anyio.run(measure_freed, size, backend=options.backend) for size, _ in halves
            )
            rows.append(
                Row(f"{FREED} pods deleted beside {nodes * WAITING_PER_NODE}", whole_s, "s")
            )
        else:
            half_s, whole_s = (
                anyio.run(measure, case, *size, backend=options.backend) for size in halves
            )
            rows.append(Row(case, pods / whole_s, "pods/s"))
        exponent = max(0.0, math.log2(whole_s / half_s))
        rows.append(Row(f"{case}, growth", exponent, "exponent"))
    workload = f"{pods} pods on {nodes} nodes, {options.backend}"
    publish("Scheduling", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
