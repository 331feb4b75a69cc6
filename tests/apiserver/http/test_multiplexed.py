"""HTTP/2: a stock client on a real socket, and a hostile one on virtual time."""

import random
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

import anyio
import httpx
import pytest
from anyio.streams.stapled import StapledObjectStream
from h2 import events
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.settings import SettingCodes

from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from kube_actors.apiserver.auth.pki import client_context
from kube_actors.apiserver.http import Endpoint, Limits
from kube_actors.apiserver.http.multiplexed import serve_connection
from tests.apiserver.http.loopback import GONE, served

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


class App:
    def __init__(self) -> None:
        self.running = self.pieces = 0
        self.headers: list[tuple[bytes, bytes]] = []

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        self.running += 1
        self.headers = scope["headers"]
        try:
            await self.serve(scope["path"], receive, send)
        finally:
            self.running -= 1

    async def serve(self, path: str, receive: Any, send: Any) -> None:
        body, more = b"", True
        while more:
            message = await receive()
            body, more = body + message.get("body", b""), message.get("more_body", False)
        headers = [(b"Connection", b"close")]
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        if path == "/slow":
            await anyio.sleep(10)
        if path == "/watch":
            await receive()
        if path == "/abort":
            raise ConnectionAbortedError
        while path == "/endless":
            self.pieces += 1
            await send({"type": "http.response.body", "body": bytes(50_000), "more_body": True})
        await send({"type": "http.response.body", "body": body})


class Peer:
    def __init__(self, stream: Any) -> None:
        self.stream, self.app, self.h2 = stream, App(), H2Connection()
        self.closers: list[Any] = []
        self.h2.initiate_connection()

    def ask(self, path: str, *more: tuple[str, str], whole: bool = True) -> int:
        number = self.h2.get_next_available_stream_id()
        head = {":method": "POST", ":scheme": "https", ":authority": "a", ":path": path}
        self.h2.send_headers(number, [*head.items(), *more], end_stream=whole)
        return number

    async def hear(self, seconds: float = 1) -> dict[int, int]:
        """Give each stream's status or reason for a reset; 0 is the connection's end."""
        heard: dict[int, int] = {}
        with anyio.move_on_after(seconds), suppress(*GONE):
            await self.stream.send(self.h2.data_to_send())
            while True:
                for event in self.h2.receive_data(await self.stream.receive()):
                    if isinstance(event, events.ResponseReceived):
                        heard[event.stream_id] = int(event.headers[0][1])
                    elif isinstance(event, events.StreamReset) and event.error_code:
                        heard[event.stream_id] = event.error_code
                    elif isinstance(event, events.ConnectionTerminated):
                        heard[0] = 0
        return heard


@asynccontextmanager
async def connected(room: int = 1000, **limits: Any) -> AsyncIterator[Peer]:
    up, down = (anyio.create_memory_object_stream[bytes](4) for _ in range(2))
    async with StapledObjectStream(up[0], down[1]) as ours, anyio.create_task_group() as tasks:
        peer = Peer(ours)
        serve = partial(
            serve_connection,
            endpoint=Endpoint(),
            limits=Limits(**limits),
            room=anyio.Semaphore(room),
        )
        theirs = StapledObjectStream(down[0], up[1])
        tasks.start_soon(
            partial(serve, peer.app, theirs, opened=lambda it: peer.closers.append(it.close))
        )
        yield peer
        tasks.cancel_scope.cancel()


@pytest.mark.real_time
@pytest.mark.parametrize("version", ["HTTP/1.1", pytest.param("HTTP/2", marks=pytest.mark.system)])
async def test_a_client_gets_what_it_negotiates_and_large_bodies_cross_whole(version: str) -> None:
    entropy, now_s = random.Random(1).randbytes, time.time()
    authority = create_authority("test", now_s=now_s, entropy=entropy)
    pair = issue_server(authority, "test", ["127.0.0.1"], now_s=now_s, entropy=entropy)
    trust = client_context(authority.certificate_pem)
    async with (
        served(App(), tls=server_context(pair, None)) as port,
        httpx.AsyncClient(verify=trust, http2=version == "HTTP/2", timeout=60) as client,
    ):
        for body in map(entropy, (0, 1, 16384, 3_000_000)):
            answer = await client.post(f"https://127.0.0.1:{port}/", content=body)
            assert (answer.http_version, answer.content) == (version, body)


async def test_what_goes_wrong_with_one_stream_is_its_own() -> None:
    async with connected(headers_max=5) as peer:
        expected = {
            peer.ask("/abort"): ErrorCodes.INTERNAL_ERROR,
            peer.ask("/a HTTP/1.1"): 400,
            peer.ask("/", *[("a", "b")] * 6): 431,
            peer.ask("/", whole=False): 408,
            peer.ask("/"): 200,
        }
        assert await peer.hear(61) == expected


async def test_trailers_are_no_headers() -> None:
    async with connected() as peer:
        number = peer.ask("/", whole=False)
        peer.h2.send_headers(number, [("authorization", "Bearer x")], end_stream=True)
        assert await peer.hear() == {number: 200}
        assert peer.app.headers == [(b"host", b"a")]


@pytest.mark.parametrize("limit", ["streams_max", "room"])
async def test_requests_count_though_they_are_reset(limit: str) -> None:
    async with connected(**{limit: 3}) as peer:
        for _ in range(50):
            peer.h2.reset_stream(peer.ask("/slow"))
        last = peer.ask("/")
        assert await peer.hear() == {last: ErrorCodes.REFUSED_STREAM}
        assert peer.app.running == 3


@pytest.mark.parametrize(("connections_max", "running"), [(1000, 0), (2, 3)])
async def test_closed_windows_do_not_hold_room_that_is_scarce(
    connections_max: int, running: int
) -> None:
    async with connected(room=4, connections_max=connections_max) as peer:
        peer.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 0})
        for _ in range(3):
            peer.h2.send_data(peer.ask("/", whole=False), b"said back", end_stream=True)
        await peer.hear(5)
        assert peer.app.running == running


async def test_a_watch_ends_with_its_stream_or_connection() -> None:
    async with connected() as peer:
        first, _ = peer.ask("/watch"), peer.ask("/watch")
        assert await peer.hear(1000) == {}
        peer.h2.reset_stream(first)
        await peer.hear()
        assert peer.app.running == 1
        await peer.stream.aclose()
        await anyio.sleep(1)
        assert peer.app.running == 0


async def test_who_opens_no_window_holds_one_piece_and_not_for_ever() -> None:
    async with connected() as peer:
        number = peer.ask("/endless")
        assert await peer.hear(31) == {number: ErrorCodes.INTERNAL_ERROR}
        assert (peer.app.pieces, peer.app.running) == (2, 0)


async def test_who_pings_and_does_not_read_is_not_read() -> None:
    async with connected() as peer:
        taken = 0
        with suppress(anyio.BrokenResourceError):
            while taken < 1000:
                peer.h2.ping(bytes(8))
                await peer.stream.send(peer.h2.data_to_send())
                taken += 1
        assert taken < 50


@pytest.mark.parametrize(
    "rubbish",
    [
        b"\xff\xff\xff" + bytes(6),
        bytes(9),
        b"\0\0\0\1\0\0\0\0\1" + (b"\0\x40\0\x09\0\0\0\0\1" + bytes(16384)) * 5,
        b"".join(b"\0\0\6\4" + bytes(5) + n.to_bytes(2) + bytes(4) for n in range(99, 199)),
        b"".join(b"\0\0\6\4" + bytes(5) + b"\0\1" + n.to_bytes(4) for n in range(100)),
    ],
    ids=[
        "a huge frame",
        "data of no stream",
        "a head without end",
        "unknown settings",
        "sizes of the table",
    ],
)
async def test_rubbish_ends_the_connection(rubbish: bytes) -> None:
    async with connected() as peer:
        await peer.hear()
        await peer.stream.send(peer.h2.data_to_send() + rubbish)
        with anyio.fail_after(1):
            heard = b"".join([each async for each in peer.stream])
        assert heard[-1] == ErrorCodes.PROTOCOL_ERROR


async def test_a_server_that_drains_answers_what_it_has() -> None:
    async with connected() as peer:
        number = peer.ask("/slow")
        await peer.hear()
        peer.closers[0]()
        late = peer.ask("/")
        assert await peer.hear(11) == {number: 200, late: ErrorCodes.REFUSED_STREAM, 0: 0}


async def test_spaces_around_a_value_are_dropped_as_go_sends_them() -> None:
    async with connected() as peer:
        peer.h2.config.normalize_outbound_headers = False
        peer.h2.config.validate_outbound_headers = False
        number = peer.ask("/", ("user-agent", "\te2e -- a test "))
        assert await peer.hear() == {number: 200}
        assert (b"user-agent", b"e2e -- a test") in peer.app.headers
