"""A passivated actor has no task, but starts, crashes and stops like any other."""

import asyncio
import gc
from functools import partial
from types import CoroutineType

import anyio
import pytest

from kube_actors.actor import Actor, ActorSystem, Child, Escalated, State, Supervisor
from tests.actor.supervision.worlds import Ask, LifecycleLog, state

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


class Machine:
    """A passivating actor that supervises a passivating child whose task is slow to end."""

    def __init__(self) -> None:
        self.lifecycle = LifecycleLog()
        self.child = Child("machine/1", self._run, passivates=True)

    async def _run(self, actor: Actor) -> None:
        try:
            async with Supervisor(actor.runtime, name="in", intensity=1, within=actor) as inner:
                inner.start(Child("part/1", self._part, passivates=True))
                await self.lifecycle.run(actor)
        finally:
            self.lifecycle.log.append("off")

    async def _part(self, actor: Actor) -> None:
        actor.spawn(self._linger)
        await self.lifecycle.run(actor)

    async def _linger(self) -> None:
        try:
            await anyio.sleep_forever()
        finally:
            with anyio.CancelScope(shield=True):
                await anyio.sleep(0.5)
            self.lifecycle.log.append("lingered")


ENDING = "-machine/1 -part/1 lingered off"


async def run_echo(actor: Actor) -> None:
    while True:
        delivery = await actor.receive()
        with anyio.move_on_after(0.1):
            await anyio.sleep_forever()
        delivery.reply(delivery.message)


async def test_passivating_actor_has_a_task_only_while_active() -> None:
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        tasks = len(anyio.get_running_tasks())
        supervisor.start(Child("echo/1", run_echo, passivates=True))
        for number in range(3):
            assert await actor.call("echo/1", Ask(number)) == Ask(number)
            await anyio.sleep(1)
            assert len(anyio.get_running_tasks()) == tasks


async def test_killed_actor_unwinds_after_its_children_and_can_be_revived() -> None:
    machine = Machine()
    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        supervisor.start(machine.child)
        for _ in range(2):
            await anyio.sleep(1)
            assert machine.lifecycle.take() == "+machine/1 +part/1"
            supervisor.kill("machine/1")
            await anyio.sleep(1)
            assert machine.lifecycle.take() == ENDING
            assert not system.ports
            supervisor.revive("machine/1")


@pytest.mark.parametrize("cancelled", [False, True])
async def test_passivated_actor_unwinds_before_its_supervisor_exits(cancelled: bool) -> None:
    machine = Machine()
    with anyio.CancelScope() as scope:
        async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
            supervisor.start(machine.child)
            await anyio.sleep(1)
            machine.lifecycle.take()
            if cancelled:
                scope.cancel()
                await anyio.sleep_forever()
    assert machine.lifecycle.take() == ENDING


async def test_cancellation_by_the_parent_is_not_a_crash() -> None:
    with anyio.move_on_after(1):
        async with ActorSystem() as system, Supervisor(system, name="root", intensity=1) as root:
            for number in range(5):
                root.start(
                    Child(f"busy/{number}", lambda _: anyio.sleep_forever(), passivates=True)
                )
            with anyio.CancelScope(shield=True):
                await anyio.sleep(2)
    assert root.statistics().restarts == 0


async def test_actor_killed_before_its_start_never_runs() -> None:
    lifecycle = LifecycleLog()
    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        supervisor.start(Child("a/1", lifecycle.run, passivates=True))
        supervisor.kill("a/1")
        await anyio.sleep(1)
        assert (lifecycle.take(), state(supervisor, "a/1")) == ("", State.KILLED)


async def test_crash_loop_escalates_through_a_passivated_supervisor() -> None:
    machine = Machine()

    async def scenario() -> None:
        async with ActorSystem() as system, Supervisor(system, name="root", intensity=1) as root:
            root.start(machine.child)
            async with system.client("client/1") as actor:
                for _ in range(2):
                    await anyio.sleep(1)
                    actor.tell("part/1", Ask(1))
                await anyio.sleep(2)
                assert root.statistics().children[0].crash.startswith("Escalated: in gave up")
                assert machine.lifecycle.take().endswith("off +machine/1 +part/1")
                actor.tell("machine/1", Ask(1))
                await anyio.sleep(2)

    with pytest.raises(Escalated, match="root gave up"):
        await scenario()


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_passivating_inside_a_cancel_scope_raises(backend: str) -> None:
    async def run_in_cancel_scope(actor: Actor) -> None:
        with anyio.CancelScope():
            await actor.receive()

    async def scenario() -> None:
        async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
            supervisor.start(Child("a/1", run_in_cancel_scope, passivates=True))
            await anyio.wait_all_tasks_blocked()

    with pytest.raises(RuntimeError, match="ancel scope"):
        anyio.run(scenario, backend=backend)


# Every anyio task that a closing loop drops causes this warning; keep it out of later tests.
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("turns", range(5))
@pytest.mark.parametrize("killed", [True, False])
def test_loop_shutdown_ends_an_actor_whose_task_has_not_started(killed: bool, turns: int) -> None:
    machine = Machine()

    async def live(started: asyncio.Future[Supervisor]) -> None:
        async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
            supervisor.start(machine.child)
            await anyio.wait_all_tasks_blocked()
            started.set_result(supervisor)
            await anyio.sleep_forever()

    async def main() -> asyncio.Task[None]:
        loop = asyncio.get_running_loop()
        started: asyncio.Future[Supervisor] = loop.create_future()
        task = loop.create_task(live(started))
        supervisor = await started
        loop.call_soon(partial(supervisor.kill, "machine/1") if killed else task.cancel)
        for _ in range(turns):
            await anyio.lowlevel.checkpoint()
        return task

    asyncio.run(main())
    for obj in gc.get_objects():
        if type(obj) is CoroutineType and obj.__qualname__ == "PassivatedActor._run":
            obj.close()
    assert "-part/1" in machine.lifecycle.log
    assert machine.lifecycle.log[-1] == "off"
