"""Memory of a cluster whose objects are updated again and again and do not grow.

    python -m benchmarks.cluster.steady [--smoke] [--json] [--minutes N] [--rate N] [--size BYTES]

Three masters in one process, 100 ConfigMaps, updated in turn over the channel. Resident memory is
looked at every second, without a collection or a trim by hand: what an operator sees. The first
third fills what is kept on purpose (history, log, rings: some 100 MB must have been written); the
rest has to stay where that was.
"""

import argparse
import time

import anyio

from benchmarks.harness.control_plane import CONFIG_MAPS, ask, config_map
from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, publish
from kube_actors import Cluster

OBJECTS = 100
CALLERS = 8


async def measure(seconds: float, rate: float, size: int) -> tuple[list[Row], list[float]]:
    """Update for ``seconds`` at ``rate`` a second; return the figures and the curve in MB."""
    curve: list[float] = []
    async with Cluster(masters=3, nodes=0, listen=None) as cluster:
        for number in range(OBJECTS):
            body = config_map(f"c-{number}", size)
            await ask(cluster.actor, "POST", CONFIG_MAPS, body)
        before = held_bytes() / MB
        began = time.perf_counter()
        done = 0

        async def update(first: int) -> None:
            nonlocal done
            count = first
            while (now := time.perf_counter() - began) < seconds:
                await anyio.sleep(max(0.0, count / rate - now))
                name = f"c-{count % OBJECTS}"
                # An update that changes nothing writes nothing.
                body = config_map(name, size + count // OBJECTS % 10)
                await ask(cluster.actor, "PUT", f"{CONFIG_MAPS}/{name}", body)
                count += CALLERS
                done += 1

        async with anyio.create_task_group() as tasks:
            for caller in range(CALLERS):
                tasks.start_soon(update, caller)
            while time.perf_counter() - began < seconds:
                await anyio.sleep(1.0)
                curve.append(held_bytes() / MB)
    third = max(1, len(curve) // 3)
    first, last = max(curve[:third]), max(curve[third:] or curve)
    return [
        Row("updates", done / seconds, "/s"),
        Row("held before", before, "MB"),
        Row("most in the first third", first, "MB"),
        Row("most afterwards", last, "MB"),
        Row("afterwards / first third", last / first, "×"),
    ], curve


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="a few seconds")
    parser.add_argument("--json", action="store_true", help="one JSON line")
    parser.add_argument("--curve", action="store_true", help="print memory every ten seconds")
    parser.add_argument("--minutes", type=float, default=15)
    parser.add_argument("--rate", type=float, default=400)
    parser.add_argument("--size", type=int, default=1000, help="bytes of an object")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args()
    if options.smoke:
        options.rate = 20
    seconds = 3.0 if options.smoke else options.minutes * 60
    rows, curve = anyio.run(measure, seconds, options.rate, options.size, backend=options.backend)
    workload = f"{OBJECTS} objects of {options.size} B for {seconds:g} s at {options.rate:g}/s"
    publish("cluster steady", workload, rows, as_json=options.json)
    if options.curve:
        print(" ".join(f"{value:.0f}" for value in curve[::10]))


if __name__ == "__main__":
    main()
