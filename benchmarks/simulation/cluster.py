"""How fast a whole simulated cluster lives: 3 masters and 5 nodes at Kubernetes' own times.

Under workload one user changes Deployments, Jobs, Services, Pods and Namespaces about every 0.75 s;
idle nothing is asked. Both run deterministically (seeded schedule, no judges). A world is one seed
of the scenario ``cluster``, with its faults, users and judges, at the quick times. A fork is that
world again up to half of its envelopes, with the run up to there as its bound. Seconds are of
processor time of this process, so that other load on the machine counts less.
"""

import argparse
import statistics
import time
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import anyio

from benchmarks.harness.report import Row, publish
from kube_actors import Cluster, run
from kube_actors._base.invariants import Violations
from kube_actors.actor import Clock
from kube_actors.cluster import Timings
from kube_actors.selftest.cluster import INVARIANTS, ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster.clients import Acknowledged, register
from kube_actors.selftest.cluster.faults import Shape
from kube_actors.selftest.cluster.history import History
from kube_actors.selftest.cluster.workload import Workload
from kube_actors.simulation import determinism
from kube_actors.store import disks_from_snapshot

OBJECTS = 1_000
SMOKE_PLAN = SimulationPlan(shape=Shape(nodes=1, faults_s=1.0), users=0)
SMOKE_SHAPE = {"masters": 1, "nodes": 1}


ETCDS_TIMES = Timings(store_tick_s=0.1, store_heartbeat_ticks=1)
"""A heartbeat every 100 ms and elections after 1 to 2 s; ours are 100 ms and 0.5 to 1 s."""


def cluster(masters: int = 3, nodes: int = 5, **options: Any) -> Cluster:
    return Cluster(
        masters,
        nodes,
        runtime="simulated",
        listen=None,
        seed=1,
        clock=Clock(1.8e9),
        **options,
    )


async def idle(cluster: Cluster, seconds: float) -> None:
    for _ in range(int(seconds / 60) or 1):
        await anyio.sleep(min(seconds, 60))
        determinism.collect()


async def busy(cluster: Cluster, seconds: float) -> None:
    violations = Violations(INVARIANTS)
    acknowledged = Acknowledged(History(violations), violations)
    user = Workload(cluster.client, "client/user", Random(1), acknowledged)
    with anyio.move_on_after(seconds):
        await user.run()


def lived(
    backend: str,
    live: Callable[[Cluster, float], Awaitable[None]],
    seconds: float,
    **options: Any,
) -> float:
    """Return the processor seconds that so many simulated ones took."""
    took: list[float] = []

    async def main() -> None:
        async with cluster(**options) as found:
            began_s = time.process_time()
            await live(found, seconds)
            took.append(time.process_time() - began_s)

    determinism.run(main, backend=backend, seed=1)
    return took[0]


def world(plan: SimulationPlan) -> tuple[float, float, float]:
    """Return simulated seconds per second of a world, and the times of half of it and its fork."""
    began_s = time.process_time()
    origin = ClusterSimulation(4, plan=plan)
    origin.run()
    took_s = time.process_time() - began_s
    half = origin.network.steps // 2
    passed: list[float] = []

    async def arrive(_: ClusterSimulation) -> None:
        passed.append(time.process_time())

    times = []
    for _ in range(2):
        began_s = time.process_time()
        passed.clear()
        origin.fork(half, arrive).run()
        times.append(passed[0] - began_s)
    return origin.simulated_s / took_s, times[0], times[1]


def power_cut_s(seed: int) -> float:
    """Return the simulated seconds from the kill of the leader's machine to the next write."""

    async def main() -> float:
        async with Cluster(3, 0, listen=None, seed=seed) as found:
            await anyio.sleep(5)
            kill = found.faults.kill("master/leader")
            await found.client.create(register("after", 0))
            return anyio.current_time() - kill.began_s

    return run(main, virtual_time=True, seed=seed)


def restore(objects: int, **shape: int) -> tuple[float, float, int]:
    """Return seconds to restore the store, and until a new cluster served from it, and its size."""
    found: list[float] = []
    sizes: list[int] = []

    async def main() -> None:
        async with cluster(**shape) as origin:
            for number in range(objects):
                await origin.client.create(register(f"c-{number}", number))
            data = await origin.snapshot()
        sizes.append(len(data))
        began_s = time.process_time()
        disks_from_snapshot(data, 3)
        found.append(time.process_time() - began_s)
        began_s = time.process_time()
        async with cluster(snapshot=data, **shape) as again:
            await again.client.get("configmaps", f"c-{objects - 1}", "default")
            found.append(time.process_time() - began_s)

    determinism.run(main, seed=1)
    return found[0], found[1], sizes[0]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    parser.add_argument("--smoke", action="store_true", help="seconds for an hour, no meaning")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    hour_s, busy_s, objects = (1.0, 1.0, 5) if options.smoke else (3600.0, 120.0, OBJECTS)
    rows, shape = [], SMOKE_SHAPE if options.smoke else {}
    for backend in determinism.BACKENDS:
        took_s = lived(backend, busy, busy_s, **shape)
        rows.append(Row(f"under workload, {backend}", busy_s / took_s, "simulated s/s"))
    for backend in determinism.BACKENDS:
        took_s = lived(backend, idle, hour_s, **shape)
        rows.append(Row(f"an idle hour, {backend}", took_s * 3600 / hour_s, "processor s"))
    took_s = lived("asyncio", idle, hour_s, timings=ETCDS_TIMES, **shape) * 3600 / hour_s
    rows.append(Row("an idle hour at etcd's times, asyncio", took_s, "processor s"))
    rate, half_s, fork_s = world(SMOKE_PLAN if options.smoke else SimulationPlan())
    rows += [
        Row("a world with faults and judges, quick times", rate, "simulated s/s"),
        Row("a fork at half of a world's steps, of the run so far", fork_s / half_s, "times"),
    ]
    store_s, cluster_s, size = restore(objects, **shape)
    rows += [
        Row(f"a store of {objects} objects restored", store_s * 1e3, "ms"),
        Row("a new cluster serving from it, nodes ready", cluster_s * 1e3, "ms"),
        Row("its snapshot", size / 1e3, "kB"),
    ]
    pause_s = statistics.median(map(power_cut_s, range(1 if options.smoke else 9)))
    rows.append(Row("first write after the leader's power cut, median", pause_s, "simulated s"))
    publish("simulation_cluster", "3 masters, 5 nodes", rows, as_json=options.json)


if __name__ == "__main__":
    main()
