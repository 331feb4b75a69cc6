"""Long answers leave in pieces, made as they are read; who does not read is dropped in time."""

import socket
import tracemalloc
from typing import Any

import anyio
import orjson
import pytest
from anyio.abc import SocketAttribute, SocketStream

from kube_actors.api.manifest import decode_yaml
from kube_actors.apiserver import create_app, protobuf
from kube_actors.apiserver.http import Drain
from kube_actors.apiserver.verbs import lists
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.endpoints.test_in_flight import MAPS, Site, head, site
from tests.apiserver.http.loopback import answer, converse, dial, until
from tests.apiserver.world import config_map

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

TABLE = "Accept: application/json;as=Table;v=v1;g=meta.k8s.io"
PARTIAL = "Accept: application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
BINARY, YAML = f"Accept: {protobuf.MEDIA_TYPE}", "Accept: application/yaml"


async def fill(s: Site, count: int, size: int) -> None:
    for number in range(count):
        await s.world.ok("POST", MAPS, config_map(f"c{number:03}", key="v" * size))


def unchunked(data: bytes) -> list[bytes]:
    """Return the chunks of a response's body, all of which must be there."""
    fields, _, rest = data.partition(b"\r\n\r\n")
    assert b"transfer-encoding: chunked" in fields
    chunks: list[bytes] = []
    while True:
        size, _, rest = rest.partition(b"\r\n")
        length = int(size, 16)
        assert rest[length : length + 2] == b"\r\n"
        if not length:
            assert rest == b"\r\n"
            return chunks
        chunks.append(rest[:length])
        rest = rest[length + 2 :]


@pytest.mark.parametrize("accept", ["Accept: application/json", TABLE, PARTIAL])
async def test_a_long_list_comes_in_pieces_and_is_the_same(accept: str) -> None:
    async with site() as s:
        await fill(s, 40, 5000)
        found = await converse(s.port, head("GET", MAPS, "a", accept, "Connection: close"))
        chunks = unchunked(found)
        assert len(chunks) > 1
        whole = await s.world.ok("GET", MAPS, accept=accept.partition(": ")[2])
        rows = "rows" if accept == TABLE else "items"
        got = orjson.loads(b"".join(chunks))
        for row in (*got.get("rows", ()), *whole.get("rows", ())):
            # Its age goes on.
            row["cells"].pop()
        assert got == whole
        assert len(got[rows]) >= 40


@pytest.mark.parametrize("kept", [0, 100_000, 1 << 30])
async def test_a_long_list_in_protobuf_is_the_same_however_much_of_it_was_kept(
    kept: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lists, "KEPT_BYTES_MAX", kept)
    async with site() as s:
        await fill(s, 60, 5000)
        found = await converse(s.port, head("GET", MAPS, "a", BINARY, "Connection: close"))
        whole = await s.world.ok("GET", MAPS)
        assert b"".join(unchunked(found)) == protobuf.encode(whole)


async def test_a_long_list_in_yaml_is_one_document() -> None:
    async with site() as s:
        for number in range(40):
            # Such a text, at the end of a document, is followed by a mark.
            made = config_map(f"c{number:03}", key="v" * 5000 + "\n\n")
            await s.world.ok("POST", MAPS, made)
        found = await converse(s.port, head("GET", MAPS, "a", YAML, "Connection: close"))
        assert b"content-type: application/yaml" in found
        assert decode_yaml(b"".join(unchunked(found))).value == await s.world.ok("GET", MAPS)


@pytest.mark.system
@pytest.mark.parametrize("accept", ["Accept: application/json", TABLE, BINARY, YAML])
async def test_readers_who_stall_have_no_list_of_their_own_in_any_syntax(
    accept: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lists, "KEPT_BYTES_MAX", 1_000_000)
    headers = [(b"accept", accept.partition(": ")[2].encode())]
    begun, waiting = anyio.create_memory_object_stream[int](8)
    async with site() as s, begun, waiting, anyio.create_task_group() as readers:
        await fill(s, 100, 60_000)
        app = create_app(s.world.server)

        async def never_read(scope: Any, receive: Any, _: Any) -> None:
            async def send(message: Any) -> None:
                if message["type"] == "http.response.start":
                    assert message["status"] == 200
                else:
                    await begun.send(1)
                    await anyio.sleep_forever()

            await app(scope, receive, send)

        await Exchange("GET", f"{MAPS}/c000", headers=headers).run(app)
        tracemalloc.start()
        try:
            for _ in range(8):
                readers.start_soon(Exchange("GET", MAPS, headers=headers).run, never_read)
            for _ in range(8):
                await waiting.receive()
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        readers.cancel_scope.cancel()
    assert peak < 100 * 60_000


async def test_a_short_list_says_its_length() -> None:
    async with site() as s:
        await fill(s, 2, 10)
        stream = await dial(s.port)
        await stream.send(head("GET", MAPS, "a"))
        status, body = await answer(stream)
        assert (status, orjson.loads(body)["kind"]) == (200, "ConfigMapList")
        await stream.send(head("GET", "/api/v1/namespaces/none/configmaps", "a"))
        status, body = await answer(stream)
        assert (status, orjson.loads(body)["items"]) == (200, [])
        await stream.aclose()


@pytest.mark.system
async def test_a_list_as_it_was_when_it_was_asked_for() -> None:
    async with site() as s:
        await fill(s, 120, 60_000)
        stream = await stalled(s, head("GET", MAPS, "a", "Connection: close"))
        for number in range(120):
            await s.world.ok("DELETE", f"{MAPS}/c{number:03}")
        data = await until(stream, lambda _: False)
        await stream.aclose()
        assert len(orjson.loads(b"".join(unchunked(data)))["items"]) >= 120


def _events(data: bytes) -> int:
    return data.count(b'{"type":"ADDED"')


async def stalled(s: Site, request: bytes) -> SocketStream:
    """Ask, and read nothing of the answer but what the kernel takes for us."""
    stream = await dial(s.port)
    raw: socket.socket = stream.extra(SocketAttribute.raw_socket)
    raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    await stream.send(request)
    while not s.world.server.metrics.exposition().count('verb="LIST"'):
        await anyio.wait_all_tasks_blocked()
    return stream


@pytest.mark.system
async def test_who_does_not_read_is_dropped_in_time() -> None:
    drain = Drain()
    async with site(limits={"send_timeout_s": 0.1, "drain": drain}) as s:
        await fill(s, 120, 60_000)
        stream = await stalled(s, head("GET", MAPS, "a"))
        drain.begin()
        with anyio.fail_after(10):
            await drain.wait_empty()
        await stream.aclose()


@pytest.mark.system
async def test_answers_that_nobody_reads_are_bounded_together() -> None:
    options: dict[str, Any] = {"answers_bytes_max": 200_000}
    async with site(**options) as s:
        await fill(s, 120, 60_000)
        first = await stalled(s, head("GET", MAPS, "a"))
        second = await dial(s.port)
        await second.send(head("GET", MAPS, "b"))
        status, _ = await answer(second)
        assert status == 429
        # What has happened is told in any case.
        body = orjson.dumps(config_map("x", key="v" * 100_000))
        request = head("POST", MAPS, "b", f"Content-Length: {len(body)}", "Connection: close")
        assert (await converse(s.port, request + body)).startswith(b"HTTP/1.1 201")
        await first.aclose()
        with anyio.fail_after(10):
            while status != 200:
                third = await dial(s.port)
                await third.send(head("GET", f"{MAPS}/c000", "b"))
                status, _ = await answer(third)
                await third.aclose()
        await second.aclose()


@pytest.mark.system
async def test_the_first_events_of_a_watch_are_made_as_they_are_read() -> None:
    async with site() as s:
        await fill(s, 120, 60_000)
        stream = await dial(s.port)
        raw: socket.socket = stream.extra(SocketAttribute.raw_socket)
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        await stream.send(head("GET", f"{MAPS}?watch=1", "a"))
        data = await until(stream, lambda data: data.endswith(b"\n\r\n") and _events(data) >= 120)
        assert data.count(b'"name":"c') == 120
        await stream.aclose()
