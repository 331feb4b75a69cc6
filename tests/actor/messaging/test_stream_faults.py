"""Streams over links that lose, repeat and swap: every item once and in order, then the end."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext, suppress

import anyio
import pytest

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorSystem,
    Child,
    Delivery,
    MemoryNetwork,
    Supervisor,
)
from kube_actors.actor.messaging import END, FAIL, ITEM, KEEPALIVE, KINDS, STREAM, Envelope
from tests.actor.messaging.worlds import Item, Items, No

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


class RecordingNetwork(MemoryNetwork):
    """Records what is sent, and silently drops the packet kinds in ``dropped_kinds``."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.sent: list[str] = []
        self.dropped_kinds: set[int] = set()

    def send(self, envelope: Envelope) -> None:
        self.sent.append(KINDS[envelope.kind])
        if envelope.kind not in self.dropped_kinds:
            super().send(envelope)


class Source:
    """Streams the requested count of numbers, idles for ``quiet_s``, and closes the stream."""

    def __init__(self, quiet_s: float = 0, error: No | None = None) -> None:
        self.quiet_s = quiet_s
        self.error = error
        self.request_count = 0

    async def run(self, actor: Actor) -> None:
        while True:
            actor.spawn(self.feed, await actor.receive())

    async def feed(self, delivery: Delivery) -> None:
        self.request_count += 1
        writer = delivery.open()
        with suppress(anyio.BrokenResourceError):
            for number in range(delivery.message.count):
                await writer.send(Item(number))
        await anyio.sleep(self.quiet_s)
        writer.close(self.error)


@asynccontextmanager
async def world(
    source: Source, seed: int = 0
) -> AsyncIterator[tuple[RecordingNetwork, Supervisor, Actor]]:
    async with (
        ActorSystem(network := RecordingNetwork(seed)) as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", source.run))
        network.set_fault("elsewhere", "nowhere", drop=1)
        yield network, supervisor, actor


async def read(actor: Actor, count: int, into: list[int], credit: int = 8) -> None:
    async with actor.stream("a", Items(count), credit=credit) as items:
        async for item in items:
            into.append(item.number)  # noqa: PERF401 what came before an error is looked at


@pytest.mark.system
@pytest.mark.parametrize("seed", range(24))
async def test_items_arrive_exactly_once_in_order_without_leaks(seed: int) -> None:
    source = Source(error=No("enough") if seed % 2 else None)
    count, credit = (0, 1, 200)[seed % 3], (1, 8, 64, 1024)[seed // 6]
    async with world(source, seed) as (network, _, actor):
        # An actor whose uptime is below the round-trip time looks as if it had restarted.
        await anyio.sleep(1)
        faults = {"drop": 0.25, "duplicate": 0.2, "reorder": 0.2, "corrupt": 0.05}
        network.set_fault("", "", delay_s=(0, 0.05 * (seed % 4)), **faults)
        numbers: list[int] = []
        with pytest.raises(No) if source.error else nullcontext():
            await read(actor, count, numbers, credit)
        assert (numbers, source.request_count) == (list(range(count)), 1)
        await anyio.sleep(30)
        network.sent.clear()
        await anyio.sleep(30)
        assert network.sent == []


async def test_idle_stream_survives_an_hour_of_packet_loss() -> None:
    async with world(Source(quiet_s=3600)) as (network, _, actor):
        network.set_fault("", "", drop=0.3)
        await read(actor, 1, [])


async def test_idle_stream_costs_one_message_each_way_per_keepalive() -> None:
    async with world(Source(quiet_s=52)) as (network, _, actor):
        await read(actor, 1, [])
    assert network.sent == ["stream", "item", *["credit", "keepalive"] * 10, "end", "cancel"]


async def test_items_lost_in_a_partition_arrive_within_a_second_of_healing() -> None:
    async with world(Source()) as (network, _, actor), anyio.create_task_group() as tasks:
        network.partition("a", "client/1")
        tasks.start_soon(read, actor, 100, numbers := [])
        await anyio.sleep(7)
        network.heal()
        await anyio.sleep(1)
        assert numbers == list(range(100))


@pytest.mark.parametrize("kind", [STREAM, ITEM, END])
async def test_keepalives_recover_an_unexpected_loss(kind: int) -> None:
    async with world(Source()) as (network, _, actor), anyio.create_task_group() as tasks:
        network.dropped_kinds = {kind}
        tasks.start_soon(read, actor, 3, numbers := [])
        await anyio.sleep(1)
        network.dropped_kinds = set()
    assert numbers == [0, 1, 2]


@pytest.mark.parametrize("quiet_s", [0, 3600])
async def test_permanently_lost_item_fails_the_stream_despite_keepalives(
    quiet_s: float,
) -> None:
    async with world(Source(quiet_s)) as (network, _, actor):
        network.dropped_kinds = {ITEM}
        with anyio.fail_after(30), pytest.raises(ActorCrashed):
            await read(actor, 3, [])


async def test_request_is_not_retried_on_a_restarted_actor() -> None:
    source = Source(quiet_s=3600)
    async with world(source) as (network, supervisor, actor):
        network.set_fault("a", "client/1", drop=1)
        network.dropped_kinds = {KEEPALIVE}
        async with actor.stream("a", Items(1)) as items:
            await anyio.sleep(1)
            supervisor.crash("a")
            await anyio.sleep(3)
            network.dropped_kinds = set()
            network.heal()
            with pytest.raises(ActorCrashed):
                await anext(items)
        assert source.request_count == 1


async def test_delayed_probe_does_not_hide_a_restart() -> None:
    source = Source(quiet_s=3600)
    async with world(source) as (network, supervisor, actor):
        network.set_fault("a", "client/1", drop=1)
        async with actor.stream("a", Items(1)) as items:
            network.hold("client/1", "a", both=False)
            await anyio.sleep(1)
            supervisor.crash("a")
            await anyio.sleep(3)
            network.dropped_kinds = {FAIL}
            network.heal()
            await anyio.sleep(1)
            assert source.request_count == 1
            network.dropped_kinds = set()
            with pytest.raises(ActorCrashed):
                await anext(items)
