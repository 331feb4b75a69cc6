"""A cluster without a block: for notebooks and fixtures, whose steps are tasks of their own."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster import AlreadyRunning, NotReady, NotRunning

pytestmark = [pytest.mark.anyio]


def small(**options: Any) -> Cluster:
    return Cluster(1, 1, runtime="simulated", listen=None, seed=1, **options)


async def in_its_own_task(step: Callable[[], Awaitable[Any]]) -> None:
    async def run() -> None:
        await step()

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(run)


@pytest.mark.both_loops
async def test_each_step_may_be_a_task_of_its_own() -> None:
    cluster = small()
    await in_its_own_task(cluster.start)
    await in_its_own_task(cluster.status)
    assert (await cluster.status())["nodes"]["node-1"]["ready"]
    await in_its_own_task(cluster.stop)
    assert cluster.system.ports == {}


@pytest.mark.system
async def test_twice_is_refused_and_again_is_not() -> None:
    cluster = small()
    with pytest.raises(NotRunning, match=r"nothing to stop: start\(\) it first"):
        await cluster.stop()
    assert await cluster.start() is cluster
    for again in (cluster.start, cluster.__aenter__):
        with pytest.raises(AlreadyRunning, match="already running"):
            await again()
    await cluster.stop()
    with pytest.raises(NotRunning):
        await cluster.stop()
    async with cluster:
        with pytest.raises(NotRunning, match="async with"):
            await cluster.stop()
        with pytest.raises(AlreadyRunning):
            await cluster.start()
    await cluster.start()
    await cluster.stop()


@pytest.mark.system
@pytest.mark.both_loops
async def test_a_start_that_fails_or_is_given_up_leaves_nothing() -> None:
    cluster = small(ready_timeout_s=0.001)
    with pytest.raises(NotReady):
        await cluster.start()
    cluster = small()
    with anyio.move_on_after(0.001) as scope:
        await cluster.start()
    assert scope.cancelled_caught
    await cluster.start()
    await cluster.stop()


async def test_what_needs_a_running_cluster_says_so() -> None:
    cluster = small()
    with pytest.raises(NotRunning, match=r"no client before it runs.*start\(\) it"):
        await cluster.wait_for("pod/x", "Ready")
    for ask in (cluster.status, cluster.snapshot):
        with pytest.raises(NotRunning):
            await ask()
    with pytest.raises(NotRunning):
        _ = cluster.kubeconfig
    with pytest.raises(NotRunning):
        cluster.faults.kill("leader")
    with pytest.raises(AttributeError, match="'Cluster' object has no attribute 'clinet'"):
        _ = cluster.clinet  # type: ignore[attr-defined]


@pytest.mark.system
@pytest.mark.real_time
async def test_another_loop_cannot_stop_it() -> None:
    cluster = await small().start()

    def elsewhere() -> None:
        with pytest.raises(RuntimeError, match="started in another event loop"):
            asyncio.run(cluster.stop())

    await anyio.to_thread.run_sync(elsewhere)
    await cluster.stop()


def test_a_program_on_trio_that_forgets_to_stop_it_ends_all_the_same() -> None:
    async def forget() -> Cluster:
        return await small().start()

    # A system task that raises would bring down the whole program.
    assert anyio.run(forget, backend="trio").system.ports == {}


@pytest.mark.both_loops
async def test_a_block_may_end_in_another_task_or_says_what_to_use(anyio_backend_name: str) -> None:
    cluster = small()

    async def leave() -> None:
        await cluster.__aexit__(None, None, None)

    async def fail_to_leave() -> None:
        with pytest.raises(RuntimeError, match=r"on trio.*cluster\.stop\(\)"):
            await leave()

    if anyio_backend_name == "trio":
        async with cluster:
            await in_its_own_task(fail_to_leave)
    else:
        await in_its_own_task(cluster.__aenter__)
        await in_its_own_task(cluster.status)
        await in_its_own_task(leave)
    assert cluster.system.ports == {}


@pytest.mark.both_loops
async def test_a_failure_inside_the_cluster_interrupts_its_block() -> None:
    async def fail() -> None:
        raise LookupError("planted")

    async def run() -> None:
        async with small() as cluster:
            cluster.actor.spawn(fail)
            await anyio.sleep_forever()

    with pytest.raises(LookupError, match="planted"):
        await run()
    await anyio.sleep(1)


@pytest.mark.real_time
async def test_a_call_from_another_loop_names_the_remedy() -> None:
    async def watch() -> None:
        async with client.watch("pods") as events:
            await anext(events)

    def elsewhere() -> None:
        for ask in (partial(client.get, "namespaces", "default"), watch):
            with pytest.raises(RuntimeError, match="same loop_scope"):
                anyio.run(ask)

    async with small() as cluster:
        client = cluster.client
        await anyio.to_thread.run_sync(elsewhere)


@pytest.mark.parametrize(
    ("part", "address"),
    [("master.run_member", "store/1"), ("node.run_kubelet", "kubelet/node-1")],
)
async def test_a_start_that_keeps_crashing_names_the_cause(
    part: str, address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def crash(*_: object, **__: object) -> None:
        raise AttributeError("planted")

    monkeypatch.setattr(f"kube_actors.cluster.{part}", crash)
    with pytest.raises(NotReady, match=f"cannot start: {address} crashed with AttributeError: pl"):
        await small(ready_timeout_s=3600).start()
