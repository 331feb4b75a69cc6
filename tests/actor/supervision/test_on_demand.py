"""``OnDemandHandler`` serves a mailbox without keeping an idle task."""

import anyio
import pytest

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorSystem,
    Child,
    Delivery,
    OnDemandHandler,
    Supervisor,
)
from tests.actor.supervision.worlds import Ask

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


def echo(delivery: Delivery) -> None:
    if delivery.message == Ask(-1):
        raise RuntimeError("on purpose")
    delivery.reply(delivery.message)


async def run_echo(actor: Actor) -> None:
    await anyio.sleep(1)
    with OnDemandHandler(actor, echo):
        await anyio.sleep_forever()


async def test_queued_and_later_requests_are_served_without_an_idle_task() -> None:
    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        supervisor.start(Child("echo/1", run_echo))
        async with system.client("client/1") as actor:
            tasks = len(anyio.get_running_tasks())
            for number in range(3):
                assert await actor.call("echo/1", Ask(number)) == Ask(number)
                await anyio.sleep(1)
                assert len(anyio.get_running_tasks()) == tasks


async def test_message_burst_is_handled_in_order_and_yields_to_other_tasks() -> None:
    received: list[int] = []
    async with ActorSystem() as system, system.client("client/1") as actor:
        with OnDemandHandler(actor, lambda delivery: received.append(delivery.message.number)):
            for number in range(1000):
                actor.tell(actor.address, Ask(number))
            while not received:
                await anyio.lowlevel.checkpoint()
            assert len(received) < 1000
            await anyio.sleep(1)
    assert received == list(range(1000))


async def test_requests_queued_during_a_pause_are_served_after_it() -> None:
    received: list[Delivery] = []

    async def run(actor: Actor) -> None:
        with OnDemandHandler(actor, received.append):
            await anyio.sleep_forever()

    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        supervisor.start(Child("ear/1", run))
        async with system.client("client/1") as actor:
            await anyio.sleep(1)
            actor.tell("ear/1", Ask())
            supervisor.pause("ear/1")
            await anyio.sleep(1)
            assert not received
            supervisor.resume("ear/1")
            await anyio.sleep(1)
            assert len(received) == 1


async def test_messages_stay_in_the_mailbox_after_the_handler_exits() -> None:
    received: list[Delivery] = []
    async with ActorSystem() as system, system.client("client/1") as actor:
        with OnDemandHandler(actor, received.append):
            actor.tell(actor.address, Ask(1))
        await anyio.sleep(1)
        assert not received
        assert actor.receive_nowait().message == Ask(1)


async def test_handler_exception_crashes_the_actor() -> None:
    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        supervisor.start(Child("echo/1", run_echo))
        async with system.client("client/1") as actor:
            await anyio.sleep(2)
            with pytest.raises(ActorCrashed):
                await actor.call("echo/1", Ask(-1))
            await anyio.sleep(2)
            assert await actor.call("echo/1", Ask(1)) == Ask(1)
