"""The longest step of the event loop in the store, one member, with a big state.

    python -m benchmarks.store.steps [--smoke] [--json] [--keys N] [--watchers N] [CASE ...]

A step is one callback of the loop that belongs to the member: between two of them everybody else
has a turn. Counted is processor time, in milliseconds, of the member's own tasks; what the client
in the same process does with the answers is left out. The state is there before the clock starts.
Garbage is collected as in a master's process (``short_collections``); ``--all-garbage`` as Python
does it by itself, which walks over all that the process holds.
"""

import argparse
import asyncio
import gc
import sys
import time
from asyncio.events import Handle
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, nullcontext
from contextvars import ContextVar

import anyio
import attrs

from benchmarks.harness.report import Row, publish
from kube_actors.actor import Actor, ActorSystem, Blob, Child, Supervisor
from kube_actors.actor.loop import short_collections
from kube_actors.raft import ConfigState, HardState, SnapshotMetadata
from kube_actors.store import (
    DeleteRange,
    LeaseRevoke,
    MemberConfig,
    MemoryDisk,
    Put,
    Range,
    StoreClient,
    Txn,
    Watch,
    member_address,
    run_member,
)
from kube_actors.store.disk import StateSnapshot
from kube_actors.store.messages import Command, Defragment, LeaseGrant, Proposal
from kube_actors.store.state import State, decoding, encode_state, run_cooperatively

LEASE = 7
KEYS_PER_TXN = 100
BIG = Blob(b"v" * (1 << 20))
SMALL = Blob(b"v" * 100)

in_store: ContextVar[bool] = ContextVar("in_store", default=False)


class Steps:
    """Measures every callback of the loop that runs in the store's context."""

    def __init__(self) -> None:
        self.longest_s = 0.0
        self._run = Handle._run

    def __enter__(self) -> "Steps":
        run, measure = self._run, self

        def timed(handle: Handle) -> None:
            if not handle._context.get(in_store):  # type: ignore[attr-defined]
                run(handle)
                return
            began = time.thread_time()
            run(handle)
            measure.longest_s = max(measure.longest_s, time.thread_time() - began)

        Handle._run = timed  # type: ignore[method-assign]
        return self

    def __exit__(self, *_: object) -> None:
        Handle._run = self._run  # type: ignore[method-assign]


@attrs.frozen
class Size:
    """How much there is of everything."""

    keys: int
    watchers: int
    big: int


def key(number: int) -> bytes:
    return b"/registry/things/default/thing-%09d" % number


def filled(*requests: Proposal) -> State:
    state = State()
    for sequence, request in enumerate(requests, 1):
        state.apply(Command(9, 1, sequence, sequence, request))
    return state


def many_keys(count: int, lease: int = 0) -> State:
    puts = [Put(key(number), SMALL, lease) for number in range(count)]
    txns = [
        Txn((), tuple(puts[first : first + KEYS_PER_TXN]))
        for first in range(0, count, KEYS_PER_TXN)
    ]
    return filled(*([LeaseGrant(100_000, lease)] if lease else []), *txns)


def hot_key(count: int) -> State:
    return filled(*[Txn((), (Put(key(0), SMALL),))] * count)


@attrs.frozen
class Bench:
    """One member and a client of it; ``steps`` measures from when it is entered."""

    store: StoreClient
    actor: Actor
    size: Size
    steps: Steps

    async def ask(self, request: object) -> object:
        return await self.actor.call(member_address(1), request, timeout_s=600)


@asynccontextmanager
async def member(size: Size, state: State) -> AsyncIterator[Bench]:
    metadata = SnapshotMetadata(1, 1, ConfigState((1,)))
    disk = MemoryDisk(
        snapshot=StateSnapshot(metadata, state.freeze()), hard_state=HardState(1, 0, 1)
    )
    config = MemberConfig(member=1, members=1, watchers_max=2 * size.watchers + 100)

    async def run(actor: Actor) -> None:
        in_store.set(True)
        await run_member(actor, config, disk)

    async with (
        ActorSystem() as system,
        Supervisor(system, name="bench") as supervisor,
        system.client("client/bench") as actor,
    ):
        supervisor.start(Child(member_address(1), run))
        store = StoreClient(actor, [member_address(1)], timeout_s=600)
        await store.txn(Txn((), (Put(b"warm", SMALL),)))
        gc.collect()
        yield Bench(store, actor, size, Steps())


Case = Callable[[Size], Awaitable[float]]


async def read_past(bench: Bench, first: bytes, end: bytes, events: int) -> None:
    async with bench.store.watch(Watch(first, end, 1, prev_kv=True)) as items:
        while events > 0:
            events -= len((await anext(items)).events)


async def past_watch(size: Size) -> float:
    async with member(size, hot_key(size.keys)) as bench:
        with bench.steps:
            await read_past(bench, key(0), b"", size.keys)
        return bench.steps.longest_s


async def big_values(size: Size) -> float:
    async with member(size, State()) as bench:
        with bench.steps:
            for number in range(size.big):
                await bench.store.txn(Txn((), (Put(key(number), BIG),)))
            await read_past(bench, b"/", b"0", size.big)
        return bench.steps.longest_s


async def session_fan_out(size: Size) -> float:
    async with member(size, State()) as bench, bench.store.watch_session() as session:
        for number in range(size.watchers):
            await session.open(Watch(key(0)), watch_id=number + 1)
        with bench.steps:
            await bench.store.txn(Txn((), (Put(key(0), SMALL),)))
            told = 0
            while told < size.watchers:
                told += bool((await anext(session)).events)
        return bench.steps.longest_s


async def stream_fan_out(size: Size) -> float:
    async with member(size, State()) as bench, anyio.create_task_group() as tasks:
        opened = told = 0
        done = anyio.Event()

        async def watch() -> None:
            nonlocal opened, told
            async with bench.store.watch(Watch(key(0))) as items:
                opened += 1
                while not (await anext(items)).events:
                    pass
                told += 1
                if told == size.watchers:
                    done.set()

        for number in range(size.watchers):
            tasks.start_soon(watch)
            while number - opened > 500:
                await anyio.sleep(0.001)
        while opened < size.watchers:
            await anyio.sleep(0.01)
        with bench.steps:
            await bench.store.txn(Txn((), (Put(key(0), SMALL),)))
            await done.wait()
        return bench.steps.longest_s


async def compacted(size: Size, state: State) -> float:
    async with member(size, state) as bench:
        await bench.store.txn(Txn((), (Put(key(0), SMALL),)))
        with bench.steps:
            await bench.store.compact(await bench.store.current_revision())
            await anyio.sleep(0.5)
            await bench.ask(Defragment())
        return bench.steps.longest_s


async def compaction_of_a_hot_key(size: Size) -> float:
    return await compacted(size, hot_key(size.keys))


async def compaction_of_many_keys(size: Size) -> float:
    return await compacted(size, many_keys(size.keys))


async def snapshot_taken(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        with bench.steps:
            await bench.ask(Defragment())
        return bench.steps.longest_s


async def snapshot_sent(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        with bench.steps:
            async with bench.store.snapshot() as parts:
                async for _ in parts:
                    pass
        return bench.steps.longest_s


async def snapshot_installed(size: Size) -> float:
    steps = Steps()
    data = b"".join(encode_state(many_keys(size.keys).freeze()))

    async def install() -> None:
        in_store.set(True)
        frozen = await run_cooperatively(decoding(data))
        new = await run_cooperatively(State.restoring(frozen))
        await run_cooperatively(old.keyspace.discarding())
        installed.append(new)

    old, installed = many_keys(size.keys), list[State]()
    gc.collect()
    with steps:
        await asyncio.create_task(install())
    return steps.longest_s


async def range_read(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        with bench.steps:
            found = await bench.store.range(Range(b"/", b"0"))
        assert found.count == size.keys
        return bench.steps.longest_s


async def count_in_the_past(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        revision = await bench.store.current_revision()
        await bench.store.txn(Txn((), (Put(key(0), SMALL),)))
        with bench.steps:
            await bench.store.range(Range(b"/", b"0", revision, count_only=True))
        return bench.steps.longest_s


async def lease_expiry(size: Size) -> float:
    async with member(size, many_keys(size.keys, LEASE)) as bench:
        with bench.steps:
            await bench.ask(LeaseRevoke(LEASE))
        return bench.steps.longest_s


async def big_deletion(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        with bench.steps:
            await bench.store.txn(Txn((), (DeleteRange(b"/", b"0"),)))
        return bench.steps.longest_s


async def watched_deletion(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        async with bench.store.watch(Watch(b"/", b"0")) as items:
            with bench.steps:
                await bench.store.txn(Txn((), (DeleteRange(b"/", b"0"),)))
                told = 0
                while told < size.keys:
                    told += len((await anext(items)).events)
        return bench.steps.longest_s


async def big_txn(size: Size) -> float:
    async with member(size, many_keys(size.keys)) as bench:
        puts = tuple(Put(key(number), Blob(b"v" * 8000)) for number in range(128))
        with bench.steps:
            await bench.store.txn(Txn((), puts))
        return bench.steps.longest_s


async def hashed(size: Size, state: State) -> float:
    async with member(size, state) as bench:
        with bench.steps:
            await bench.store.hash()
        return bench.steps.longest_s


async def hash_of_a_hot_key(size: Size) -> float:
    return await hashed(size, hot_key(size.keys))


async def hash_of_many_keys(size: Size) -> float:
    return await hashed(size, many_keys(size.keys))


CASES: dict[str, Case] = {
    "past watch over a hot key": past_watch,
    "values of 1 MB": big_values,
    "fan-out in one session": session_fan_out,
    "fan-out on streams": stream_fan_out,
    "compaction of a hot key": compaction_of_a_hot_key,
    "compaction of many keys": compaction_of_many_keys,
    "snapshot taken": snapshot_taken,
    "snapshot sent": snapshot_sent,
    "snapshot installed": snapshot_installed,
    "range of many keys": range_read,
    "count in the past": count_in_the_past,
    "lease over many keys ends": lease_expiry,
    "deletion of many keys": big_deletion,
    "deletion of many keys, watched": watched_deletion,
    "transaction of 1 MB": big_txn,
    "hash of a hot key": hash_of_a_hot_key,
    "hash of many keys": hash_of_many_keys,
}


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--keys", type=int, default=100_000, help="keys, or versions of one")
    parser.add_argument("--watchers", type=int, default=10_000)
    parser.add_argument("cases", nargs="*", help="only those that contain one of these words")
    parser.add_argument("--all-garbage", action="store_true", help="collect as Python does")
    options = parser.parse_args(arguments)
    size = Size(options.keys, options.watchers, 32)
    if options.smoke:
        size = Size(300, 20, 2)
    rows = []
    for what, case in CASES.items():
        if options.cases and not any(word in what for word in options.cases):
            continue
        with nullcontext() if options.all_garbage else short_collections():
            rows.append(Row(what, asyncio.run(case(size)) * 1e3, "ms"))
    workload = f"{size.keys} keys or versions of 100 B, {size.watchers} watchers, one member"
    publish("longest step of the store", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
