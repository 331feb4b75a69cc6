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

from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from kube_actors.node.probes import ProbeErrored, ProbeFailed, run_hook, run_probe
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
    "/nowhere": b"HTTP/1.1 302 Found\r\n\r\n",
    "/cut": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok",
    "/cut-ill": b"HTTP/1.1 500 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n",
    "/cut-late": b"HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n" + b"x" * 10240,
    "/long-head": b"HTTP/1.1 200 OK\r\nX: " + b"x" * 200_000 + b"\r\n\r\n",
    "/open": b"",
    "/open-short": b"HTTP/1.1 200 OK\r\n\r\n" + b"x" * 10239,
    "/open-long": b"HTTP/1.1 200 OK\r\n\r\n" + b"x" * 10240,
}


class Server:
    def __init__(self, scheme: str, port: int) -> None:
        self.target, self.heard, self.requests = {"scheme": scheme, "port": port}, [""], 0

    async def serve(self, stream: ByteStream) -> None:
        async with stream:
            request = await stream.receive()
            if not request.startswith(b"GET"):
                await stream.send(b"HTTP/1.1 400 Bad Request\r\n\r\n")
                return
            self.heard = request.decode().splitlines()
            self.requests += 1
            path = self.heard[0].split()[1]
            with suppress(anyio.BrokenResourceError):
                await stream.send(ANSWERS.get(path, b"HTTP/1.0 200 OK\r\n\r\n"))
                if path.startswith("/open"):
                    await anext(stream, b"")

    async def ask(
        self, path: str, *, hook: bool = False, timeout_s: float = 60, **more: Any
    ) -> str:
        action = {"httpGet": {**self.target, "path": path, **more}}
        run, runtime = run_hook if hook else run_probe, SimulatedRuntime(random.Random(1))
        return await run(action, {}, "", "127.0.0.1", runtime, timeout_s)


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


@pytest.mark.parametrize("alert", ["", "15030300020100"], ids=["bare", "close_notify"])
async def test_a_server_that_closes_during_the_handshake_is_an_eof(alert: str) -> None:
    async def close(stream: ByteStream) -> None:
        async with stream:
            await stream.receive()
            await stream.send(bytes.fromhex(alert))

    listener = await anyio.create_tcp_listener(local_host="127.0.0.1")
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(listener.serve, close)
        with pytest.raises(ProbeFailed, match=r'/": EOF$'):
            await Server("HTTPS", listener.extra(SocketAttribute.local_port)).ask("/")
        tasks.cancel_scope.cancel()


async def test_a_hook_is_content_with_any_answer_but_not_with_none() -> None:
    async with serving() as server:
        assert await server.ask("/ill", hook=True) == ""
        assert "User-Agent: kube-lifecycle/1.37" in server.heard
        with pytest.raises(ProbeFailed, match="EOF"):
            await server.ask("/silent", hook=True)


async def test_an_https_hook_falls_back_to_http_without_its_credentials() -> None:
    given: Any = {"scheme": "HTTPS", "httpHeaders": [{"name": "authorization", "value": "secret"}]}
    async with serving() as server:
        assert await server.ask("/", hook=True, **given) == (
            f"request to HTTPS lifecycle hook 127.0.0.1:{server.target['port']} got HTTP response, "
            "retry with HTTP succeeded"
        )
        assert "secret" not in "".join(server.heard)
        with pytest.raises(ProbeFailed, match="server gave HTTP response to HTTPS client"):
            await server.ask("/", **given)


@pytest.mark.parametrize("scheme", ["HTTP", "HTTPS"])
async def test_ten_kilobytes_of_a_body_are_read_and_an_error_in_them_is_retried(
    scheme: str,
) -> None:
    async with serving(scheme) as server:
        for path in ("/cut-late", "/open-long", "/long-head"):
            assert await server.ask(path) == ""
        assert await server.ask("/nowhere") == "Probe terminated redirects, Response body: "
        assert await server.ask("/cut", hook=True) == ""
        for path in ("/cut", "/cut-ill"):
            server.requests = 0
            with pytest.raises(ProbeErrored, match=r"^unexpected EOF$") as raised:
                await server.ask(path)
            assert (raised.value.state, server.requests) == ("failure", 3)
        with pytest.raises(ProbeFailed):
            await server.ask("/ill")
        assert server.requests == 4


async def test_a_timeout_is_a_failure_before_the_headers_and_an_error_after_them() -> None:
    async with serving() as server:
        with pytest.raises(ProbeFailed, match=r'/open": context deadline .* awaiting headers'):
            await server.ask("/open", timeout_s=0.05)
        with pytest.raises(ProbeErrored, match="while reading body"):
            await server.ask("/open-short", timeout_s=0.5)


async def test_the_request_is_well_formed_whatever_the_pod_says() -> None:
    given = (("host", "web"), ("Accept", ""), ("X", "1"), ("X", "2"), ("Content-Length", "9"))
    async with serving() as server:
        await server.ask("a b?c=é", httpHeaders=[{"name": n, "value": v} for n, v in given])
        assert server.heard == [
            "GET /a%20b?c=é HTTP/1.1",
            "Host: web",
            "User-Agent: kube-probe/1.37",
            "X: 1",
            "X: 2",
            "Connection: close",
            "",
        ]
        with pytest.raises(ProbeFailed, match='invalid header field value for "X"'):
            await server.ask("/", httpHeaders=[{"name": "X", "value": "1\r\nY: 2"}])


async def test_a_grpc_probe_dials_until_its_timeout() -> None:
    async with serving() as server:
        port = server.target["port"]
    runtime = SimulatedRuntime(random.Random(1))
    text = f'timeout: failed to connect service "127.0.0.1:{port}" within 0.2s: context deadline'
    with pytest.raises(ProbeFailed, match=text):
        await run_probe({"grpc": {"port": port}}, {}, "", "127.0.0.1", runtime, 0.2)
