import anyio
import pytest

from kube_actors.actor import Actor, ActorCrashed, Child, Delivery, Restart, StreamWriter
from tests.actor.messaging.worlds import Item, Items, No, world

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


class Source:
    """An actor that opens every stream and lets the test write into it."""

    def __init__(self) -> None:
        self.writers: list[StreamWriter] = []
        self.deliveries: list[Delivery] = []

    async def run(self, actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            self.deliveries.append(delivery)
            self.writers.append(delivery.open())


async def test_stream_writer_cannot_exceed_its_credit() -> None:
    source = Source()
    async with (
        world(Child("a", source.run)) as (_, actor),
        actor.stream("a", Items(), credit=4) as items,
    ):
        await anyio.wait_all_tasks_blocked()
        [writer] = source.writers
        for number in range(4):
            writer.send_nowait(Item(number))
        with pytest.raises(anyio.WouldBlock):
            writer.send_nowait(Item(4))
        assert writer.credit == 0
        assert (await anext(items)).number == 0
        assert writer.credit == 0
        assert (await anext(items)).number == 1
        assert writer.credit == 2


async def test_a_slow_reader_slows_only_its_own_stream() -> None:
    sent = {"slow": 0, "fast": 0}

    async def run_source(actor: Actor) -> None:
        async def feed(delivery: Delivery, name: str) -> None:
            writer = delivery.open()
            for number in range(1000):
                await writer.send(Item(number))
                sent[name] += 1
            writer.close()

        for name in ("slow", "fast"):
            actor.spawn(feed, await actor.receive(), name)
        await anyio.sleep_forever()

    async with (
        world(Child("a", run_source)) as (_, actor),
        actor.stream("a", Items(), credit=8) as slow,
        actor.stream("a", Items(), credit=8) as fast,
    ):
        assert [item.number async for item in fast] == list(range(1000))
        assert sent == {"slow": 8, "fast": 1000}
        assert (await anext(slow)).number == 0


async def test_stream_end_or_error_arrives_after_all_items() -> None:
    source = Source()
    async with world(Child("a", source.run)) as (_, actor):
        async with actor.stream("a", Items()) as items:
            await anyio.wait_all_tasks_blocked()
            source.writers[0].send_nowait(Item(1))
            source.writers[0].close()
            source.writers[0].close(No("too late"))
            assert [item.number async for item in items] == [1]
            with pytest.raises(StopAsyncIteration):
                await anext(items)
        async with actor.stream("a", Items()) as items:
            await anyio.wait_all_tasks_blocked()
            source.writers[1].send_nowait(Item(2))
            source.writers[1].close(No("enough"))
            assert (await anext(items)).number == 2
            for _ in range(2):
                with pytest.raises(No, match="enough"):
                    await anext(items)


async def test_closing_the_reader_unblocks_a_writer_waiting_for_credit() -> None:
    cancellations: list[bool] = []

    async def run_source(actor: Actor) -> None:
        delivery = await actor.receive()
        writer = delivery.open()
        await writer.send(Item(0))
        await writer.send(Item(1))
        with pytest.raises(anyio.BrokenResourceError):
            await writer.send(Item(2))
        cancellations.append(delivery.cancelled)
        with pytest.raises(anyio.BrokenResourceError):
            writer.send_nowait(Item(0))
        writer.close()
        await delivery.wait_cancelled()
        await anyio.sleep_forever()

    async with world(Child("a", run_source)) as (supervisor, actor):
        async with actor.stream("a", Items(), credit=2):
            await anyio.wait_all_tasks_blocked()
        await anyio.wait_all_tasks_blocked()
        assert cancellations == [True]
        assert supervisor.statistics().children[0].open_requests == 0


async def test_a_crash_of_the_source_breaks_the_stream_at_once() -> None:
    async def run_crashing(actor: Actor) -> None:
        writer = (await actor.receive()).open()
        await writer.send(Item(1))
        await anyio.sleep(1)
        raise RuntimeError("on purpose")

    async with world(Child("a", run_crashing, Restart.TEMPORARY)) as (_, actor):
        start_s = anyio.current_time()
        async with actor.stream("a", Items()) as items:
            assert (await anext(items)).number == 1
            with pytest.raises(ActorCrashed, match="a"):
                await anext(items)
        assert anyio.current_time() - start_s == pytest.approx(1)


async def test_reader_crash_cancels_the_stream_at_the_writer() -> None:
    source = Source()

    async def run_reader(actor: Actor) -> None:
        async with actor.stream("a", Items()) as items:
            async for _ in items:
                raise RuntimeError("on purpose")

    reader = Child("b", run_reader, Restart.TEMPORARY)
    async with world(Child("a", source.run), reader):
        await anyio.wait_all_tasks_blocked()
        source.writers[0].send_nowait(Item(1))
        await anyio.wait_all_tasks_blocked()
        assert source.deliveries[0].cancelled


async def test_killing_the_reader_cancels_the_stream_immediately() -> None:
    source = Source()

    async def run_reader(actor: Actor) -> None:
        async with actor.stream("a", Items()) as items:
            await anext(items)

    async with world(Child("a", source.run), Child("b", run_reader)) as (supervisor, _):
        await anyio.wait_all_tasks_blocked()
        supervisor.kill("b")
        assert source.deliveries[0].cancelled


async def test_unaccepted_stream_is_cancelled_when_its_reader_leaves() -> None:
    deliveries: list[Delivery] = []

    async def run_recorder(actor: Actor) -> None:
        while True:
            deliveries.append(await actor.receive())

    async with world(Child("a", run_recorder)) as (supervisor, actor):
        with anyio.move_on_after(5):
            async with actor.stream("a", Items()) as items:
                await anext(items)
        assert deliveries[0].cancelled
        with pytest.raises(anyio.BrokenResourceError):
            await deliveries[0].open().send(Item(1))
        assert supervisor.statistics().children[0].open_requests == 0


async def test_credit_must_be_positive() -> None:
    async with world() as (_, actor):
        with pytest.raises(ValueError, match="credit"):
            actor.stream("a", Items(), credit=0)


async def test_idle_stream_on_a_reliable_network_never_times_out() -> None:
    source = Source()
    async with (
        world(Child("a", source.run)) as (_, actor),
        actor.stream("a", Items()) as items,
    ):
        await anyio.sleep(8_000)
        source.writers[0].send_nowait(Item(1))
        assert (await anext(items)).number == 1


async def test_stream_keeps_working_after_forget_message() -> None:
    source = Source()
    async with world(Child("a", source.run)) as (_, actor), actor.stream("a", Items()) as items:
        await anyio.wait_all_tasks_blocked()
        [delivery], [writer] = source.deliveries, source.writers
        delivery.forget_message()
        assert delivery.message is None
        writer.send_nowait(Item(1))
        writer.close()
        assert [item.number async for item in items] == [1]
