"""Peers that vanish, dawdle or send too much, on real sockets: they harm themselves, silently."""

import os
import socket
import ssl
import struct
import time
from collections.abc import Iterator
from contextlib import AsyncExitStack
from typing import Any

import anyio
import pytest
from anyio.abc import SocketAttribute, SocketStream
from anyio.streams.tls import TLSStream

from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from kube_actors.apiserver.http import Drain, server
from tests.apiserver.http.loopback import converse, dial, served, until
from tests.apiserver.http.test_http import App

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]

POST = b"POST / HTTP/1.1\r\nHost: h\r\n"
STREAM = b"GET /stream HTTP/1.1\r\nHost: h\r\n\r\n"


class Silence:
    """Streams a head and then nothing; says when it is asked and when it is over."""

    def __init__(self) -> None:
        self.began = anyio.Event()
        self.ended = anyio.Event()

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"", "more_body": True})
        self.began.set()
        try:
            while (await receive())["type"] != "http.disconnect":
                pass
        finally:
            self.ended.set()


@pytest.fixture(autouse=True)
def silence(capfd: pytest.CaptureFixture[str], caplog: Any) -> Iterator[None]:
    """Nothing is logged as a fault and nothing is written to stderr, whatever a peer does."""
    yield
    records = caplog.get_records("call")
    assert [each.getMessage() for each in records if each.levelname != "DEBUG"] == []
    assert capfd.readouterr().err == ""


def reset(stream: SocketStream) -> None:
    """Leave with a RST, as a killed machine's network does."""
    raw: socket.socket = stream.extra(SocketAttribute.raw_socket)
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


async def empty(drain: Drain) -> None:
    """Wait until no connection is left."""
    drain.begin()
    with anyio.fail_after(10):
        await drain.wait_empty()


async def test_a_reset_in_the_middle_of_a_body_is_nobodys_fault() -> None:
    app, drain = App(), Drain()
    async with served(app, drain=drain) as port:
        stream = await dial(port)
        await stream.send(POST + b"Expect: 100-continue\r\nContent-Length: 100\r\n\r\n")
        # The application is reading once it is told to go on.
        assert await until(stream, lambda data: data.endswith(b"\r\n\r\n"))
        await stream.send(b"x" * 10)
        reset(stream)
        await stream.aclose()
        await empty(drain)
    assert app.seen == ["POST /?"]


async def test_a_reset_in_the_middle_of_a_stream_ends_it() -> None:
    app, drain = Silence(), Drain()
    async with served(app, drain=drain) as port:
        stream = await dial(port)
        await stream.send(STREAM)
        await app.began.wait()
        reset(stream)
        await stream.aclose()
        with anyio.fail_after(10):
            await app.ended.wait()
        await empty(drain)


@pytest.mark.parametrize("abruptly", [False, True])
async def test_who_leaves_tls_without_a_word_may_still_be_spoken_to(abruptly: bool) -> None:
    authority = create_authority("ca", now_s=time.time(), entropy=os.urandom)
    names = ["127.0.0.1"]
    pair = issue_server(authority, "api", names, now_s=time.time(), entropy=os.urandom)
    trusting = ssl.create_default_context(cadata=authority.certificate_pem.decode())
    silence, drain = Silence(), Drain()

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await silence(scope, receive, send)
        # As a watch does whose master dies just now.
        await send({"type": "http.response.body", "body": b""})

    tls = server_context(pair, authority.certificate_pem)
    async with served(app, tls=tls, drain=drain) as port:
        plain = await dial(port)
        stream = await TLSStream.wrap(plain, hostname="127.0.0.1", ssl_context=trusting)
        await stream.send(STREAM)
        # What is left unread would make a reset of it.
        await stream.receive()
        if abruptly:
            reset(plain)
        await plain.aclose()
        with anyio.fail_after(10):
            await silence.ended.wait()
        await empty(drain)


async def test_an_answer_that_its_application_cuts_ends_without_its_last_chunk() -> None:
    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"half", "more_body": True})
        raise ConnectionAbortedError("the master died while it was answering")

    async with served(app) as port:
        found = await converse(port, STREAM)
    assert found.endswith(b"4\r\nhalf\r\n")


async def test_a_server_that_is_cancelled_leaves_no_stream_behind() -> None:
    app = Silence()
    async with anyio.create_task_group() as tasks:
        async with served(app) as port:
            stream = await dial(port)
            await stream.send(STREAM)
            await app.began.wait()
        assert app.ended.is_set()
        assert (await until(stream, lambda _: False)).endswith(b"\r\n\r\n")
        await stream.aclose()
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize("rest", [b"x" * 65536, b"GET / HTTP/1.1\r\nHost: h\r\n\r\n" * 4000])
@pytest.mark.parametrize("length", [b"", b"Content-Length: 999999999\r\n"])
async def test_what_is_sent_behind_a_stream_is_bounded(rest: bytes, length: bytes) -> None:
    app = Silence()
    async with served(app, behind_bytes_max=1000) as port:
        stream = await dial(port)
        await stream.send(b"GET /stream HTTP/1.1\r\nHost: h\r\n" + length + b"\r\n")
        await app.began.wait()
        sent = 0
        with anyio.fail_after(30):
            try:
                while sent < 500_000_000:
                    await stream.send(rest)
                    sent += len(rest)
            except anyio.BrokenResourceError, anyio.ClosedResourceError:
                pass
            await app.ended.wait()
        await stream.aclose()
    # What was taken is what the two sockets hold, not what was brought.
    assert sent < 50_000_000


@pytest.mark.parametrize("brought", [b"", b"hal"])
async def test_a_body_that_takes_too_long_is_408(brought: bytes) -> None:
    async with served(App(), body_timeout_s=0.05) as port:
        found = await converse(port, POST + b"Content-Length: 5\r\n\r\n" + brought)
    assert found.startswith(b"HTTP/1.1 408")
    assert b"connection: close" in found


async def test_a_body_that_drips_is_408_as_well() -> None:
    async def drip(stream: SocketStream) -> None:
        try:
            while True:
                await stream.send(b"x")
                await anyio.lowlevel.checkpoint()
        except anyio.BrokenResourceError, anyio.ClosedResourceError:
            pass

    async with (
        served(App(), body_timeout_s=0.2) as port,
        await dial(port) as stream,
        anyio.create_task_group() as tasks,
    ):
        await stream.send(POST + b"Content-Length: 999999999\r\n\r\n")
        tasks.start_soon(drip, stream)
        found = await until(stream, lambda data: b"timed out" in data)
        tasks.cancel_scope.cancel()
    assert found.startswith(b"HTTP/1.1 408")


async def test_a_head_that_takes_too_long_is_408_also_behind_another() -> None:
    async with served(App(), head_timeout_s=0.05) as port:
        assert (await converse(port, b"GET / HT")).startswith(b"HTTP/1.1 408")
        found = await converse(port, b"GET / HTTP/1.1\r\nHost: h\r\n\r\nGET / HT")
    assert found.startswith(b"HTTP/1.1 200")
    assert b"HTTP/1.1 408" in found


async def test_a_broken_body_is_refused_once() -> None:
    async with served(App()) as port:
        found = await converse(
            port, POST + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\na\r\nnonsense"
        )
    assert found.startswith(b"HTTP/1.1 400")
    assert found.count(b"content-length: ") == 1


@pytest.mark.parametrize("secure", [False, True])
async def test_who_says_nothing_makes_room_for_a_newcomer(secure: bool) -> None:
    authority = create_authority("ca", now_s=time.time(), entropy=os.urandom)
    pair = issue_server(authority, "api", ["127.0.0.1"], now_s=time.time(), entropy=os.urandom)
    trusting = ssl.create_default_context(cadata=authority.certificate_pem.decode())
    tls = server_context(pair, None) if secure else None

    async def watching(port: int) -> None:
        stream: Any = await held.enter_async_context(await dial(port))
        if secure:
            stream = await TLSStream.wrap(stream, hostname="127.0.0.1", ssl_context=trusting)
        await stream.send(STREAM)
        assert (await until(stream, lambda data: b"\r\n\r\n" in data)).startswith(b"HTTP/1.1 200")

    async with served(Silence(), tls=tls, connections_max=2) as port, AsyncExitStack() as held:
        await watching(port)
        silent = await held.enter_async_context(await dial(port))
        await watching(port)
        assert await until(silent, lambda _: False) == b""
        # Those two are busy.
        assert await converse(port, STREAM) == b""


async def test_who_makes_room_between_handshake_and_protocol_does_leave(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    negotiated, waits, goes_on = server._negotiated, anyio.Event(), anyio.Event()

    async def slowly(*given: Any) -> Any:
        # As for HTTP/2, which is imported in a thread.
        if not waits.is_set():
            waits.set()
            await goes_on.wait()
        return await negotiated(*given)

    monkeypatch.setattr(server, "_negotiated", slowly)
    app = Silence()
    async with served(app, connections_max=1) as port, await dial(port) as first:
        await first.send(STREAM)
        await waits.wait()
        async with await dial(port) as second:
            await second.send(STREAM)
            await app.began.wait()
            goes_on.set()
            assert await until(first, bool) == b""
