"""Writers, watchers and faults for a long time: does memory stay flat, is anything lost?

    cluster_soak.py [--smoke] [--json] [--curve] [--seconds N] [--rate N] [--seed N]

Three masters in one process, eight writers that update 100 ConfigMaps of 1 kB, four informers over
them. Every twenty seconds one master is killed, paused or cut off for five. Resident memory is
looked at every second, without a collection or a trim by hand. In the end every informer must hold
what was acknowledged last, or a later write whose outcome nobody learnt.
"""

import argparse
import random
import time

import anyio

from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, publish
from kube_actors import Cluster
from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client import Informer, Record

OBJECTS = 96
WRITERS = 8
WATCHERS = 4
FAULTS = ("kill", "pause", "partition")


class Soak:
    """One life of a cluster under load: what was acknowledged, what failed, what it held."""

    def __init__(self, cluster: Cluster, seconds: float, rate: float, seed: int) -> None:
        self._cluster = cluster
        self._ends = time.perf_counter() + seconds
        self._seconds, self._rate = seconds, rate
        self._random = random.Random(seed)
        self.acknowledged = dict.fromkeys(range(OBJECTS), -1)
        self.done = self.failed = self.faults = 0
        self.curve: list[float] = []

    @property
    def _over(self) -> bool:
        return time.perf_counter() >= self._ends

    async def write(self, writer: int) -> None:
        """Update this writer's own objects in turn; a failure is counted, not repeated."""
        began = time.perf_counter()
        for turn in range(1 << 40):
            await anyio.sleep(max(0.0, turn * WRITERS / self._rate - time.perf_counter() + began))
            if self._over:
                return
            number = writer + WRITERS * (turn % (OBJECTS // WRITERS))
            try:
                await self._cluster.client.update(_config_map(number, turn))
            except (StatusError, ActorError):
                self.failed += 1
            else:
                self.done += 1
                self.acknowledged[number] = turn

    async def break_things(self, every_s: float, for_s: float) -> None:
        """Take one master at a time from the others, and give it back."""
        while not self._over:
            await anyio.sleep(every_s - for_s)
            verb, master = self._random.choice(FAULTS), self._random.randint(1, 3)
            self._cluster.faults.carry_out(verb, [[f"master/{master}"]])
            await anyio.sleep(for_s)
            self._cluster.faults.heal()
            self.faults += 1

    async def look(self) -> None:
        while not self._over:
            await anyio.sleep(self._seconds / 900)
            self.curve.append(held_bytes() / MB)

    async def missing(self, views: list["Informer[Record]"]) -> int:
        """Wait until every view has what was acknowledged; return how many objects have less."""
        for _ in range(60):
            behind = sum(
                record is None or int(record.object()["data"]["turn"]) < turn
                for view in views
                for number, turn in self.acknowledged.items()
                for record in [view.get("default", f"c-{number}")]
            )
            if not behind:
                break
            await anyio.sleep(1)
        return behind


def _config_map(number: int, turn: int) -> dict[str, object]:
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": f"c-{number}", "namespace": "default"},
        "data": {"turn": str(turn), "text": "v" * 900},
    }


async def measure(seconds: float, rate: float, seed: int) -> tuple[list[Row], list[float]]:
    async with Cluster(masters=3, nodes=0, listen=None) as cluster:
        for number in range(OBJECTS):
            await cluster.client.create(_config_map(number, -1))
        views: list[Informer[Record]] = [
            Informer(cluster.client, "configmaps", namespace="default") for _ in range(WATCHERS)
        ]
        async with anyio.create_task_group() as watching:
            for view in views:
                watching.start_soon(view.run)
                await view.wait_synced()
            soak = Soak(cluster, seconds, rate, seed)
            async with anyio.create_task_group() as tasks:
                for writer in range(WRITERS):
                    tasks.start_soon(soak.write, writer)
                tasks.start_soon(soak.look)
                tasks.start_soon(soak.break_things, seconds / 45, seconds / 180)
            missing = await soak.missing(views)
            watching.cancel_scope.cancel()
    third = max(1, len(soak.curve) // 3)
    first, last = max(soak.curve[:third]), max(soak.curve[third:] or soak.curve)
    return [
        Row("updates", soak.done / seconds, "/s"),
        Row("updates that failed", soak.failed, "writes"),
        Row("faults", soak.faults, "times"),
        Row("acknowledged and not seen", missing, "objects"),
        Row("most in the first third", first, "MB"),
        Row("most afterwards", last, "MB"),
        Row("afterwards / first third", last / first, "×"),
    ], soak.curve


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="a few seconds")
    parser.add_argument("--json", action="store_true", help="one JSON line")
    parser.add_argument("--curve", action="store_true", help="print memory along the way")
    parser.add_argument("--seconds", type=float, default=900)
    parser.add_argument("--rate", type=float, default=400)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args()
    if options.smoke:
        options.rate = 20
    seconds = 4.0 if options.smoke else options.seconds
    rows, curve = anyio.run(measure, seconds, options.rate, options.seed, backend=options.backend)
    workload = (
        f"{OBJECTS} objects, {WRITERS} writers, {WATCHERS} watchers, "
        f"{seconds:g} s at {options.rate:g}/s, seed {options.seed}"
    )
    publish("cluster soak", workload, rows, as_json=options.json)
    if options.curve:
        print(" ".join(f"{value:.0f}" for value in curve[::10]))


if __name__ == "__main__":
    main()
