"""Watches of the channel door, which have no task of their own."""

from contextlib import AsyncExitStack
from typing import Any

import anyio
import pytest

from kube_actors.actor import Actor, MalformedMessage, ReadMetrics
from kube_actors.client import ApiRefused, ApiRequest
from tests.apiserver.world import MAPS, MASTERS, Events, World, config_map, fill, world

pytestmark = pytest.mark.anyio


def unread(w: World, timeout_s: int = 1000) -> Any:
    query = (("watch", "1"), ("timeoutSeconds", str(timeout_s)))
    request = ApiRequest("GET", MAPS, query, user="admin", groups=MASTERS)
    return w.client.stream("apiserver/1", request, credit=1)


def watchers(w: World) -> int:
    return w.server.cache.resource("", "configmaps").watcher_count


async def test_a_hundred_watches_hear_of_a_change_without_a_task_each() -> None:
    async with world() as w, AsyncExitStack() as stack:
        before, streams = len(anyio.get_running_tasks()), []
        for _ in range(100):
            query = {"resourceVersion": str(w.server.cache.revision)}
            streams.append(await stack.enter_async_context(w.watch(MAPS, query)))
            await anyio.wait_all_tasks_blocked()
        await w.ok("POST", MAPS, config_map("a"))
        for stream in streams:
            assert await Events(stream).names(1) == [("ADDED", "a")]
        assert len(anyio.get_running_tasks()) < before + 10


async def test_who_stands_in_the_line_behind_readers_without_credit_is_not_kept_waiting() -> None:
    async with world() as w, AsyncExitStack() as stack:
        for _ in range(3):
            await stack.enter_async_context(unread(w))
        query = {"resourceVersion": str(w.server.cache.revision)}
        events = Events(await stack.enter_async_context(w.watch(MAPS, query)))
        for name in "abc":
            await w.ok("POST", MAPS, config_map(name))
            with anyio.fail_after(1):
                assert await events.names(1) == [("ADDED", name)]


async def test_a_watch_that_waits_for_credit_ends_with_its_time_all_the_same() -> None:
    async with world() as w, unread(w, timeout_s=2) as stream:
        await fill(w, 3)
        assert watchers(w) == 1
        await anyio.sleep(3)
        assert watchers(w) == 0
        with anyio.fail_after(1):
            assert len([batch async for batch in stream]) == 1


async def test_a_silent_watch_whose_reader_has_left_is_swept() -> None:
    async with world() as w:
        async with unread(w):
            await anyio.sleep(1)
            assert watchers(w) == 1
        await anyio.sleep(6)
        assert watchers(w) == 0


async def test_watches_end_with_their_apiserver() -> None:
    async with world() as w, unread(w):
        await anyio.sleep(1)
        w.supervisor.kill("apiserver/1")
        await anyio.wait_all_tasks_blocked()
        assert watchers(w) == 0


def of_proxy(actor: Actor, path: str = "/api/v1/services") -> Any:
    query = (("watch", "1"), ("timeoutSeconds", "100"))
    request = ApiRequest("GET", path, query, user="system:kube-proxy")
    return actor.stream("apiserver/1", request)


async def refusal(stream: Any) -> ApiRefused | None:
    """Return why a stream is refused; None if it lasts."""
    try:
        with anyio.move_on_after(0.1):
            async for _ in stream:
                pass
    except ApiRefused as refused:
        return refused
    return None


def node_of(address: str) -> str:
    return address.split("/")[1] if address.startswith("proxy/") else ""


async def test_a_node_holds_only_so_many_streams_under_whichever_addresses() -> None:
    async with world(node_of=node_of, node_streams_max=3) as w, AsyncExitStack() as stack:

        async def opened(address: str) -> ApiRefused | None:
            actor = await stack.enter_async_context(w.client.runtime.client(address))
            return await refusal(await stack.enter_async_context(of_proxy(actor)))

        assert [await opened(f"proxy/n1/{number}") for number in range(3)] == [None] * 3
        refused = await opened("proxy/n1/3")
        assert refused is not None
        assert refused.status == 429
        assert b"the node n1 has 3 streams open" in refused.body
        assert await opened("proxy/n2") is None
        assert [await opened(f"controller/{number}") for number in range(5)] == [None] * 5
        await anyio.sleep(100)
        assert await opened("proxy/n1/4") is None


async def test_a_nodes_stream_counts_for_as_long_as_it_costs() -> None:
    async with (
        world(node_of=node_of, node_streams_max=1) as w,
        w.client.runtime.client("proxy/n1") as actor,
    ):

        async def status(*path: str) -> int:
            async with of_proxy(actor, *path) as stream:
                refused = await refusal(stream)
                return refused.status if refused else 200

        assert [await status(MAPS), await status(), await status()] == [403, 200, 429]
        await anyio.sleep(6)
        assert await status() == 200


async def test_what_is_no_request_is_refused_and_not_kept() -> None:
    async with world() as w:
        with pytest.raises(MalformedMessage, match="ReadMetrics is not a request"):
            await w.client.call("apiserver/1", ReadMetrics())
        with pytest.raises(MalformedMessage, match="ReadMetrics is not a request"):
            async with w.client.stream("apiserver/1", ReadMetrics()) as items:
                await anext(items)


async def test_a_node_that_floods_the_door_leaves_room_for_the_others() -> None:
    statuses: dict[str, list[int]] = {}

    async def ask(actor: Actor) -> None:
        request = ApiRequest("GET", "/api/v1/services", user="system:kube-proxy")
        answer = await actor.call("apiserver/1", request)
        statuses.setdefault(actor.address, []).append(answer.status)

    async with (
        world(node_of=node_of, in_flight_max=8) as w,
        w.client.runtime.client("proxy/n1") as flooding,
        w.client.runtime.client("proxy/n2") as modest,
    ):
        w.network.partition(("apiserver/1",), ("store/1",))
        async with anyio.create_task_group() as tasks:
            for _ in range(20):
                tasks.start_soon(ask, flooding)
            await anyio.sleep(0.01)
            tasks.start_soon(ask, modest)
        w.network.heal()
        await ask(flooding)
    assert statuses == {"proxy/n1": [429] * 16 + [200] * 5, "proxy/n2": [200]}
