"""A conversation is answered by whom it was begun with: its number is no secret.

A network vouches for the source of an envelope, and for nothing else.
"""

import anyio
import pytest

from kube_actors.actor import ActorSystem, Address, Child, Delivery, MemoryNetwork, Supervisor
from kube_actors.actor.talk import END, FAIL, ITEM, REPLY, Envelope, encode
from tests.actor.talk.worlds import Ask, Item, Items, No, keep

pytestmark = pytest.mark.anyio

FORGED = {REPLY: Item(666), FAIL: No("forged"), ITEM: Item(666), END: No("forged")}


def forged(kind: int, source: str, delivery: Delivery, place: int = 1) -> Envelope:
    asking, number = delivery.key
    return Envelope(kind, Address(source), asking, number, encode(FORGED[kind]), place)


@pytest.mark.parametrize("kind", FORGED)
async def test_nobody_else_answers_a_call_or_writes_into_a_stream(kind: int) -> None:
    network, came, answers = MemoryNetwork(), list[Delivery](), []
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("store", keep(came)))

        async def call() -> None:
            answers.append(await actor.call("store", Ask()))

        async with actor.stream("store", Items()) as items, anyio.create_task_group() as tasks:
            tasks.start_soon(call)
            await anyio.wait_all_tasks_blocked()
            streamed, called = came
            for delivery in came:
                network.send(forged(kind, "kubelet", delivery))
            called.reply(Item(1))
            streamed.open().send_nowait(Item(2))
            streamed.open().close()
            assert [item async for item in items] == [Item(2)]
    assert answers == [Item(1)]


async def test_a_writer_that_ignores_its_credit_fills_nobody() -> None:
    network, came = MemoryNetwork(), list[Delivery]()
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("kubelet", keep(came)))
        async with actor.stream("kubelet", Items(), credit=4) as items:
            await anyio.wait_all_tasks_blocked()
            for place in range(1, 100):
                network.send(forged(ITEM, "kubelet", came[0], place))
            came[0].open().close(No("over"))
            for _ in range(4):
                await anext(items)
            with pytest.raises(No):
                await anext(items)
