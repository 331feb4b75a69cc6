"""Our three durable members in three processes beside three of etcd and of PySyncObj, in one run.

The rounds alternate, so that what else the machine does falls on all alike; figures are medians of
rounds. Values have 1 kB. Every client asks the leader. etcd 3.5 and ours sync every write to disk,
PySyncObj never does. Ours speaks mutual TLS between its processes and to the client, etcd and
PySyncObj are in the clear. Ratios are ours over theirs.
"""

import argparse
import asyncio
import importlib.util
import statistics
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager
from functools import partial

from benchmarks.harness.peers import (
    EtcdClient,
    Load,
    PySyncObjProcesses,
    etcd,
    find_etcd,
    put_request,
    range_request,
)
from benchmarks.harness.report import Row, median, publish
from benchmarks.store.processes import ThreeMembers, load

VALUE = b"x" * 1000
KEYS = 100
CLIENTS = (1, 100)
type Operations = dict[str, Callable[[int], Awaitable[object]]]
type Members = Callable[[], AbstractAsyncContextManager[Operations]]


@asynccontextmanager
async def ours(secure: bool = True) -> AsyncIterator[Operations]:
    with ThreeMembers(secure=secure) as members:
        async with members.client() as driver:
            yield {
                "put": driver.put,
                "linearizable get": driver.get,
                "serializable get": driver.get_serializable,
            }


@asynccontextmanager
async def theirs() -> AsyncIterator[Operations]:
    with etcd() as cluster:
        async with aclosing(EtcdClient(cluster.endpoints)) as client:
            leader = await client.leader()
            put, get = client.insisting(leader, "KV/Put"), client.insisting(leader, "KV/Range")

            async def write(number: int) -> None:
                await put(put_request(b"key-%08d" % number, VALUE))

            async def read(number: int, serializable: bool) -> None:
                await get(range_request(b"key-%08d" % (number % KEYS), serializable=serializable))

            yield {
                "put": write,
                "linearizable get": partial(read, serializable=False),
                "serializable get": partial(read, serializable=True),
            }


async def measure(members: Members, seconds: float) -> dict[tuple[str, int], Load]:
    """Start a store, and run each operation with each number of clients."""
    async with members() as operations:
        await load(operations["put"], 10, min(1.0, seconds))
        return {
            (name, count): await load(operation, count, seconds)
            for name, operation in operations.items()
            for count in CLIENTS
        }


async def compare(seconds: float, rounds: int, plain: bool) -> list[Row]:
    found: dict[tuple[str, int, str], list[Load]] = {}
    sides: dict[str, Members] = {"ours": partial(ours, secure=not plain)}
    if find_etcd() is not None and importlib.util.find_spec("grpc") is not None:
        sides["etcd"] = theirs
    for name in [*sides] * rounds:
        for case, one in (await measure(sides[name], seconds)).items():
            found.setdefault((*case, name), []).append(one)
    if importlib.util.find_spec("pysyncobj") is not None:
        with PySyncObjProcesses() as rival:
            for count in CLIENTS:
                for _ in range(rounds):
                    one = rival.puts(count, max(10, int(seconds * 60 * count)), len(VALUE))
                    found.setdefault(("put", count, "PySyncObj"), []).append(one)
    return table(found)


def table(found: dict[tuple[str, int, str], list[Load]]) -> list[Row]:
    rows: list[Row] = []
    for (operation, count, side), loads in found.items():
        name = f"{operation}, {count} client{'s' if count > 1 else ''}"
        rows.append(Row(f"{name}, {side}", median([one.per_s for one in loads]), "/s"))
        rows.append(Row(f"{name}, {side}, p50", median([one.p50_ms for one in loads]), "ms"))
        rows.append(Row(f"{name}, {side}, p99", median([one.p99_ms for one in loads]), "ms"))
        if side == "ours":
            continue
        own = found[operation, count, "ours"]
        ratio = statistics.median(a.per_s / b.per_s for a, b in zip(own, loads, strict=True))
        rows.append(Row(f"{name}, ours over {side}", ratio, "×"))
    return rows


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--seconds", type=float, default=2.0, help="how long each round runs")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--plain", action="store_true", help="ours in the clear as well")
    options = parser.parse_args(arguments)
    seconds, rounds = (0.1, 1) if options.smoke else (options.seconds, options.rounds)
    rows = asyncio.run(compare(seconds, rounds, options.plain))
    how = "plain TCP" if options.plain else "mutual TLS"
    workload = f"{rounds} rounds of {seconds:g} s a case, values of 1 kB, ours over {how}"
    publish("store beside others", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
