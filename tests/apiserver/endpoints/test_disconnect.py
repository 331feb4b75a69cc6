"""A long answer learns that its client has left, on real sockets, with no task until then."""

import asyncio
import contextvars
import os
import ssl
import time
from typing import Any

import anyio
import pytest

from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from kube_actors.apiserver.endpoints.disconnect import DisconnectScope
from tests.apiserver.http.loopback import dial, served, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]

GET = b"GET / HTTP/1.1\r\nHost: h\r\n\r\n"


def is_whole(data: bytes) -> bool:
    return data.endswith(b"0\r\n\r\n")


class Waiting:
    """Sends a head, and the end when it is told to or its client has left."""

    def __init__(self) -> None:
        self.began, self.enough, self.ended = anyio.Event(), anyio.Event(), anyio.Event()
        self.tasks_added = 0

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"", "more_body": True})
        before = len(anyio.get_running_tasks())
        async with DisconnectScope(scope, receive):
            self.tasks_added = len(anyio.get_running_tasks()) - before
            self.began.set()
            await self.enough.wait()
        self.ended.set()
        await send({"type": "http.response.body", "body": b""})


async def test_a_silent_client_costs_no_task_and_is_missed_when_it_leaves(
    anyio_backend_name: str,
) -> None:
    app = Waiting()
    async with served(app) as port:
        async with await dial(port) as stream:
            await stream.send(GET)
            await app.began.wait()
            assert app.tasks_added == (anyio_backend_name == "trio")
        with anyio.fail_after(10):
            await app.ended.wait()


def test_it_is_missed_on_a_loop_that_anyio_has_not_started() -> None:
    leaving = test_a_silent_client_costs_no_task_and_is_missed_when_it_leaves("asyncio")
    contextvars.Context().run(asyncio.run, leaving)


async def test_nobody_listens_at_a_connection_whose_answer_has_ended(caplog: Any) -> None:
    app, second = Waiting(), anyio.Event()

    async def lingering(scope: Any, receive: Any, send: Any) -> None:
        await app(scope, receive, send)
        await second.wait()

    async with served(lingering) as port, await dial(port) as stream:
        app.enough.set()
        await stream.send(GET)
        assert (await until(stream, is_whole)).startswith(b"HTTP/1.1 200")
        await stream.send(GET)
        await anyio.wait_all_tasks_blocked()
        second.set()
        assert (await until(stream, is_whole)).startswith(b"HTTP/1.1 200")
    assert [each.getMessage() for each in caplog.records if each.levelname == "ERROR"] == []


async def test_a_body_that_never_comes_is_still_waited_for_only_so_long() -> None:
    app = Waiting()
    async with served(app, body_timeout_s=0.05) as port, await dial(port) as stream:
        await stream.send(b"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\n")
        with anyio.fail_after(10):
            await app.ended.wait()


async def test_a_closing_alert_that_came_with_the_request_is_not_overlooked() -> None:
    authority = create_authority("ca", now_s=time.time(), entropy=os.urandom)
    pair = issue_server(authority, "api", ["127.0.0.1"], now_s=time.time(), entropy=os.urandom)
    trusting = ssl.create_default_context(cadata=authority.certificate_pem.decode())
    came, goes, app = ssl.MemoryBIO(), ssl.MemoryBIO(), Waiting()
    tls = trusting.wrap_bio(came, goes, server_hostname="127.0.0.1")
    async with served(app, tls=server_context(pair, None)) as port, await dial(port) as stream:
        while True:
            try:
                tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                await stream.send(goes.read())
                came.write(await stream.receive())
        tls.write(GET)
        with pytest.raises(ssl.SSLWantReadError):
            tls.unwrap()
        await stream.send(goes.read())
        with anyio.fail_after(10):
            await app.ended.wait()
