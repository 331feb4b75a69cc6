"""Requests wait at the door while others are served, and not for ever."""

import anyio
import pytest

from kube_actors.api import BUILTIN, errors
from kube_actors.apiserver.endpoints.priority_and_fairness import WAIT_S, FlowController
from kube_actors.apiserver.flow_control.queues import QueueTicket
from kube_actors.apiserver.request import User
from kube_actors.apiserver.target import Target, parse_target
from tests.apiserver.world import config_map, world

pytestmark = pytest.mark.anyio
MAPS = "/api/v1/namespaces/default/configmaps"


def target(method: str = "GET", path: str = f"{MAPS}/a") -> Target:
    return parse_target(BUILTIN, method, path)


def user(name: str) -> User:
    return User(name, ("system:authenticated",))


async def enter(reception: FlowController, name: str, asked: Target | None = None) -> QueueTicket:
    asked = asked or target()
    return await reception.enter(reception.flow(user(name), asked), asked)


async def fill(reception: FlowController, name: str) -> list[QueueTicket]:
    """Take every seat that there is for a user."""
    turns: list[QueueTicket] = []
    while True:
        with anyio.move_on_after(0.1):
            turns.append(await enter(reception, name))
            continue
        return turns


async def test_who_comes_late_is_served_as_soon_as_somebody_leaves() -> None:
    async with world(seats=30) as w, anyio.create_task_group() as tasks:
        reception = FlowController(w.server)
        turns = await fill(reception, "greedy")
        served: list[str] = []

        async def ask(name: str) -> None:
            turn = await enter(reception, name)
            served.append(name)
            reception.leave(turn)

        for _ in range(20):
            tasks.start_soon(ask, "greedy")
        await anyio.sleep(0.1)
        tasks.start_soon(ask, "modest")
        await anyio.sleep(0.1)
        assert served == []
        reception.leave(turns.pop())
        await anyio.sleep(0.1)
        assert len(served) == 21
        # A flow has a few queues, and each may be ahead by one.
        assert served.index("modest") <= 6
        for turn in turns:
            reception.leave(turn)


async def test_who_waits_too_long_is_told_to_come_again() -> None:
    async with world(seats=30) as w:
        reception = FlowController(w.server)
        turns = await fill(reception, "greedy")
        began_s = anyio.current_time()
        with pytest.raises(errors.StatusError) as refused:
            await enter(reception, "modest")
        assert refused.value.code == 429
        assert anyio.current_time() - began_s == pytest.approx(WAIT_S)
        for turn in turns:
            reception.leave(turn)
        reception.leave(await enter(reception, "modest"))
        assert 'reason="time-out"} 1' in w.server.metrics.exposition()


async def test_a_long_list_takes_more_seats_than_a_short_one() -> None:
    async with world() as w:
        for number in range(150):
            await w.ok("POST", MAPS, config_map(f"m{number}"))
        reception = FlowController(w.server)
        assert (await enter(reception, "a", target(path=MAPS))).width == 2
        assert (await enter(reception, "a", target())).width == 1


async def test_levels_change_with_their_objects() -> None:
    async with world(seats=245) as w:
        reception = FlowController(w.server)
        assert reception.flow(user("a"), target()).schema == "global-default"
        rule = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}
        rules = [{"subjects": [{"kind": "User", "user": {"name": "a"}}], "resourceRules": [rule]}]
        spec = {
            "priorityLevelConfiguration": {"name": "system"},
            "matchingPrecedence": 7,
            "rules": rules,
        }
        path = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
        await w.ok("POST", path, {"metadata": {"name": "mine"}, "spec": spec})
        assert reception.flow(user("a"), target()).schema == "mine"
        assert reception.flow(user("b"), target()).schema == "global-default"
