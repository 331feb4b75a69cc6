"""What an embedded cluster takes from its host: the event loop, descriptors and memory.

    python -m benchmarks.cluster.guest [--smoke] [--json] [--pods N] [--runtime R] [--backend B]

A step is one callback of asyncio or one task step of trio, in CPU time of the loop's thread, with
the garbage collections that fall into it. The process is new, so first uses pay for their imports.
Except with ``--smoke``, a step over 50 ms between start and stop makes the exit code 1.
"""

import argparse
import os
import sys
import time
from asyncio.events import Handle
from typing import Any

import anyio
import orjson

from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, publish
from kube_actors import Cluster
from kube_actors.client import ApiRequest

STEP_MS_MAX = 50
PROTOBUF = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: busybox, command: [sleep, "3600"]}]}
"""


class Steps:
    """Times each step of the running loop; on trio it is an instrument."""

    def __init__(self, backend: str) -> None:
        self._longest_s, self._began_s = 0.0, time.thread_time()
        if backend == "trio":
            import trio

            trio.lowlevel.add_instrument(self)
            return
        run = Handle._run

        def timed(handle: Handle) -> None:
            self.before_task_step(handle)
            run(handle)
            self.after_task_step(handle)

        Handle._run = timed

    def before_task_step(self, _: object) -> None:
        self._began_s = time.thread_time()

    def after_task_step(self, _: object) -> None:
        self._longest_s = max(self._longest_s, time.thread_time() - self._began_s)

    async def longest(self, during: str) -> Row:
        """Return the longest step since the previous call."""
        await anyio.lowlevel.checkpoint()
        longest_s, self._longest_s = self._longest_s, 0.0
        return Row(f"longest step: {during}", longest_s * 1e3, "ms")


async def scale(cluster: Cluster, pods: int) -> None:
    await cluster.client.patch("deployments", "web", {"spec": {"replicas": pods}})
    ready = f"jsonpath={{.status.readyReplicas}}={pods}"
    await cluster.wait_for("deployment/web", ready, timeout_s=300)


async def read_openapi(cluster: Cluster, *, everything: bool) -> None:
    async def get(path: str, accept: str = "application/json") -> bytes:
        response = await cluster.client.raw(ApiRequest("GET", path, accept=accept))
        assert response.status == 200
        return response.body

    index = orjson.loads(await get("/openapi/v3"))
    if everything:
        for path in index["paths"]:
            await get(f"/openapi/v3/{path}")
        await get("/openapi/v2")
        await get("/openapi/v2", PROTOBUF)


async def descriptors_per_pod(pods: int) -> float:
    async with Cluster(masters=1, nodes=1, runtime="process") as cluster:
        await cluster.client.apply(DEPLOYMENT)
        await scale(cluster, 1)
        before = len(os.listdir("/proc/self/fd"))
        await scale(cluster, 1 + pods)
        return (len(os.listdir("/proc/self/fd")) - before) / pods


async def measure(options: Any) -> list[Row]:
    steps = Steps(options.backend)
    await anyio.lowlevel.checkpoint()
    async with Cluster(masters=3, nodes=3, runtime=options.runtime) as cluster:
        rows = [await steps.longest("start")]
        await cluster.client.apply(DEPLOYMENT)
        rows.append(await steps.longest("first apply"))
        before = held_bytes()
        await read_openapi(cluster, everything=not options.smoke)
        rows.append(await steps.longest("first OpenAPI requests"))
        kept = Row("memory kept by all OpenAPI documents", (held_bytes() - before) / MB, "MB")
        await scale(cluster, options.pods)
        rows.append(await steps.longest(f"creating {options.pods} pods"))
    rows.append(await steps.longest("stop"))
    descriptors = await descriptors_per_pod(min(options.pods, 10))
    return [*rows, kept, Row("one real pod", descriptors, "descriptors")]


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--pods", type=int, default=300)
    parser.add_argument("--runtime", choices=("process", "simulated"), default="process")
    parser.add_argument("--backend", choices=("asyncio", "trio"), default="asyncio")
    options = parser.parse_args(arguments)
    if options.smoke:
        options.pods, options.runtime = 1, "simulated"
    rows = anyio.run(measure, options, backend=options.backend)
    workload = f"3 masters, 3 {options.runtime} nodes, {options.backend}"
    publish("an embedded cluster's cost to its host", workload, rows, as_json=options.json)
    if not options.smoke and max(row.value for row in rows[1:4]) > STEP_MS_MAX:
        sys.exit(f"a step held the loop for more than {STEP_MS_MAX} ms")


if __name__ == "__main__":
    main(sys.argv[1:])
