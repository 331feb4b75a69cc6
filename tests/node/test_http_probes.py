"""Probes and hooks against a real server, over HTTP and HTTPS."""

import random
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

import anyio
import pytest
from anyio.abc import ByteStream, SocketAttribute
from anyio.streams.tls import TLSListener

from kube_actors.apiserver.who import create_authority, issue_server, server_context
from kube_actors.node.probes import ProbeFailed, perform
from kube_actors.node.runtimes import SimulatedRuntime

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
ANSWERS = {
    "/ill": b"HTTP/1.1 500 No\r\n\r\n",
    "/early": b"HTTP/1.1 103 Soon\r\n\r\nHTTP/1.1 500 No\r\n\r\n",
    "/to-ill": b"HTTP/1.1 302 Found\r\nLocation: ill\r\n\r\n",
    "/to-well": b"HTTP/1.1 301 Moved\r\nLocation: /\r\n\r\n",
    "/circle": b"HTTP/1.1 302 Found\r\nLocation: /circle\r\n\r\n",
    "/away": b"HTTP/1.1 302 Found\r\nLocation: http://0.0.0.0/\r\n\r\ngone",
    "/astray": b"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:x/\r\n\r\n",
    "/rubbish": b"SSH-2.0\r\n\r\n",
    "/silent": b"",
}


class Server:
    def __init__(self, scheme: str, port: int) -> None:
        self.target, self.heard = {"scheme": scheme, "port": port}, [""]

    async def serve(self, stream: ByteStream) -> None:
        async with stream:
            self.heard = (await stream.receive()).decode().splitlines()
            answer = ANSWERS.get(self.heard[0].split()[1], b"HTTP/1.0 200 OK\r\n\r\n")
            with suppress(anyio.BrokenResourceError):
                await stream.send(answer)

    async def ask(self, path: str, *, hook: bool = False, **more: Any) -> str:
        action = {"httpGet": {**self.target, "path": path, **more}}
        runtime = SimulatedRuntime(random.Random(1))
        return await perform(action, {}, "", "127.0.0.1", runtime, 60, hook=hook)


@asynccontextmanager
async def serving(scheme: str = "HTTP") -> AsyncIterator[Server]:
    listener: Any = await anyio.create_tcp_listener(local_host="127.0.0.1")
    server = Server(scheme, listener.extra(SocketAttribute.local_port))
    if scheme == "HTTPS":
        given: Any = {"now_s": time.time(), "entropy": random.Random(1).randbytes}
        authority = create_authority("a", **given)
        pair = issue_server(authority, "b", ["other"], **given)
        context = server_context(pair, authority.certificate_pem)
        listener = TLSListener(listener, context, standard_compatible=False)
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(listener.serve, server.serve)
        yield server
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize("scheme", ["HTTP", "HTTPS"])
async def test_redirects_are_followed_on_the_host_and_warned_of_beyond(scheme: str) -> None:
    async with serving(scheme) as server:
        assert await server.ask("/") == await server.ask("/to-well") == ""
        assert await server.ask("/away") == "Probe terminated redirects, Response body: gone"
        for path, why in (
            ("/ill", "statuscode: 500"),
            ("/early", "statuscode: 500"),
            ("/to-ill", "statuscode: 500"),
            ("/circle", "stopped after 10 redirects"),
            ("/astray", "Port could not be cast"),
            ("/rubbish", "illegal status line"),
            ("/silent", "EOF"),
        ):
            with pytest.raises(ProbeFailed, match=why):
                await server.ask(path)


async def test_a_hook_is_content_with_any_answer_but_not_with_none() -> None:
    async with serving() as server:
        assert await server.ask("/ill", hook=True) == ""
        assert "User-Agent: kube-lifecycle/1.36" in server.heard
        with pytest.raises(ProbeFailed, match="EOF"):
            await server.ask("/silent", hook=True)


async def test_the_request_is_well_formed_whatever_the_pod_says() -> None:
    given = (("host", "web"), ("Accept", ""), ("X", "1"), ("X", "2"), ("Content-Length", "9"))
    async with serving() as server:
        await server.ask("a b?c=é", httpHeaders=[{"name": n, "value": v} for n, v in given])
        assert server.heard == [
            "GET /a%20b?c=%C3%A9 HTTP/1.1",
            "host: web",
            "User-Agent: kube-probe/1.36",
            "X: 1",
            "X: 2",
            "Connection: close",
            "",
        ]
        with pytest.raises(ProbeFailed, match="Illegal header value"):
            await server.ask("/", httpHeaders=[{"name": "X", "value": "1\r\nY: 2"}])
