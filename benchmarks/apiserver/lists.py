"""A list of many objects: what it costs as it is and as a Table, and what they hold in memory.

One process: one store member in memory and one apiserver with ConfigMaps of 2 kB. A list is asked
for by a component over the channel, which takes it in one piece. It is processor time, the least of
some lists, for other processes of the machine only ever add.
"""

import argparse
import gc
import sys
import time
from functools import partial

import anyio
import orjson

from benchmarks.harness.control_plane import CONFIG_MAPS, Plane, ask, config_map, plane
from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, publish
from kube_actors.client import ApiRequest, ApiResponse

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
OBJECTS = 10_000
CALLERS = 16


async def _fill(found: Plane, count: int) -> None:
    async def caller(first: int) -> None:
        for number in range(first, count, CALLERS):
            await ask(found.actor, "POST", CONFIG_MAPS, config_map(f"c{number}"))

    async with anyio.create_task_group() as tasks:
        for first in range(CALLERS):
            tasks.start_soon(caller, first)


async def _list_ms(found: Plane, accept: str, member: str, count: int, runs: int) -> float:
    request = ApiRequest(
        "GET", CONFIG_MAPS, accept=accept, user="system:admin", groups=("system:masters",)
    )
    fastest_s = float("inf")
    for _ in range(runs):
        began = time.process_time()
        response = await found.actor.call("apiserver/1", request)
        fastest_s = min(fastest_s, time.process_time() - began)
        assert isinstance(response, ApiResponse)
        assert len(orjson.loads(response.body)[member]) == count
        del response
    return fastest_s * 1e3


async def measure(count: int, runs: int) -> list[Row]:
    async with plane(members=1) as found:
        await _fill(found, count)
        gc.collect()
        held = held_bytes()
        listed = partial(_list_ms, found, count=count, runs=runs)
        whole = await listed("application/json", "items")
        table = await listed(TABLE, "rows")
    return [
        Row(f"list of {count}", whole, "ms"),
        Row("the same as a Table", table, "ms"),
        Row("memory of the process with them", held / MB, "MB"),
    ]


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    count, runs = (100, 1) if options.smoke else (OBJECTS, 10)
    rows = anyio.run(measure, count, runs, backend=options.backend)
    publish("apiserver lists", f"ConfigMaps of 2 kB, {options.backend}", rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
