"""What a simulated node takes of the event loop: counted, not weighed."""

import asyncio
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster import NotReady, launch, readiness
from tests.cluster.few_controllers import only

pytestmark = [pytest.mark.anyio]


def simulated(nodes: int) -> Cluster:
    return Cluster(nodes=nodes, masters=1, runtime="simulated", listen=None)


@pytest.mark.system
async def test_an_idle_node_has_no_task() -> None:
    counts = []
    for nodes in (1, 6):
        async with simulated(nodes):
            await anyio.sleep(1)
            # An apiserver keeps a few of those that it once needed together.
            names = [task.name or "" for task in anyio.get_running_tasks()]
            counts.append(sum(not name.startswith("apiserver/") for name in names))
    assert counts[1] == counts[0]


@pytest.mark.system
@pytest.mark.both_loops
async def test_many_nodes_end_in_as_many_turns_of_the_loop_as_few() -> None:
    async def count(turns: list[int]) -> None:
        while True:
            await anyio.lowlevel.checkpoint()
            turns[-1] += 1

    turns: list[int] = []
    for nodes in (1, 31):
        turns.append(0)
        async with anyio.create_task_group() as tasks:
            async with simulated(nodes):
                tasks.start_soon(count, turns)
            tasks.cancel_scope.cancel()
    assert turns[1] < turns[0] + 30


async def test_nodes_of_later_waves_wait_for_the_masters_and_are_ready_with_the_cluster() -> None:
    cluster, waiting = simulated(40), []

    async def count() -> None:
        while cluster._run is None:
            await anyio.lowlevel.checkpoint()
        waiting.append(sum(name.startswith("node/") for name in cluster.faults.machines))

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(count)
        async with cluster:
            nodes = (await cluster.status())["nodes"]
    assert waiting == [16]
    assert [node["ready"] for node in nodes.values()] == [True] * 40


@pytest.mark.system
@pytest.mark.both_loops
async def test_the_time_that_waves_keep_the_process_busy_does_not_count(
    anyio_backend: tuple[str, dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    start = launch._start_node

    def slow(*given: Any) -> None:
        start(*given)
        if anyio_backend[0] == "trio":
            anyio_backend[1]["clock"].jump(0.2)
        else:
            asyncio.get_running_loop()._virtual_s += 0.2  # type: ignore[attr-defined]

    monkeypatch.setattr(launch, "_start_node", slow)
    async with Cluster(
        1, 80, runtime="simulated", listen=None, ready_timeout_s=5, controllers=only()
    ):
        pass


@pytest.mark.system
async def test_time_that_runs_out_while_nodes_are_read_says_so(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(readiness, "_nodes_missing", lambda *_: anyio.sleep_forever())
    with pytest.raises(NotReady, match="30 s: the nodes"):
        async with simulated(1):
            pass
