"""A request on very many keys is atomic, and does not block the member."""

from collections.abc import AsyncIterator

import anyio
import pytest

from kube_actors.actor import Blob
from kube_actors.store import (
    DeleteRange,
    Event,
    EventType,
    KeyValue,
    LeaseGrant,
    LeaseRevoke,
    Put,
    Range,
    StoreClient,
    Txn,
    Watch,
    Watched,
    WholeRevisions,
)
from kube_actors.store.messages import Defragment, GetStatus, WatchedPart
from kube_actors.store.state import STEP_VERSIONS_MAX
from kube_actors.store.watch.feeds import STEP_EVENTS
from tests.store.groups import Group, open_group, put

KEYS = STEP_VERSIONS_MAX + 500
ALL = (b"k", b"l")


async def fill(store: StoreClient, lease: int = 0) -> None:
    for first in range(0, KEYS, 100):
        keys = [b"k%05d" % number for number in range(first, first + 100)]
        await store.txn(Txn((), tuple(Put(key, Blob(b"v"), lease) for key in keys)))


async def poll_key_count(group: Group, member: int, observations: list[tuple[int, int]]) -> None:
    """Count the keys at one member again and again; a member that is busy answers all the same."""
    while True:
        read = Range(*ALL, serializable=True, count_only=True)
        response = await group.at(member).range(read)
        observations.append((response.revision, response.count))


async def assert_within_work_budget(group: Group) -> None:
    for member in group.numbers:
        status = await group.actor.call(f"store/{member}", GetStatus(), timeout_s=5)
        assert 0 < status.step_versions <= STEP_VERSIONS_MAX


@pytest.mark.anyio
@pytest.mark.parametrize("cause", ["deletion", "lease"])
async def test_large_deletion_is_atomic_for_concurrent_readers(cause: str) -> None:
    async with open_group() as group:
        if cause == "lease":
            await group.client.lease(LeaseGrant(1000, 7))
        await fill(group.client, 7 if cause == "lease" else 0)
        await group.settled()
        before = await group.client.current_revision()
        observations: dict[int, list[tuple[int, int]]] = {member: [] for member in group.numbers}
        watch = Watch(*ALL, start_revision=before + 1)
        async with anyio.create_task_group() as pollers, group.client.watch(watch) as watch_stream:
            for member, samples in observations.items():
                pollers.start_soon(poll_key_count, group, member, samples)
            if cause == "lease":
                await group.client.lease(LeaseRevoke(7))
            else:
                await group.client.txn(Txn((), (DeleteRange(*ALL),)))
            await group.client.txn(put(b"k-after"))
            await group.settled()
            events: list[Event] = []
            while len(events) <= KEYS:
                events += (await anext(watch_stream)).events
            pollers.cancel_scope.cancel()
        for samples in observations.values():
            assert {(before, KEYS), (before + 2, 1)} <= set(samples)
            assert set(samples) <= {(before, KEYS), (before + 1, 0), (before + 2, 1)}
        await assert_within_work_budget(group)
        await group.assert_equal()
        assert [event.kv.mod_revision for event in events] == [before + 1] * KEYS + [before + 2]
        assert [event.kv.key for event in events[:-1]] == sorted(
            item.kv.key for item in events[:-1]
        )


@pytest.mark.anyio
async def test_large_revision_is_sent_to_a_watcher_in_fragments() -> None:
    async with open_group(1) as group:
        await fill(group.client)
        before = await group.client.current_revision()
        partial_watch = Watch(b"k01", b"k02", start_revision=before + 1, prev_kv=True)
        async with (
            group.actor.stream("store/1", partial_watch, credit=1) as early,
            group.client.watch(Watch(b"x")) as elsewhere,
        ):
            assert (await anext(early)).revision == (await anext(elsewhere)).revision == before
            await group.client.txn(Txn((), (DeleteRange(*ALL),)))
            await group.client.txn(put(b"x"))
            async with group.actor.stream("store/1", partial_watch) as late:
                await anext(late)
                for items in (early, late):
                    parts: list[Event] = []
                    while isinstance(item := await anext(items), WatchedPart):
                        assert 0 < len(item.events) <= STEP_EVENTS
                        parts += item.events
                    assert item == Watched(before + 1)
                    assert [event.kv.key for event in parts] == [
                        b"k%05d" % number for number in range(1000, min(2000, KEYS))
                    ]
                    assert all(event.prev_kv is not None for event in parts)
            assert (await anext(elsewhere)).revision == before + 2


@pytest.mark.anyio
async def test_fragments_are_reassembled() -> None:
    events = [Event(EventType.PUT, KeyValue(b"%d" % n, Blob(b""), 9, 9, 1)) for n in range(4)]

    async def fragments() -> AsyncIterator[Watched | WatchedPart]:
        yield Watched(8)
        yield WatchedPart(tuple(events[:3]))
        yield WatchedPart(tuple(events[3:]))
        yield Watched(9)

    assert [item async for item in WholeRevisions(fragments())] == [
        Watched(8),
        Watched(9, tuple(events)),
    ]


@pytest.mark.anyio
async def test_snapshot_never_captures_a_partial_large_deletion() -> None:
    async with open_group(snapshot_entries=1 << 30) as group:
        await fill(group.client)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(group.client.txn, Txn((), (DeleteRange(*ALL),)))
            for member in group.numbers:
                for _ in range(3):
                    tasks.start_soon(group.actor.call, f"store/{member}", Defragment())
        group.kill(*group.numbers)
        group.revive(*group.numbers)
        await group.healthy()
        assert (await group.client.range(Range(*ALL))).count == 0
        await group.assert_equal()


@pytest.mark.anyio
async def test_concurrent_large_reads_respect_the_work_budget() -> None:
    async with open_group(1) as group:
        await fill(group.client)
        counts: list[int] = []

        async def read() -> None:
            counts.append(len((await group.client.range(Range(*ALL, serializable=True))).kvs))

        async with anyio.create_task_group() as tasks:
            for _ in range(10):
                tasks.start_soon(read)
        assert counts == [KEYS] * 10
        await assert_within_work_budget(group)
