"""A call ends with its answer, a failure, its deadline or its cancellation, and leaves nothing."""

import math

import anyio
import pytest

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorSystem,
    Address,
    Child,
    DeadlineExceeded,
    Delivery,
    MalformedMessage,
    MemoryNetwork,
    Restart,
    Supervisor,
    Unreachable,
)
from tests.actor.messaging.worlds import Ask, No, drain, keep, run_echo, run_silent, world

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


async def test_concurrent_calls_get_their_own_replies() -> None:
    async def run_reversed(actor: Actor) -> None:
        waiting = [await actor.receive() for _ in range(10)]
        for delivery in reversed(waiting):
            delivery.reply(delivery.message)
        await anyio.sleep_forever()

    async with world(Child("a", run_reversed)) as (_, actor):
        replied: list[int] = []

        async def call(number: int) -> None:
            response = await actor.call("a", Ask(number))
            assert response.number == number
            replied.append(number)

        async with anyio.create_task_group() as tasks:
            for number in range(10):
                tasks.start_soon(call, number)
        assert sorted(replied) == list(range(10))


async def test_a_remote_error_is_raised_at_the_caller() -> None:
    async def run_no(actor: Actor) -> None:
        while True:
            (await actor.receive()).fail(No("because"))

    async with world(Child("a", run_no)) as (_, actor):
        with pytest.raises(No, match="because"):
            await actor.call("a", Ask())
        with pytest.raises(No, match="because"):
            await drain(actor, "a")


async def test_unanswered_call_times_out_exactly_at_its_deadline() -> None:
    async with world(Child("a", run_silent)) as (_, actor):
        start_s = anyio.current_time()
        with pytest.raises(DeadlineExceeded, match=r"a did not answer within 2\.5 s"):
            await actor.call("a", Ask(), timeout_s=2.5)
        assert anyio.current_time() - start_s == pytest.approx(2.5)


async def test_concurrent_call_deadlines_each_expire_on_time() -> None:
    expired_at: list[float] = []
    async with world(Child("a", run_silent)) as (_, actor):
        start_s = anyio.current_time()

        async def call(timeout_s: float) -> None:
            with pytest.raises(DeadlineExceeded):
                await actor.call("a", Ask(), timeout_s=timeout_s)
            expired_at.append(round(anyio.current_time() - start_s, 6))

        async with anyio.create_task_group() as tasks:
            for timeout_s in (5.0, 1.0, 3.0, 0.0, 2.0):
                tasks.start_soon(call, timeout_s)
    assert expired_at == [0.0, 1.0, 2.0, 3.0, 5.0]


async def test_an_unknown_address_fails_a_call_and_a_stream_at_once() -> None:
    async with world() as (_, actor):
        start_s = anyio.current_time()
        with pytest.raises(Unreachable, match="nobody"):
            await actor.call("nobody", Ask())
        with pytest.raises(Unreachable, match="nobody"):
            await drain(actor, "nobody")
        actor.tell("nobody", Ask())
        assert anyio.current_time() == start_s


async def test_retry_loop_on_an_unreachable_address_can_be_cancelled() -> None:
    async with world() as (_, actor):
        with anyio.move_on_after(1) as scope:
            while True:
                with pytest.raises(Unreachable):
                    await actor.call("nobody", Ask())
                await anyio.sleep(0.1)
        assert scope.cancelled_caught


async def test_cancelling_a_call_notifies_the_receiver() -> None:
    events: list[str] = []

    async def run_patient(actor: Actor) -> None:
        delivery = await actor.receive()
        assert not delivery.cancelled
        await delivery.wait_cancelled()
        events.append("cancelled")
        delivery.reply(Ask())
        await anyio.sleep_forever()

    async with world(Child("a", run_patient)) as (_, actor):
        with anyio.move_on_after(1):
            await actor.call("a", Ask())
        await anyio.wait_all_tasks_blocked()
        assert events == ["cancelled"]


async def test_call_cancelled_while_queued_is_not_received() -> None:
    received: list[int] = []

    async def run_late(actor: Actor) -> None:
        await anyio.sleep(5)
        while True:
            received.append((await actor.receive()).message.number)

    async with world(Child("a", run_late)) as (_, actor):
        with pytest.raises(DeadlineExceeded):
            await actor.call("a", Ask(1), timeout_s=1)
        actor.tell("a", Ask(2))
        await anyio.sleep(10)
    assert received == [2]


async def test_mutual_calls_do_not_deadlock() -> None:
    async def run_caller(actor: Actor) -> None:
        async def serve() -> None:
            while True:
                delivery = await actor.receive()
                delivery.reply(Ask(delivery.message.number + 1))

        actor.spawn(serve)
        other = "b" if actor.address == "a" else "a"
        assert await actor.call(other, Ask(1)) == Ask(2)
        await anyio.sleep_forever()

    async with world() as (supervisor, actor):
        supervisor.start(Child("a", run_caller, Restart.TEMPORARY))
        supervisor.start(Child("b", run_caller, Restart.TEMPORARY))
        await anyio.sleep(1)
        assert supervisor.statistics().crashes == 0
        assert await actor.call("a", Ask(4)) == Ask(5)


async def test_crash_immediately_fails_received_and_queued_calls() -> None:
    async def run_crashing(actor: Actor) -> None:
        await actor.receive()
        await anyio.sleep(1)
        raise RuntimeError("on purpose")

    async with world(Child("a", run_crashing, Restart.TEMPORARY)) as (_, actor):
        start_s = anyio.current_time()
        failed_at: list[float] = []

        async def call() -> None:
            with pytest.raises(ActorCrashed, match="a"):
                await actor.call("a", Ask())
            failed_at.append(anyio.current_time() - start_s)

        async with anyio.create_task_group() as tasks:
            for _ in range(3):
                tasks.start_soon(call)
        assert failed_at == [pytest.approx(1)] * 3
        with pytest.raises(Unreachable):
            await actor.call("a", Ask())


async def test_normal_exit_fails_pending_calls() -> None:
    async def run_once(actor: Actor) -> None:
        await actor.receive()

    async with world(Child("a", run_once, Restart.TEMPORARY)) as (_, actor):
        with pytest.raises(ActorCrashed):
            await actor.call("a", Ask())


async def test_late_and_duplicate_replies_are_ignored() -> None:
    received: list[Delivery] = []
    async with world(Child("a", keep(received))) as (_, actor):
        with pytest.raises(DeadlineExceeded):
            await actor.call("a", Ask(1), timeout_s=1)
        received[0].reply(Ask(1))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(actor.call, "a", Ask(2))
            await anyio.wait_all_tasks_blocked()
            received[1].reply(Ask(2))
            received[1].reply(Ask(3))
            received[1].fail(No("late"))
        actor.tell("a", Ask(3))
        await anyio.wait_all_tasks_blocked()
        received[2].reply(Ask(3))
        received[2].fail(No("nobody asked"))
        with pytest.raises(anyio.WouldBlock):
            actor.receive_nowait()


async def test_wrong_kind_of_reply_fails_the_caller_and_not_the_actor() -> None:
    async def run_confused(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            if delivery.expects == "stream":
                delivery.reply(Ask())
            else:
                with pytest.raises(anyio.BrokenResourceError):
                    await delivery.open().send(Ask())

    async with world(Child("a", run_confused)) as (supervisor, actor):
        for timeout_s in (30, math.inf):
            with pytest.raises(MalformedMessage, match="with stream, not with call"):
                await actor.call("a", Ask(), timeout_s=timeout_s)
        actor.tell("a", Ask())
        with pytest.raises(MalformedMessage, match="with call, not with stream"):
            await drain(actor, "a")
        assert supervisor.statistics().crashes == 0


async def test_answered_calls_leave_no_timers_behind() -> None:
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", run_echo))
        for _ in range(2000):
            await actor.call("a", Ask())
        assert len(system.timers) < 600


@pytest.mark.parametrize(
    ("link", "delivery_count"), [(("client", "a"), 0), (("a", "client"), 1)], ids=["call", "answer"]
)
async def test_lost_call_is_detected_before_the_deadline_without_duplicates(
    link: tuple[str, str], delivery_count: int
) -> None:
    network = MemoryNetwork()
    deliveries = list[Delivery]()

    async def run_answering(actor: Actor) -> None:
        while True:
            deliveries.append(await actor.receive())
            deliveries[-1].reply(Ask())

    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("a", run_answering))
        system.stream_opened()
        network.partition(*link, both=False)
        system.timers.after(0.1, network.heal)
        start_s = anyio.current_time()
        with pytest.raises(ActorCrashed):
            await actor.call("a", Ask(), timeout_s=30)
        assert anyio.current_time() - start_s <= 2 * system.keepalive_s + 0.01
        await anyio.sleep(30)
        assert len(deliveries) == delivery_count


@pytest.mark.parametrize("paused", ["", "a", "client/1"])
async def test_keepalive_probe_does_not_fail_a_slow_call(paused: str) -> None:
    network = MemoryNetwork()
    deliveries = list[Delivery]()
    async with (
        ActorSystem(network) as system,
        Supervisor(system, name="root") as root,
        system.client("client/1") as actor,
    ):
        root.start(Child("a", keep(deliveries)))
        system.stream_opened()
        network.set_fault("", "", delay_s=1.0)
        if paused:
            system.timers.after(2, system.ports[Address(paused)].pause)
            system.timers.after(25, system.ports[Address(paused)].resume)
        system.timers.after(19.5, lambda: deliveries[0].reply(Ask(7)))
        assert await actor.call("a", Ask(), timeout_s=30) == Ask(7)
