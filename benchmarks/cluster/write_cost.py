"""Messages, decodings and wake-ups that one create and one pod start cause, by actor.

    python -m benchmarks.cluster.write_cost [--only NAME] [--checkout DIRECTORY] [--smoke] [--json]

The cluster has three masters and runs on virtual time, so the counts do not depend on the machine.
A message counts for its receiver. A decoding is one JSON document parsed, and a wake-up one
resumption of an asyncio task; both count for the actor whose task it is. The counts of an idle
period of the same length are subtracted. ``--checkout`` measures another checkout of this project,
which must have ``Cluster.messages``.
"""

import argparse
import asyncio
import re
import sys
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Any
from unittest.mock import patch

import anyio
import orjson

from benchmarks.harness.fixed_work import cluster, roll_out
from benchmarks.harness.report import Row, publish

WINDOW_S = 20.0
"""Simulated seconds that are counted: a multiple of the renewal periods of all Leases."""
ACTORS_LISTED = 8
Counts = Counter[tuple[str, str]]
"""Counts by (what, actor)."""


async def creates(running: Any, count: int, name: str) -> None:
    for number in range(count):
        metadata = {"name": f"{name}-{number}", "namespace": "default"}
        kind = {"apiVersion": "v1", "kind": "ConfigMap"}
        await running.client.create({**kind, "metadata": metadata, "data": {"a": "x" * 2000}})


async def deployments(running: Any, count: int, name: str) -> None:
    for number in range(count):
        await roll_out(running, f"{name}-{number}", 1)


async def rollout(running: Any, count: int, name: str) -> None:
    await roll_out(running, name, count)


WORKLOADS: dict[str, tuple[Callable[[Any, int, str], Awaitable[None]], int]] = {
    "create": (creates, 100),
    "deployment": (deployments, 5),
    "rollout": (rollout, 1000),
}
"""Each workload, and the number of ConfigMaps, one-pod Deployments or replicas that it creates."""


PARENTS: dict["asyncio.Task[Any]", "asyncio.Task[Any] | None"] = {}


def create_task(loop: Any, coroutine: Any, **options: Any) -> "asyncio.Task[Any]":
    """Create a task and record which task started it."""
    task = asyncio.Task(coroutine, loop=loop, **options)
    PARENTS[task] = asyncio.current_task(loop)
    return task


def role(address: str) -> str:
    """Return an address without the number of its master or node."""
    return re.sub(r"/(node-)?\d+\b", "", address)


def actor_of(task: "asyncio.Task[Any] | None") -> str:
    """Return the role of the actor that a task belongs to; other tasks are named after code."""
    while task is not None and re.search(r"\.|^Task-", task.get_name()):
        task = PARENTS.get(task)
    name = "client/embedder" if task is None else role(task.get_name().split()[0])
    return "passivated node actors" if name == "resting" else name


async def count_during(running: Any, work: Awaitable[None]) -> Counts:
    """Count what the cluster does for ``WINDOW_S`` from the start of ``work``."""
    counts: Counts = Counter()
    run, loads, actor = asyncio.Handle._run, orjson.loads, "other"

    def count_and_run(handle: Any) -> None:
        nonlocal actor
        task = getattr(handle._callback, "__self__", None)
        if isinstance(task, asyncio.Task):
            actor = actor_of(task)
            counts["wake-ups", actor] += 1
        run(handle)
        counts.update(("messages", role(each.target)) for each in messages.drain())

    def count_and_load(data: bytes) -> Any:
        counts["decodings", actor] += 1
        return loads(data)

    async with running.messages() as messages:
        end_s = anyio.current_time() + WINDOW_S
        with (
            patch.object(asyncio.Handle, "_run", count_and_run),
            patch.object(orjson, "loads", count_and_load),
        ):
            await work
            await anyio.sleep_until(end_s)
    if anyio.current_time() > end_s + 1:
        raise SystemExit(f"the workload took more than {WINDOW_S} simulated seconds")
    return counts


async def measure(name: str, count: int) -> list[Row]:
    work = WORKLOADS[name][0]
    asyncio.get_running_loop().set_task_factory(create_task)
    async with cluster(nodes=5 + count // 100 if work is rollout else 5) as running:
        await work(running, 1, "warm")
        await anyio.sleep(10)
        idle = await count_during(running, anyio.lowlevel.checkpoint())
        counts = await count_during(running, work(running, count, "counted")) - idle
    rows = []
    for what in "messages", "decodings", "wake-ups":
        by_actor = Counter({actor: n for (kind, actor), n in counts.items() if kind == what})
        for actor, n in ("all", by_actor.total()), *by_actor.most_common(ACTORS_LISTED):
            rows.append(Row(f"{name}: {what}, {actor}", n / count, "each"))
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--only", choices=WORKLOADS, action="append", help="may be repeated")
    parser.add_argument("--checkout", help="root of the checkout to measure; default: this one")
    parser.add_argument("--smoke", action="store_true", help="two creates")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if options.checkout:
        sys.path.insert(0, options.checkout)
    from kube_actors.simulation.virtual_time import backend_options

    rows = []
    for name in options.only or (["create"] if options.smoke else WORKLOADS):
        count = 2 if options.smoke else WORKLOADS[name][1]
        rows += anyio.run(measure, name, count, backend_options=backend_options("asyncio")[1])
    publish("cluster_write_cost", "three masters on virtual time", rows, as_json=options.json)


if __name__ == "__main__":
    main()
