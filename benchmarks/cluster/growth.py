"""What a whole cluster's work costs when there is twice as much of it.

Every case runs at half its size and at its size, with a simulated node for every twenty objects;
the exponent is the logarithm of the ratio, 1 for work that is linear. Time is virtual, so that a
slow machine has no more heartbeats than a quick one. ``--calls`` counts function calls in place of
processor seconds: the same on any machine and at any load, but blind to loops that call nothing.
One master. Scheduling by rules is in ``scheduler_growth.py``.
"""

import argparse
import cProfile
import math
import time
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from typing import Any

import anyio

from benchmarks.harness.report import Row, publish
from kube_actors import Cluster, NodeSpec
from kube_actors.api import Object
from kube_actors.client import Client
from kube_actors.simulation import backend_options

Step = Callable[[Client, int], Awaitable[None]]
PER_NODE = 20
HERE = "default"


def thing(version: str, kind: str, name: str, **more: Any) -> Object:
    meta = {"name": name, "labels": {"app": name}, **more.pop("metadata", {})}
    return {"apiVersion": version, "kind": kind, "metadata": meta, **more}


def template(name: str, image: str = "any:1", **spec: Any) -> Object:
    spec["containers"] = [{"name": "c", "image": image}]
    return {"metadata": {"labels": {"app": name}}, "spec": spec}


def workload(kind: str, name: str, **spec: Any) -> Object:
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": template(name)}
    return thing("apps/v1", kind, name, spec=spec)


def job(name: str, **spec: Any) -> Object:
    spec["template"] = template(name, restartPolicy="Never")
    return thing("batch/v1", "Job", name, spec=spec)


def service(name: str) -> Object:
    return thing("v1", "Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80}]})


def budget(name: str) -> Object:
    spec = {"selector": {"matchLabels": {"app": name}}, "minAvailable": 1}
    return thing("policy/v1", "PodDisruptionBudget", name, spec=spec)


def claim(name: str) -> Object:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return thing("v1", "PersistentVolumeClaim", name, spec=spec)


def pod(name: str, **spec: Any) -> Object:
    return thing("v1", "Pod", name, spec=template(name, **spec)["spec"])


def mounting(name: str) -> Object:
    return pod(name, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": name}}])


def each(do: Callable[[Client, str], Awaitable[object]]) -> Step:
    async def step(client: Client, size: int) -> None:
        names = (f"n{number}" for number in range(size))

        async def caller() -> None:
            for name in names:
                await do(client, name)

        async with anyio.create_task_group() as tasks:
            for _ in range(16):
                tasks.start_soon(caller)
        await anyio.sleep(1)

    return step


def many(make: Callable[[str], Object]) -> Step:
    return each(lambda client, name: client.create(make(name)))


def one(make: Callable[[int], Object]) -> Step:
    async def step(client: Client, size: int) -> None:
        await client.create(make(size))

    return step


def until(kind: str, fields: str = "", *, gone: bool = False) -> Step:
    async def step(client: Client, size: int) -> None:
        with anyio.fail_after(300):
            while True:
                await anyio.sleep(1)
                found = await client.list(kind, label_selector="app", field_selector=fields)
                if len(found["items"]) == (0 if gone else size):
                    return

    return step


async def roll(client: Client, size: int) -> None:
    await client.patch("deployments", "a", {"spec": {"template": template("a", "any:2")}}, HERE)
    await client.wait_for("deployment/a", "jsonpath={.status.observedGeneration}=2")
    await client.wait_for("deployment/a", f"jsonpath={{.status.updatedReplicas}}={size}")


async def delete(client: Client, _: int) -> None:
    await client.delete("deployments", "a", HERE)


async def drain(client: Client, size: int) -> None:
    nodes = [node["metadata"]["name"] for node in (await client.list("nodes"))["items"][::2]]
    for name in nodes:
        await client.patch("nodes", name, {"spec": {"unschedulable": True}})
    for name in nodes:
        for found in (await client.list("pods", field_selector=f"spec.nodeName={name}"))["items"]:
            await client.evict(HERE, found["metadata"]["name"])


async def lose_patience(client: Client, _: int) -> None:
    await client.wait_for("node/n0", "Ready=Unknown", timeout_s=120)
    await anyio.sleep(10)


RUNNING, DONE = (until("pods", f"status.phase={phase}") for phase in ("Running", "Succeeded"))
UP = [one(lambda size: workload("Deployment", "a", replicas=size)), RUNNING]
MAPS = [many(lambda name: thing("v1", "ConfigMap", name))]
SPACES = [many(lambda name: thing("v1", "Namespace", name))]
QUOTA = thing("v1", "ResourceQuota", "a", spec={"hard": {"pods": "1M"}})
CASES: dict[str, tuple[list[Step], list[Step]]] = {
    "pods": ([], [many(pod), RUNNING]),
    "deployment-up": ([], UP),
    "deployment-rolling": (UP, [roll, RUNNING]),
    "deployment-down": (UP, [delete, until("pods", gone=True)]),
    "drain": ([*UP, one(lambda _: budget("a"))], [drain, RUNNING]),
    "one-service": ([one(lambda _: service("a"))], UP),
    "services": ([], [many(service), many(lambda name: workload("Deployment", name)), RUNNING]),
    "budgets": ([], [many(budget), many(pod), RUNNING]),
    "quota": ([one(lambda _: QUOTA), until("pods", gone=True)], UP),
    "statefulset": ([], [one(lambda size: workload("StatefulSet", "a", replicas=size)), RUNNING]),
    "statefulsets": ([], [many(lambda name: workload("StatefulSet", name)), RUNNING]),
    "job": ([], [one(lambda size: job("a", completions=size, parallelism=size)), DONE]),
    "jobs": ([], [many(job), DONE]),
    "claims": ([], [many(claim), many(mounting), RUNNING]),
    "silent-nodes": ([], [many(lambda name: thing("v1", "Node", name)), lose_patience]),
    "namespaces": ([], SPACES),
    "namespaces-down": (
        SPACES,
        [each(lambda c, name: c.delete("ns", name)), until("ns", gone=True)],
    ),
    "secrets": ([], [many(lambda name: thing("v1", "Secret", name))]),
    "versions": (MAPS, [each(lambda c, name: c.patch("cm", "n0", {"data": {"a": name}}, HERE))]),
    "pages": (MAPS, [each(lambda c, _: c.list("cm", HERE, limit=50))]),
    "by-label": (MAPS, [each(lambda c, name: c.list("cm", HERE, label_selector=f"app={name}"))]),
}
"""What is done before, and what is measured."""


async def measure(case: str, size: int, profile: cProfile.Profile | None) -> float:
    before, measured = CASES[case]
    nodes = [NodeSpec("simulated")] * max(2, size // PER_NODE)
    async with Cluster(masters=1, nodes=nodes, listen=None, seed=1) as cluster:
        for step in before:
            await step(cluster.client, size)
        await anyio.sleep(1)
        began_s = time.process_time()
        with profile or nullcontext():
            for step in measured:
                await step(cluster.client, size)
        spent_s = time.process_time() - began_s
    return sum(entry.callcount for entry in profile.getstats()) / 1e6 if profile else spent_s


def cost(case: str, size: int, profile: cProfile.Profile | None) -> float:
    return anyio.run(measure, case, size, profile, backend_options=backend_options("asyncio")[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--calls", action="store_true", help="count function calls")
    parser.add_argument("--size", type=int, default=1000)
    parser.add_argument("--case", choices=list(CASES), action="append")
    options = parser.parse_args()
    rows, size = [], 4 if options.smoke else options.size
    for case in options.case or list(CASES)[:: 7 if options.smoke else 1]:
        # The first run imports and compiles what the case needs.
        counts = (size // 2, size) if options.smoke else (2, size // 2, size)
        *_, half, whole = (
            cost(case, count, cProfile.Profile() if options.calls else None) for count in counts
        )
        exponent = max(0.0, math.log2(whole / half))
        rows.append(Row(case, whole, "M calls" if options.calls else "s"))
        rows.append(Row(f"{case}, growth", exponent, "exponent"))
    publish("Growth", f"{size // 2} and {size} objects", rows, as_json=options.json)


if __name__ == "__main__":
    main()
