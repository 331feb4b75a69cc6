"""Supervisors restart crashed children by their strategy, and escalate crash loops."""

import logging
from collections.abc import Awaitable, Callable
from itertools import pairwise

import anyio
import pytest

from kube_actors.actor import (
    Actor,
    ActorSystem,
    Child,
    Escalated,
    ExternalError,
    Restart,
    State,
    Strategy,
    Supervisor,
)
from kube_actors.actor.supervision.actor import Runtime
from tests.actor.messaging.worlds import run_echo
from tests.actor.supervision.worlds import Ask, LifecycleLog, state

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


@pytest.mark.parametrize(
    ("strategy", "expected"),
    [
        (Strategy.ONE_FOR_ONE, "-b +b"),
        (Strategy.ONE_FOR_ALL, "-b -c -a +a +b +c"),
        (Strategy.REST_FOR_ONE, "-b -c +b +c"),
    ],
)
async def test_crash_restarts_the_children_that_the_strategy_selects(
    strategy: Strategy, expected: str
) -> None:
    lifecycle = LifecycleLog()
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root", strategy=strategy) as supervisor,
        system.client("client/1") as actor,
    ):
        for address in "abc":
            supervisor.start(Child(address, lifecycle.run))
            await anyio.wait_all_tasks_blocked()
        assert lifecycle.take() == "+a +b +c"
        actor.tell("b", Ask(1))
        await anyio.sleep(1)
        log = lifecycle.take()
        assert log.split()[0] == "-b"
        assert sorted(log.split()) == sorted(expected.split())
        assert all(child.state is State.RUNNING for child in supervisor.statistics().children)


@pytest.mark.parametrize("restart", Restart)
@pytest.mark.parametrize("crash", [True, False])
async def test_restart_type_decides_whether_a_child_restarts(restart: Restart, crash: bool) -> None:
    lifecycle = LifecycleLog()
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", lifecycle.run, restart))
        actor.tell("a", Ask(int(crash)))
        await anyio.sleep(1)
        restarts = restart is Restart.PERMANENT or (restart is Restart.TRANSIENT and crash)
        assert lifecycle.take() == ("+a -a +a" if restarts else "+a -a")
        assert ("a" in supervisor) is restarts
        assert supervisor.statistics().crashes == int(crash)


async def test_one_for_all_restart_waits_for_a_slow_sibling_to_stop() -> None:
    lifecycle = LifecycleLog()

    async def run_slow(actor: Actor) -> None:
        try:
            await lifecycle.run(actor)
        finally:
            with anyio.CancelScope(shield=True):
                await anyio.sleep(3)

    async with (
        ActorSystem() as system,
        Supervisor(system, name="root", strategy=Strategy.ONE_FOR_ALL) as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("slow", run_slow))
        supervisor.start(Child("b", lifecycle.run))
        await anyio.wait_all_tasks_blocked()
        lifecycle.take()
        actor.tell("b", Ask(1))
        await anyio.sleep(2)
        assert lifecycle.take() == "-b -slow"
        await anyio.sleep(2)
        assert sorted(lifecycle.take().split()) == ["+b", "+slow"]


async def test_a_crash_loop_escalates_with_its_cause() -> None:
    lifecycle = LifecycleLog()
    with pytest.raises(Escalated, match="root gave up: more than 2 restarts within 60 s") as caught:
        await crash_in_a_loop(lifecycle, intensity=2, window_s=60)
    assert isinstance(caught.value.__cause__, RuntimeError)
    assert lifecycle.take() == "+a -a +a -a +a -a"


async def crash_in_a_loop(lifecycle: LifecycleLog, intensity: int, window_s: float) -> None:
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root", intensity=intensity, window_s=window_s) as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", lifecycle.run))
        for _ in range(6):
            actor.tell("a", Ask(1))
            await anyio.sleep(11)


async def test_crashes_that_are_far_apart_do_not_escalate() -> None:
    lifecycle = LifecycleLog()
    await crash_in_a_loop(lifecycle, intensity=1, window_s=10)
    assert lifecycle.take().count("+a") == 7


async def test_restart_backoff_resets_after_a_long_uptime() -> None:
    start_times: list[float] = []

    async def run_once(actor: Actor) -> None:
        start_times.append(anyio.current_time())
        if len(start_times) == 6:
            await anyio.sleep(100)
        raise RuntimeError("on purpose")

    async with (
        ActorSystem() as system,
        Supervisor(
            system, name="root", intensity=100, window_s=50, backoff_s=(0.5, 4)
        ) as supervisor,
    ):
        supervisor.start(Child("a", run_once))
        await anyio.sleep(8 + 3.5 + 100 + 0.9)
    gaps = [round(later - earlier, 3) for earlier, later in pairwise(start_times)]
    assert gaps == [0.5, 1, 2, 4, 4, 100.5]


async def test_escalation_crashes_the_parent_actor() -> None:
    inners: list[Supervisor] = []

    async def run_master(actor: Actor) -> None:
        async with Supervisor(actor.runtime, name="inner", intensity=0) as inner:
            inners.append(inner)
            inner.start(Child("worker", LifecycleLog().run))
            await actor.receive()

    async with (
        ActorSystem() as system,
        Supervisor(system, name="outer", intensity=1) as outer,
        system.client("client/1") as actor,
    ):
        outer.start(Child("master", run_master))
        await anyio.wait_all_tasks_blocked()
        actor.tell("worker", Ask(1))
        await anyio.sleep(1)
        assert len(inners) == 2
        assert state(inners[1], "worker") is State.RUNNING
        assert "Escalated: inner gave up" in outer.statistics().children[0].crash


async def test_spawned_tasks_are_linked_to_their_actor() -> None:
    log: list[str] = []

    async def child(crash: bool) -> None:
        try:
            await anyio.sleep(1)
            if crash:
                raise RuntimeError("in a spawned task")
            await anyio.sleep_forever()
        finally:
            log.append("child ended")

    async def run_parent(actor: Actor) -> None:
        actor.spawn(child, bool((await actor.receive()).message.number), name="child")
        try:
            await anyio.sleep(5)
        finally:
            log.append("parent ended")

    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", run_parent, Restart.TEMPORARY))
        actor.tell("a", Ask(0))
        await anyio.sleep(6)
        assert log == ["parent ended", "child ended"]
        supervisor.start(Child("b", run_parent, Restart.TEMPORARY))
        actor.tell("b", Ask(1))
        await anyio.sleep(2)
        assert sorted(log[2:]) == ["child ended", "parent ended"]
        assert supervisor.statistics().crashes == 1


async def test_supervisor_stops_children_in_reverse_start_order() -> None:
    lifecycle = LifecycleLog()
    async with ActorSystem() as system, Supervisor(system, name="root") as supervisor:
        for address in "abc":
            supervisor.start(Child(address, lifecycle.run))
        await anyio.wait_all_tasks_blocked()
        lifecycle.take()
    assert lifecycle.take() == "-c -b -a"


@pytest.mark.parametrize("after_s", [0, 0.05, 0.1, 0.15, 0.31, 1.0])
async def test_cancelling_at_any_moment_leaves_no_task(after_s: float) -> None:
    alive: dict[str, int] = {}

    def counted(run: Callable[[Actor], Awaitable[None]]) -> Callable[[Actor], Awaitable[None]]:
        async def run_counted(actor: Actor) -> None:
            alive[actor.address] = alive.get(actor.address, 0) + 1
            try:
                await run(actor)
            finally:
                alive[actor.address] -= 1

        return run_counted

    async def run_crashing(actor: Actor) -> None:
        await anyio.sleep(0.1)
        raise RuntimeError("on purpose")

    async def run_asking(actor: Actor) -> None:
        while True:
            await actor.call("echo", Ask())
            await anyio.sleep(0.01)

    with anyio.move_on_after(after_s):
        async with (
            ActorSystem() as system,
            Supervisor(
                system, name="root", strategy=Strategy.ONE_FOR_ALL, intensity=99
            ) as supervisor,
        ):
            supervisor.start(Child("echo", counted(run_echo)))
            supervisor.start(Child("crashing", counted(run_crashing)))
            supervisor.start(Child("asking", counted(run_asking)))
            supervisor.start(Child("paused", counted(run_echo)))
            supervisor.pause("paused")
            await anyio.sleep_forever()
    assert all(count == 0 for count in alive.values())
    assert not system.ports


async def test_environment_error_is_logged_once_without_a_traceback(
    caplog: pytest.LogCaptureFixture,
) -> None:
    starts: list[str] = []

    async def full(actor: Actor) -> None:
        starts.append("begun")
        await anyio.sleep(0.01)
        raise ExternalError("no room" if len(starts) < 4 else "still no room")

    async with ActorSystem() as system, Supervisor(system, name="root", intensity=99) as supervisor:
        supervisor.start(Child("a", full))
        await anyio.sleep(30)
    assert len(starts) > 5
    errors = [log_record for log_record in caplog.records if log_record.levelno == logging.ERROR]
    assert [log_record.getMessage() for log_record in errors] == [
        "a cannot continue: no room",
        "a cannot continue: still no room",
    ]
    assert all(log_record.exc_info is None for log_record in errors)


async def test_a_crash_is_reported_to_the_log(caplog: pytest.LogCaptureFixture) -> None:
    lifecycle = LifecycleLog()
    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("a", lifecycle.run))
        actor.tell("a", Ask(1))
        await anyio.sleep(1)
    [record] = [log_record for log_record in caplog.records if log_record.levelno == logging.ERROR]
    assert record.getMessage() == "a crashed: RuntimeError: on purpose"
    assert record.exc_info is not None


async def test_out_of_memory_escalates_soon_with_one_log_line(
    caplog: pytest.LogCaptureFixture,
) -> None:
    starts = 0

    async def greedy(_: Actor) -> None:
        nonlocal starts
        starts += 1
        raise MemoryError

    async def middle(actor: Actor) -> None:
        await supervise(actor.runtime, "below", Child("greedy", greedy))

    async def supervise(runtime: Runtime, name: str, child: Child) -> None:
        async with Supervisor(runtime, name=name, intensity=1000) as supervisor:
            supervisor.start(child)
            await anyio.sleep_forever()

    async with ActorSystem() as system:
        with pytest.raises(Escalated, match="top gave up: there is no memory for middle"):
            await supervise(system, "top", Child("middle", middle))
    assert starts == 36
    assert "Traceback" not in caplog.text
    assert caplog.messages.count("middle cannot continue: this process has no more memory") == 1
