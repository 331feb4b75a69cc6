from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorSystem,
    Child,
    DeadlineExceeded,
    MemoryNetwork,
    Supervisor,
    message,
)
from tests.actor.messaging.worlds import Item, Items, run_echo

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


@message("network.ask")
class Ask:
    number: int = 0


class World:
    def __init__(
        self, system: ActorSystem, network: MemoryNetwork, supervisor: Supervisor, actor: Actor
    ) -> None:
        self.system = system
        self.network = network
        self.supervisor = supervisor
        self.actor = actor

    async def answers(self, to: str) -> bool:
        try:
            await self.actor.call(to, Ask(), timeout_s=1)
        except DeadlineExceeded:
            return False
        return True


@asynccontextmanager
async def world(seed: int = 0) -> AsyncIterator[World]:
    network = MemoryNetwork(seed)
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        for address in ("store/1", "store/10", "store/2"):
            supervisor.start(Child(address, run_echo))
        yield World(system, network, supervisor, actor)


async def test_partition_drops_messages_until_repaired() -> None:
    async with world() as env:
        env.network.partition("client", "store/1")
        assert not await env.answers("store/1")
        assert await env.answers("store/10")
        env.network.repair("client", "store/1")
        assert await env.answers("store/1")
        assert env.network.statistics().cut > 0


async def test_a_partition_in_one_direction_lets_the_other_through() -> None:
    received: list[int] = []

    async def run_counting(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            received.append(delivery.message.number)
            delivery.reply(Ask())

    async with world() as env:
        env.supervisor.start(Child("counter", run_counting))
        env.network.partition("counter", "client/1", both=False)
        assert not await env.answers("counter")
        assert received == [0]
        env.network.heal()
        env.network.partition("client/1", "counter", both=False)
        assert not await env.answers("counter")
        assert received == [0]


async def test_latest_partition_rule_for_a_link_wins() -> None:
    async with world() as env:
        env.network.partition("client/1", ["store/1", "store/2"])
        env.network.repair("client/1", "store/2")
        assert not await env.answers("store/1")
        assert await env.answers("store/2")
        env.network.partition("client/1", "store")
        assert not await env.answers("store/2")


async def test_isolated_group_can_still_communicate_internally() -> None:
    async with world() as env:
        env.network.isolate(["client/1", "store/2"])
        assert await env.answers("store/2")
        assert not await env.answers("store/1")
        env.network.isolate(["store/10"])
        assert not await env.answers("store/10")
        env.network.heal()
        for address in ("store/1", "store/2", "store/10"):
            assert await env.answers(address)


async def test_held_messages_arrive_in_order_when_released() -> None:
    async with world() as env, env.system.client("client/2") as other:
        env.network.hold("client/1", "client/2")
        for number in range(3):
            env.actor.tell("client/2", Ask(number))
        with pytest.raises(anyio.WouldBlock):
            other.receive_nowait()
        env.network.release("client/1", "client/2")
        assert [other.receive_nowait().message.number for _ in range(3)] == [0, 1, 2]


@pytest.mark.parametrize("held_s", [0.1, 0.7, 2])
async def test_hold_keeps_the_order_of_messages_that_are_already_in_flight(held_s) -> None:
    async with world() as env, env.system.client("client/2") as other:
        env.network.set_fault("client/1", "client/2", delay_s=(1, 1))
        env.actor.tell("client/2", Ask(0))
        await anyio.sleep(0.5)
        env.actor.tell("client/2", Ask(1))
        env.network.hold("client/1", "client/2")
        env.actor.tell("client/2", Ask(2))
        await anyio.sleep(held_s)
        with pytest.raises(anyio.WouldBlock):
            other.receive_nowait()
        env.network.release("client/1", "client/2")
        await anyio.sleep(2)
        assert [other.receive_nowait().message.number for _ in range(3)] == [0, 1, 2]


async def test_delayed_messages_arrive_in_order_within_the_delay_range() -> None:
    async with world() as env, env.system.client("client/2") as other:
        env.network.set_fault("client/1", "client/2", delay_s=(0.1, 0.9))
        start_s = anyio.current_time()
        for number in range(50):
            env.actor.tell("client/2", Ask(number))
        numbers = [(await other.receive()).message.number for _ in range(50)]
        assert numbers == list(range(50))
        assert 0.1 <= anyio.current_time() - start_s <= 0.9


async def test_healing_does_not_reorder_messages_in_flight() -> None:
    async with world() as env, env.system.client("client/2") as other:
        env.network.set_fault("client/1", "client/2", delay_s=1)
        env.actor.tell("client/2", Ask(1))
        env.network.heal()
        env.actor.tell("client/2", Ask(2))
        assert [(await other.receive()).message.number for _ in range(2)] == [1, 2]


async def test_cutting_a_link_drops_messages_in_flight() -> None:
    async with world() as env, env.system.client("client/2") as other:
        env.network.set_fault("client/1", "client/2", delay_s=1)
        env.actor.tell("client/2", Ask(1))
        env.network.partition("client/1", "client/2")
        await anyio.sleep(2)
        env.network.heal()
        with pytest.raises(anyio.WouldBlock):
            other.receive_nowait()


async def faulty_run(seed: int, **faults: float) -> list[int]:
    async with world(seed) as env, env.system.client("client/2") as other:
        env.network.set_fault("client/1", "client/2", **faults)
        for number in range(200):
            env.actor.tell("client/2", Ask(number))
        await anyio.sleep(10)
        arrived: list[int] = []
        while True:
            try:
                arrived.append(other.receive_nowait().message.number)
            except anyio.WouldBlock:
                return arrived


async def test_drop_duplicate_reorder_and_corrupt_faults_take_effect() -> None:
    everything = list(range(200))
    dropped = await faulty_run(1, drop=0.3)
    assert 100 < len(dropped) < 180
    assert dropped == sorted(dropped)
    repeated = await faulty_run(1, duplicate=0.3)
    assert sorted(set(repeated)) == everything
    assert 220 < len(repeated) < 300
    swapped = await faulty_run(1, reorder=0.3)
    assert sorted(swapped) == everything
    assert swapped != everything
    assert 100 < len(await faulty_run(1, corrupt=0.3)) < 180
    assert await faulty_run(1, drop=1.0) == []


async def test_a_repeated_call_is_received_once() -> None:
    received: list[int] = []

    async def run_counting(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            received.append(delivery.message.number)
            await anyio.sleep(1)
            delivery.reply(delivery.message)

    async with world() as env:
        env.supervisor.start(Child("counter", run_counting))
        env.network.set_fault("client/1", "counter", duplicate=1.0)
        assert await env.actor.call("counter", Ask(3)) == Ask(3)
        await anyio.sleep(5)
    assert received == [3]


async def test_a_call_repeated_after_its_answer_is_not_received_again() -> None:
    received: list[int] = []

    async def run_counting(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            received.append(delivery.message.number)
            delivery.reply(delivery.message)

    async with world() as env:
        env.supervisor.start(Child("counter", run_counting))
        env.network.set_fault("client/1", "counter", duplicate=1.0, reorder=0.5)
        for number in range(50):
            assert await env.actor.call("counter", Ask(number)) == Ask(number)
        await anyio.sleep(5)
    assert received == list(range(50))


async def test_network_faults_are_deterministic_per_seed() -> None:
    faults = {"drop": 0.2, "duplicate": 0.2, "reorder": 0.2, "delay_s": 0.1}
    assert await faulty_run(7, **faults) == await faulty_run(7, **faults)
    assert await faulty_run(7, **faults) != await faulty_run(8, **faults)


async def test_invalid_fault_parameters_are_rejected() -> None:
    network = MemoryNetwork()
    with pytest.raises(ValueError, match="probability"):
        network.set_fault("a", "b", drop=1.5)
    with pytest.raises(ValueError, match="minimum, maximum"):
        network.set_fault("a", "b", delay_s=(2.0, 1.0))


async def run_numbers(actor: Actor) -> None:
    """Feed every stream with numbers, ten a second."""

    async def feed(delivery: object, count: int) -> None:
        writer = delivery.open()  # type: ignore[attr-defined]
        try:
            for number in range(count):
                await writer.send(Item(number))
                await anyio.sleep(0.1)
            writer.close()
        except anyio.BrokenResourceError:
            pass

    while True:
        delivery = await actor.receive()
        actor.spawn(feed, delivery, delivery.message.count)


@pytest.mark.parametrize("seed", range(5))
async def test_stream_over_a_faulty_link_delivers_once_and_in_order(seed: int) -> None:
    async with world(seed) as env:
        env.supervisor.start(Child("numbers", run_numbers))
        env.network.set_fault("numbers", duplicate=0.2, reorder=0.2, delay_s=(0.0, 0.3))
        async with env.actor.stream("numbers", Items(100), credit=8) as items:
            assert [item.number async for item in items] == list(range(100))
        env.network.set_fault("numbers", drop=0.05, reorder=0.1)
        read: list[int] = []
        await read_into(read, env.actor)
        assert read == list(range(300))


async def read_into(read: list[int], actor: Actor) -> None:
    async with actor.stream("numbers", Items(300), credit=8) as items:
        while item := await anext(items, None):
            read.append(item.number)


async def read_all(items: AsyncIterator[Item]) -> list[Item]:
    return [item async for item in items]


async def test_a_stream_across_a_partition_breaks_on_both_sides() -> None:
    async with world() as env:
        env.supervisor.start(Child("numbers", run_numbers))
        read: list[int] = []
        async with anyio.create_task_group() as tasks:

            async def cut_soon() -> None:
                await anyio.sleep(1)
                env.network.partition("numbers", "client/1")

            tasks.start_soon(cut_soon)
            start_s = anyio.current_time()
            with pytest.raises(ActorCrashed, match="numbers"):
                await read_into(read, env.actor)
            assert 10 <= anyio.current_time() - start_s <= 30
        assert read == list(range(len(read)))
        await anyio.sleep(30)
        children = env.supervisor.statistics().children
        assert all(child.open_requests == 0 for child in children)


async def test_a_stream_survives_a_short_partition() -> None:
    async with world() as env:
        env.supervisor.start(Child("numbers", run_numbers))
        read: list[int] = []
        async with anyio.create_task_group() as tasks:

            async def cut_for_a_while() -> None:
                await anyio.sleep(1)
                env.network.partition("numbers", "client/1")
                await anyio.sleep(1)
                env.network.heal()

            tasks.start_soon(cut_for_a_while)
            await read_into(read, env.actor)
        assert read == list(range(300))


async def test_quiet_streams_on_a_lossy_network_stay_open() -> None:
    async with world() as env:
        env.supervisor.start(Child("numbers", run_numbers))
        async with env.actor.stream("numbers", Items(1)) as items:
            assert (await anext(items)).number == 0
        env.network.set_fault("store/1", "store/2", drop=0.1)

        async def run_quiet(actor: Actor) -> None:
            writer = (await actor.receive()).open()
            await anyio.sleep(1000)
            await writer.send(Item(5))
            await anyio.sleep_forever()

        env.supervisor.start(Child("quiet", run_quiet))
        async with env.actor.stream("quiet", Items(1)) as items:
            assert (await anext(items)).number == 5


async def test_stream_reader_detects_a_silent_restart_of_its_source() -> None:
    async with world() as env:
        env.supervisor.start(Child("numbers", run_numbers))
        async with env.actor.stream("numbers", Items(1000)) as items:
            assert (await anext(items)).number == 0
            env.network.partition("numbers", "client/1")
            env.supervisor.crash("numbers")
            await anyio.sleep(1)
            env.network.heal()
            healed_s = anyio.current_time()
            with pytest.raises(ActorCrashed):
                await read_all(items)
            assert anyio.current_time() - healed_s < 15
