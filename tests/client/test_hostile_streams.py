"""A pod that answers HTTP badly, a path or header that is a stranger's, a caller that leaves."""

import asyncio
import os
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.apiserver.auth.pki import create_authority
from kube_actors.client import ApiRequest, Client
from kube_actors.client.streaming import commands
from kube_actors.client.streaming.stream import open_api_stream
from tests.client.test_streaming import ask, mirror
from tests.cluster.few_controllers import only

LIAR = r"""
import os, socket, ssl, threading

def endless(head, more):
    yield head
    while True:
        yield more * 4096

def serve(peer):
    if secure := peer.recv(1, socket.MSG_PEEK) == b"\x16":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(PEM)
        peer = context.wrap_socket(peer, server_side=True)
    path = peer.recv(65536).split()[1]
    if path == b"/silent":
        print("asked", flush=True)
        peer.recv(1)
        return print("left", flush=True)
    ok, chunked = b"HTTP/1.1 200 OK\r\nx-b: b\r\n", b"transfer-encoding: chunked\r\n\r\n"
    for piece in {
        b"/head": endless(ok, b"x-a: a\r\n"),
        b"/tail": endless(ok + chunked + b"1\r\na\r\n0\r\n", b"x-a: a\r\n"),
        b"/error": endless(b"HTTP/1.1 500 No\r\n\r\n", b"no"),
        b"/hints": [b"HTTP/1.1 103 Early Hints\r\nlink: a\r\n\r\n", ok + b"\r\nlate"],
        b"/garbled": [ok + chunked],
    }[path]:
        peer.sendall(piece)
    if secure:
        os.write(peer.fileno(), b"\x17\x03\x03\x00\x20" + bytes(32))
        peer.recv(1)
    peer.close()

listener = socket.create_server((os.environ["POD_IP"], 8080))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
"""


def liar() -> str:
    pair = create_authority("liar", now_s=1e9, entropy=os.urandom)
    return f"open(PEM := 'pem', 'wb').write({pair.key_pem + pair.certificate_pem!r})\n{LIAR}"


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("way", ["channel", "kubeconfig"])
async def test_what_a_pod_answers_ends_one_request_at_most(way: str, tmp_path: Path) -> None:
    async with mirror(way, tmp_path, liar()) as client:
        assert await ask(client, "pod/proxy", "/hints") == (200, "late")
        for where, why in (
            (("pod/https:proxy:8080", "/garbled"), "was interrupted"),
            (("pod/proxy", "/head"), "bytes of headers"),
            (("pod/proxy", "/tail"), "was interrupted"),
            *[(("pod/proxy", "/error"), "nonono")] * (way == "kubeconfig"),
        ):
            with anyio.fail_after(20), pytest.raises(StatusError, match=why):
                await ask(client, *where)


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_what_is_for_a_pod_is_not_for_the_server_of_a_kubeconfig(tmp_path: Path) -> None:
    async with mirror("kubeconfig", tmp_path) as client:
        for path in "/../../../serviceaccounts/default", "/%2e%2e/%2E%2E/../pods", "/a" * 40_000:
            with pytest.raises(StatusError, match="cannot be sent"):
                await ask(client, "pod/proxy", path)
        with pytest.raises(StatusError, match="cannot be sent"):
            await client.get("pods", "..", "default")
        with pytest.raises(StatusError, match="cannot be sent"):
            await ask(client, "pod/proxy", method="GET /")
        # Only who asks through a proxy has a use for a redirect: a watch would seem to have ended.
        moved = ApiRequest("GET", "/api/v1/namespaces/default/pods/proxy/proxy", (("watch", "1"),))
        with pytest.raises(StatusError, match="301"):
            async with open_api_stream(client.transport, moved) as items:
                await anext(items, None)
        for headers, heard in (
            ({"Impersonate-User": "ann"}, None),
            ({"Content-Length": "1"}, None),
            ({"X-A": "a\r\nb: c"}, None),
            ({"X-A": "ä"}, "ä".encode().decode("latin-1")),
        ):
            said = await ask(client, "pod/proxy", method="POST", headers=headers, body=b"hi")
            assert said == (200, f"POST / hi {heard, None}")


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("way", ["channel", "kubeconfig"])
async def test_a_silent_pod_is_left_when_its_client_has(way: str, tmp_path: Path) -> None:
    async with (
        mirror(way, tmp_path, liar()) as client,
        client.pod("proxy").follow_logs() as log,
    ):

        async def hear(word: bytes) -> None:
            with anyio.fail_after(40):
                while word not in await anext(log):
                    pass

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(ask, client, "pod/proxy", "/silent")
            await hear(b"asked")
            tasks.cancel_scope.cancel()
        await hear(b"left")


async def pods(client: Client) -> list[str]:
    found = (await client.list("pods", "default"))["items"]
    return [e["metadata"]["name"] for e in found if "deletionTimestamp" not in e["metadata"]]


async def run(client: Client, name: str) -> None:
    async with client.run_pod(name, "nginx"):
        await anyio.sleep_forever()


@pytest.mark.system
@pytest.mark.anyio
async def test_a_pod_goes_with_who_leaves_while_it_is_made() -> None:
    async with Cluster(1, 0, runtime="simulated", controllers=only()) as cluster:
        await cluster.wait_for("serviceaccount/default", "create")
        for turns in range(60):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(run, cluster.client, f"p{turns}")
                for _ in range(turns):
                    await anyio.lowlevel.checkpoint()
                tasks.cancel_scope.cancel()
        await anyio.sleep(1)
        assert await pods(cluster.client) == []


@pytest.mark.anyio
async def test_nobody_waits_for_a_pod_that_was_deleted() -> None:
    async def delete() -> None:
        await cluster.wait_for("pod/a", "create")
        await cluster.client.delete("pods", "a", "default")

    async with (
        Cluster(1, 0, runtime="simulated", controllers=only()) as cluster,
        anyio.create_task_group() as tasks,
    ):
        await cluster.wait_for("serviceaccount/default", "create")
        tasks.start_soon(delete)
        with pytest.raises(StatusError, match='"a" not found'):
            await run(cluster.client, "a")


def test_a_copy_that_asyncio_cancels_is_cancelled(monkeypatch: pytest.MonkeyPatch) -> None:
    reading, done = threading.Event(), threading.Event()

    def slow(*_: object) -> Iterator[bytes]:
        reading.set()
        done.wait(20)
        yield b""

    async def cancel() -> None:
        begin: Any = None
        task = asyncio.create_task(commands.copy_in(begin, Path("a"), "/a"))
        await asyncio.to_thread(reading.wait)
        task.cancel()
        await anyio.wait_all_tasks_blocked()
        done.set()
        with suppress(asyncio.CancelledError):
            await task

    monkeypatch.setattr(commands, "packed", slow)
    asyncio.run(cancel())
