"""Only the target of a request may respond to it, since request IDs can be guessed.

A network vouches for the source of an envelope, and for nothing else.
"""

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors.actor import (
    ActorSystem,
    Address,
    Blob,
    Child,
    Delivery,
    MemoryNetwork,
    Supervisor,
    message,
)
from kube_actors.actor.messaging import EMPTY, END, FAIL, ITEM, REPLY, STREAM, Envelope, encode
from kube_actors.actor.messaging.envelope import ACK, CREDIT
from kube_actors.actor.messaging.requests import DONE_MAX
from kube_actors.actor.messaging.window import KEPT_MAX, RESEND_MIN
from tests.actor.messaging.worlds import Ask, Item, Items, No, keep

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]

FORGED = {REPLY: Item(666), FAIL: No("forged"), ITEM: Item(666), END: No("forged")}


def forged(kind: int, source: str, delivery: Delivery, sequence: int = 1) -> Envelope:
    caller, number = delivery.key
    return Envelope(kind, Address(source), caller, number, encode(FORGED[kind]), sequence)


@pytest.mark.parametrize("kind", FORGED)
async def test_forged_replies_and_stream_items_are_ignored(kind: int) -> None:
    network = MemoryNetwork()
    deliveries = list[Delivery]()
    replies = []
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("store", keep(deliveries)))

        async def call() -> None:
            replies.append(await actor.call("store", Ask()))

        async with actor.stream("store", Items()) as items, anyio.create_task_group() as tasks:
            tasks.start_soon(call)
            await anyio.wait_all_tasks_blocked()
            streamed, called = deliveries
            for delivery in deliveries:
                network.send(forged(kind, "kubelet", delivery))
            called.reply(Item(1))
            streamed.open().send_nowait(Item(2))
            streamed.open().close()
            assert [item async for item in items] == [Item(2)]
    assert replies == [Item(1)]


async def test_writer_that_ignores_credit_cannot_grow_the_readers_buffer() -> None:
    network = MemoryNetwork()
    deliveries = list[Delivery]()
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("kubelet", keep(deliveries)))
        async with actor.stream("kubelet", Items(), credit=4) as items:
            await anyio.wait_all_tasks_blocked()
            for sequence in range(1, 100):
                network.send(forged(ITEM, "kubelet", deliveries[0], sequence))
            deliveries[0].open().close(No("over"))
            for _ in range(4):
                await anext(items)
            with pytest.raises(No):
                await anext(items)


@message("forgery.load")
class Load:
    data: Blob


class Hostile:
    """A reader without a port, which sends arbitrary packets and records the responses."""

    def __init__(self) -> None:
        self.network = MemoryNetwork()
        self.deliveries: list[Delivery] = []
        self.received: list[Envelope] = []

    def send(self, kind: int, number: int, amount: float, payload: object = None) -> None:
        frame = EMPTY if payload is None else encode(payload)
        self.network.send(Envelope(kind, Address("node"), Address("store"), number, frame, amount))

    async def open(self, number: int, credit: int, payload: object) -> Delivery:
        self.send(STREAM, number, credit, payload)
        while not self.deliveries:
            await anyio.lowlevel.checkpoint()
        return self.deliveries.pop()


@asynccontextmanager
async def hostile() -> AsyncIterator[Hostile]:
    reader = Hostile()
    async with ActorSystem(reader.network) as system, Supervisor(system, name="root") as root:
        root.start(Child("store", keep(reader.deliveries)))
        reader.network.attach(Address("node"), reader.received.append, system.timers)
        reader.network.partition("elsewhere", "nowhere")
        yield reader


@pytest.mark.parametrize(("credit", "buffered"), [(4, 4), (10**9, KEPT_MAX)])
async def test_reader_that_never_acknowledges_cannot_grow_the_writers_buffer(
    credit: int, buffered: int
) -> None:
    async with hostile() as reader:
        writer = (await reader.open(1, credit, Items())).open()
        reader.send(CREDIT, 1, 10**9)
        for number in range(KEPT_MAX + 10):
            writer.send_nowait(Item(number))
        reader.received.clear()
        reader.send(ACK, 1, 0)
        assert len(reader.received) == buffered


@pytest.mark.parametrize("credit", [64, 10**9])
@pytest.mark.parametrize(("megabytes", "buffered"), [(1, 31), (40, 1)])
async def test_retransmission_buffer_is_bounded_in_bytes(
    credit: int, megabytes: int, buffered: int
) -> None:
    load = Load(Blob(bytes(megabytes << 20)))
    async with hostile() as reader:
        writer = (await reader.open(1, credit, Items())).open()
        for sent in (100, 200):
            reader.send(CREDIT, 1, sent)
            for _ in range(100):
                writer.send_nowait(load)
            reader.received.clear()
            reader.send(ACK, 1, 0)
            assert [envelope.amount for envelope in reader.received] == [
                *range(sent - buffered + 1, sent + 1)
            ]
            reader.send(ACK, 1, sent - 5)


@pytest.mark.parametrize("step", [0, 1])
async def test_repeated_nacks_cause_bounded_retransmission(
    step: int,
) -> None:
    async with hostile() as reader:
        writer = (await reader.open(1, KEPT_MAX, Items())).open()
        for number in range(KEPT_MAX):
            writer.send_nowait(Item(number))
        reader.received.clear()
        for number in range(200):
            reader.send(ACK, 1, number * step)
        assert len(reader.received) <= KEPT_MAX + 200 * (RESEND_MIN + 2)
        assert reader.received[-1].amount > 199 * step


async def test_rejected_stream_frees_its_request_before_the_end_is_acknowledged() -> None:
    async with hostile() as reader:
        data = Blob(bytes(1000))
        refcount = sys.getrefcount(data)
        (await reader.open(1, 1, Load(data))).fail(No("forbidden"))
        await reader.open(2, 1, Items())
        assert sys.getrefcount(data) == refcount


async def test_unacknowledged_stream_ends_are_bounded() -> None:
    async with hostile() as reader:
        for number in range(DONE_MAX + 10):
            (await reader.open(number, 1, Items())).fail(No("forbidden"))
        reader.received.clear()
        await anyio.sleep(6)
        assert len({envelope.number for envelope in reader.received}) == DONE_MAX
