"""Disconnecting a child that is paused, or whose port fails to close."""

import math

import anyio
import pytest

from kube_actors.actor import Actor, ActorCrashed, ActorSystem, Child, Supervisor
from kube_actors.actor.messaging import Port
from tests.actor.messaging.worlds import run_echo
from tests.actor.supervision.worlds import Ask

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


async def test_killing_a_paused_actor_fails_its_callers_at_once() -> None:
    async def run_late(actor: Actor) -> None:
        delivery = await actor.receive()
        await anyio.sleep(1)
        delivery.reply(Ask())

    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", run_late))

        async def call() -> None:
            with pytest.raises(ActorCrashed):
                await actor.call("a", Ask(), timeout_s=math.inf)

        async def read() -> None:
            with pytest.raises(ActorCrashed):
                async with actor.stream("a", Ask()) as items:
                    await anext(items)

        with anyio.fail_after(3):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(call)
                await anyio.wait_all_tasks_blocked()
                supervisor.pause("a")
                tasks.start_soon(call)
                tasks.start_soon(read)
                await anyio.sleep(2)  # the first is answered, and its answer held
                supervisor.kill("a")


async def test_failing_port_close_does_not_hang_shutdown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def failing_close(_: Port) -> None:
        raise RuntimeError("no way to close")

    async def run_system() -> None:
        async with (
            ActorSystem() as system,
            Supervisor(system, name="root") as supervisor,
        ):
            supervisor.start(Child("a", run_echo))
            supervisor.start(Child("b", run_echo))
            await anyio.wait_all_tasks_blocked()
            monkeypatch.setattr(Port, "close", failing_close)

    with anyio.fail_after(5), pytest.raises((RuntimeError, ExceptionGroup)):
        await run_system()
