"""Flows share the loop. Nothing is timed: answers are counted, and the loop's turns."""

from collections import Counter
from typing import Any

import anyio
import pytest
from anyio.lowlevel import checkpoint

from kube_actors.apiserver import create_app
from kube_actors.apiserver.endpoints.loop_budget import LATELY_S, TURNS, FlowPacer
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.endpoints.test_in_flight import MAPS, open_to_all
from tests.apiserver.world import config_map, world

pytestmark = pytest.mark.anyio


async def answered(app: Any, **connections: int) -> Counter[str]:
    """Have each user ask again and again on so many connections; count after the first wave."""
    order: list[str] = []
    first = sum(connections.values())

    async def ask(name: str) -> None:
        certificate = {"common_name": name, "organizations": ()}
        extensions = {"kube_actors.client_certificate": certificate}
        while len(order) < 2 * first + 400:
            assert (
                await Exchange("GET", f"{MAPS}/a", extensions=extensions).run(app)
            ).status == 200
            order.append(name)

    async with anyio.create_task_group() as tasks:
        for name, count in connections.items():
            for _ in range(count):
                tasks.start_soon(ask, name)
    return Counter(order[2 * first : 2 * first + 400])


@pytest.mark.system
@pytest.mark.parametrize("modest", [2, 10, 40])
async def test_a_greedy_user_leaves_another_his_share(modest: int) -> None:
    async with world() as w:
        await w.ok("POST", *open_to_all())
        await w.ok("POST", MAPS, config_map("a"))
        found = await answered(create_app(w.server), greedy=150, modest=modest)
    assert min(found["modest"], found["greedy"]) > 100


async def begun_within(pace: FlowPacer, turns: int, count: int, **options: bool) -> int:
    """Say how many of ``count`` requests that never end are begun within so many turns."""
    begun: list[None] = []

    async def begin() -> None:
        await pace.begin("greedy", **options)
        begun.append(None)

    async with anyio.create_task_group() as tasks:
        for _ in range(count):
            tasks.start_soon(begin)
        for _ in range(turns):
            await checkpoint()
        tasks.cancel_scope.cancel()
    for _ in begun:
        pace.end("greedy")
    return len(begun)


async def test_only_who_is_ahead_of_somebody_is_held_back() -> None:
    pace = FlowPacer()
    assert await begun_within(pace, 3, 50) == 50
    for _ in range(5):
        await pace.begin("modest", exempt=True)
    assert await begun_within(pace, 3, 50) == 5
    assert await begun_within(pace, 3, 50, exempt=True) == 50
    for _ in range(5):
        pace.end("modest")
    # His next request may be on its way.
    assert await begun_within(pace, 3, 50) == 2
    await anyio.sleep(2 * LATELY_S)
    assert await begun_within(pace, 3, 50) == 50


async def test_requests_that_wait_for_something_else_keep_nobody_waiting() -> None:
    pace = FlowPacer()
    await pace.begin("modest")
    assert await begun_within(pace, 50 * (TURNS + 2), 50) == 50
