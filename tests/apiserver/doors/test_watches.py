"""Watches of the channel door, which have no task of their own."""

from contextlib import AsyncExitStack
from typing import Any

import anyio
import pytest

from kube_actors.client import ApiRequest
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
