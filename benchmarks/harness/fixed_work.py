"""Workloads of a fixed size for ``benchmarks.cluster.against_checkout``.

This script runs one workload and prints the CPU seconds of its parts as JSON. It has to run against
older checkouts too, so it uses only the public API and imports nothing from ``benchmarks``. Imports
are inside the workloads, because the time to import is one of the measurements.
"""

import gc
import json
import resource
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import anyio

SPENT: dict[str, float] = {}
SMOKE = sys.argv[-1] == "smoke"


def cpu_s() -> float:
    """Return the process's CPU time. ``time.process_time`` is virtual under ``kube_actors.run``."""
    return float(sum(resource.getrusage(resource.RUSAGE_SELF)[:2]))


@contextmanager
def timed(part: str, *, collect: bool = True) -> Iterator[None]:
    """Record the CPU time of a block.

    Garbage is collected first. A full collection costs a sixth of a rollout, so which block it
    falls into would otherwise decide the ratios.
    """
    if collect:
        gc.collect()
    began_s = cpu_s()
    yield
    SPENT[part] = cpu_s() - began_s


async def spread(work: Callable[[int], Awaitable[object]], count: int, clients: int) -> None:
    """Call ``work`` with each number below ``count``, from several tasks."""

    async def client(first: int) -> None:
        for number in range(first, count, clients):
            await work(number)

    async with anyio.create_task_group() as tasks:
        for first in range(clients):
            tasks.start_soon(client, first)


def cluster(masters: int = 3, nodes: int = 5) -> Any:
    from kube_actors import Cluster

    return Cluster(masters=masters, nodes=nodes, runtime="simulated", listen=None, seed=1)


def on_virtual_time(main: Callable[[], Awaitable[None]]) -> None:
    from kube_actors.simulation.virtual_time import backend_options

    anyio.run(main, backend_options=backend_options("asyncio")[1])


async def boot() -> None:
    with timed("import and first boot"):
        with timed("import", collect=False):
            first = cluster()
        with timed("first boot", collect=False):
            async with first:
                pass
    with timed("later boots"):
        for _ in range(2):
            async with cluster():
                pass


async def actors() -> None:
    from kube_actors.actor import Actor, ActorSystem, Child, Supervisor, message

    @message("benchmark.numbered")
    class Numbered:
        number: int

    async def echo(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            if delivery.expects == "reply":
                delivery.reply(delivery.message)

    count = 100 if SMOKE else 5000
    async with (
        ActorSystem() as system,
        Supervisor(system, name="bench") as supervisor,
        system.client("client/bench") as actor,
    ):
        supervisor.start(Child("echo/1", echo))
        with timed("actor calls"):
            for number in range(count):
                await actor.call("echo/1", Numbered(number))
        with timed("actor tells"):
            for number in range(5 * count):
                actor.tell("echo/1", Numbered(number))
                if number % 500 == 499:
                    await actor.call("echo/1", Numbered(number))


async def store() -> None:
    from kube_actors import store
    from kube_actors.actor import ActorSystem, Blob, Child, Supervisor

    addresses = [store.member_address(number) for number in (1, 2, 3)]
    async with (
        ActorSystem() as system,
        Supervisor(system, name="bench") as supervisor,
        system.client("client/bench") as actor,
    ):
        for number, address in enumerate(addresses, 1):
            config = store.MemberConfig(member=number)
            run = partial(store.run_member, config=config, disk=store.MemoryDisk())
            supervisor.start(Child(address, run))
        client = store.StoreClient(actor, addresses)

        async def put(number: int) -> None:
            await client.txn(store.Txn((), (store.Put(b"%d" % number, Blob(b"x" * 1000)),)))

        await put(0)
        with timed("store puts, 1 client"):
            await spread(put, 500, 1)
        with timed("store puts, 100 clients"):
            await spread(put, 3000, 100)


async def api() -> None:
    async with cluster(nodes=1) as running:

        async def create(number: int) -> None:
            metadata = {"name": f"c-{number}", "namespace": "default"}
            kind = {"apiVersion": "v1", "kind": "ConfigMap"}
            await running.client.create({**kind, "metadata": metadata, "data": {"a": "x" * 2000}})

        async def get(number: int) -> None:
            await running.client.get("configmaps", f"c-{number % 800}", "default")

        with timed("API creates"):
            await spread(create, 800, 16)
        with timed("API gets"):
            await spread(get, 1600, 16)


async def roll_out(running: Any, name: str, replicas: int) -> None:
    """Create a Deployment and wait until all its pods are ready."""
    labels = {"app": name}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pod},
    }

    def is_ready(found: Any) -> bool:
        return bool(found and found.get("status", {}).get("readyReplicas") == replicas)

    await running.client.create(deployment)
    await running.client.wait_for(f"deployment/{name}", is_ready, timeout_s=600)


async def start(part: str, **options: Any) -> None:
    from kube_actors import Cluster

    async with Cluster(masters=1, nodes=1, runtime="simulated", **options) as running:
        await roll_out(running, "web", 1)
        SPENT[part] = time.process_time()


async def rollout() -> None:
    async with cluster() as running:
        with timed("first rollout of 100 pods"):
            await roll_out(running, "first", 100)
        with timed("second rollout of 100 pods"):
            await roll_out(running, "second", 100)


async def scale() -> None:
    async with cluster(nodes=100) as running:
        with timed("1,000 replicas Ready on 100 nodes"):
            await roll_out(running, "scale", 1000)


async def idle() -> None:
    for masters, nodes in (1, 1), (3, 5):
        async with cluster(masters, nodes):
            await anyio.sleep(10)
            with timed(f"idle on virtual time, {masters} + {nodes}"):
                await anyio.sleep(120)


def under_run(main: Callable[[], Awaitable[None]]) -> None:
    import kube_actors

    kube_actors.run(main, virtual_time=True, seed=1)


async def seeded() -> None:
    async with cluster() as running:
        with timed("kube_actors.run: rollout of 200 pods"):
            await roll_out(running, "web", 200)
        with timed("kube_actors.run: idle, 3 + 5"):
            await anyio.sleep(200)


async def idle_lazily() -> None:
    """Idle with ``lazy_leases``, if the checkout has that option."""
    from kube_actors import Cluster, Timings

    timings = Timings(lazy_leases=True) if hasattr(Timings(), "lazy_leases") else Timings()
    for masters, nodes in (1, 3), (3, 5):
        async with Cluster(masters, nodes, timings=timings):
            await anyio.sleep(10)
            with timed(f"kube_actors.run: idle with lazy Leases, {masters} + {nodes}"):
                await anyio.sleep(300)


def simulate(scenario: str, seeds: int) -> None:
    from kube_actors.selftest import find_scenario

    found = find_scenario(scenario)
    with timed(f"{seeds} seeds of {scenario}"):
        for seed in range(seeds):
            found.run(seed)


def per_simulated_second(part: str, run: Callable[[int], float], seeds: int) -> None:
    """Record a campaign's CPU time, divided by the simulated seconds that ``run`` returns."""
    with timed(part):
        simulated_s = sum(map(run, range(1 if SMOKE else seeds)))
    SPENT[part] /= simulated_s


def sim_campaign(scenario: str, seeds: int) -> None:
    from kube_actors.selftest import find_scenario

    found = find_scenario(scenario)
    per_simulated_second(f"sim: {scenario}", lambda seed: found.run(seed).simulated_s, seeds)


def lab_campaign() -> None:
    from kube_actors import lab

    protocol, setup = lab.load_protocol("raft"), lab.Setup()

    def run(seed: int) -> float:
        lab.simulate(protocol, seed, lab.random_schedule(seed, setup), setup)
        return setup.duration_s

    per_simulated_second("lab run", run, 10)


def chaos_campaign() -> None:
    """Three Deployments with Services, under a written schedule that every release accepts."""
    from kube_actors import chaos, faults

    manifests: list[Any] = []
    for name in ("front", "cart", "db"):
        labels, metadata = {"app": name}, {"name": name}
        pod = {"containers": [{"name": name, "image": name, "ports": [{"containerPort": 80}]}]}
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
        service = {"selector": labels, "ports": [{"port": 80}]}
        manifests += [
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec},
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service},
        ]
    entries = [
        faults.Entry(5, faults.Kill("node/node-1"), 60),
        faults.Entry(70, faults.Partition("master/2"), 20),
        faults.Entry(110, faults.PodKill("1 of pod[app=cart]")),
    ]
    plan = chaos.Plan(manifests, schedule=faults.Schedule(entries))
    per_simulated_second("chaos run", lambda seed: chaos.run_once(plan, seed).end_s, 2)


def operator_campaign() -> None:
    """The operator's own process is left out: it runs the same program in both checkouts."""
    from pathlib import Path

    from kube_actors import operators

    folder = Path(operators.__file__).parents[2] / "examples" / "operators"
    program = operators.Program(folder / "kopf_twice.py", {"MENDED": "1"})
    test = operators.OperatorTest(
        program, setup=folder / "setup.yaml", steps=[folder / "resize.yaml"], schedules=1
    )
    verdict = operators.search(test)

    def run(seed: int) -> float:
        point = verdict.possible[7 * seed % len(verdict.possible)]
        return operators.run_once(test, seed, [point], verdict.fault_free, verdict.mask).lasted_s

    per_simulated_second("test", run, 6)


def compile_all() -> None:
    """Write the byte code of everything that the workloads import."""
    import compileall

    import kube_actors

    compileall.compile_dir(kube_actors.__path__[0], quiet=2)
    on_virtual_time(boot)


WORKLOADS: dict[str, Callable[[], object]] = {
    "compile": compile_all,
    "start": partial(anyio.run, partial(start, "process start to a Ready Deployment")),
    "start-unlistening": partial(anyio.run, partial(start, "the same, listen=None", listen=None)),
    "boot": partial(anyio.run, boot),
    "actors": partial(anyio.run, actors),
    "store": partial(anyio.run, store),
    "api": partial(anyio.run, api),
    "rollout": partial(on_virtual_time, rollout),
    "scale": partial(on_virtual_time, scale),
    "idle": partial(on_virtual_time, idle),
    "seeded": partial(under_run, seeded),
    "idle-lazy": partial(under_run, idle_lazily),
    "raft-sim": partial(simulate, "raft-bench", 20),
    "store-sim": partial(simulate, "store", 4),
    "cluster-sim": partial(simulate, "cluster", 1),
    "campaign-raft": partial(sim_campaign, "raft-5", 30),
    "campaign-store": partial(sim_campaign, "store", 3),
    "campaign-cluster": partial(sim_campaign, "cluster", 2),
    "campaign-chaos": chaos_campaign,
    "campaign-test": operator_campaign,
    "campaign-lab": lab_campaign,
}

if __name__ == "__main__":
    WORKLOADS[sys.argv[1]]()
    print(json.dumps(SPENT))
