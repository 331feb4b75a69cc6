"""HTTP, WebSockets and TLS between coroutine pods."""

import anyio
import httpx
import pytest
from anyio.streams.tls import TLSStream
from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.responses import PlainTextResponse, StreamingResponse
from starlette.routing import Route, WebSocketRoute
from wsproto import ConnectionType, WSConnection, events

from kube_actors.apiserver.auth import server_context
from tests.cluster.programs.harness import pod, running_pods, service

pytestmark = pytest.mark.anyio

PODS = pod("a"), pod("web"), service("web")


async def test_responses_stream_and_the_app_notices_a_client_that_leaves():
    ended = []

    async def count(request):
        class Ticks:
            def __aiter__(self):
                return self

            async def __anext__(self):
                await anyio.sleep(1)
                ended.append("tick")
                return b"tick"

        return StreamingResponse(Ticks())

    async def poll(request):
        while not await request.is_disconnected():  # noqa: ASYNC110
            await anyio.sleep(0.1)
        ended.append("poll")
        return PlainTextResponse("")

    app = Starlette(routes=[Route("/count", count), Route("/poll", poll)])
    async with running_pods(*PODS, app=app) as (cluster, pods):
        async with httpx.AsyncClient(transport=pods["a"].http.transport()) as client:
            async with client.stream("GET", "http://web/count") as response:
                assert await anext(response.stream._stream) == b"tick"
            with pytest.raises(httpx.ReadTimeout):
                await client.get("http://web/poll")
        await anyio.sleep(5)
        assert ended[-1] == "poll"
        assert await cluster.pod("web").logs() == ""


async def test_a_stream_sends_its_headers_before_its_first_part():
    has_headers = anyio.Event()

    async def events():
        await has_headers.wait()
        yield b"news"

    async def stream(request):
        return StreamingResponse(events())

    app = Starlette(routes=[Route("/", stream)])
    async with (
        running_pods(*PODS, app=app) as (_, pods),
        httpx.AsyncClient(transport=pods["a"].http.transport()) as client,
        client.stream("GET", "http://web/") as response,
    ):
        has_headers.set()
        assert await response.aread() == b"news"


async def test_large_bodies_pass_whether_the_app_echoes_or_ignores_them():
    async def app(scope, receive, send):
        await send({"type": "http.response.start", "status": 200})
        event = {"more_body": scope["path"] == "/echo"}
        while event["more_body"]:
            event = await receive()
            await send({"type": "http.response.body", "body": event["body"], "more_body": True})
        await send({"type": "http.response.body", "body": scope["scheme"].encode()})

    async def pieces():
        yield b"a"
        yield b"b"

    body = bytes(range(256)) * 8192
    async with running_pods(*PODS, app=app) as (_, pods):
        http = pods["a"].http
        assert (await http.post("http://web/echo", body=body)).body == body + b"http"
        assert (await http.post("https://web:80/", body=body)).text == "https"
        assert (await http.request("HEAD", "http://web/")).body == b""
        async with httpx.AsyncClient(transport=http.transport()) as client:
            assert (await client.post("http://web/echo", content=pieces())).text == "abhttp"
            assert (await client.post("http://web/", content=body)).text == "http"
        with pytest.raises(ValueError, match="line break"):
            await http.get("http://web", headers={"a": "b\r\nc: d"})


async def test_a_kept_connection_is_free_during_background_tasks_and_closes_at_sigterm():
    async def page(request):
        await anyio.sleep(0.5)
        return PlainTextResponse(request.client.host, background=BackgroundTask(anyio.sleep, 5))

    async with running_pods(*PODS, app=Starlette(routes=[Route("/", page)])) as (cluster, pods):
        stream = await pods["a"].connect_tcp("web", 80)
        with anyio.fail_after(2):
            for is_last in (False, True):
                await stream.send(b"GET / HTTP/1.1\r\nhost: web\r\n\r\n")
                if is_last:
                    await anyio.sleep(0.1)
                    await cluster.client.delete("pods", "web")
                assert (await stream.receive()).endswith(pods["a"].ip.encode())
            assert await anext(stream, b"") == b""


async def test_websockets_carry_messages_and_close_with_the_reason():
    async def divide(websocket):
        await websocket.accept()
        while text := (await websocket.receive()).get("text"):
            await websocket.send_text(str(6 // int(text)))

    async def talk(container):
        stream, protocol = (
            await container.connect_tcp("web", 80),
            WSConnection(ConnectionType.CLIENT),
        )

        async def exchange(*sent):
            await stream.send(b"".join(map(protocol.send, sent)))
            protocol.receive_data(await stream.receive())
            return next(protocol.events())

        assert isinstance(await exchange(events.Request("web", "/")), events.AcceptConnection)
        return exchange

    async with running_pods(*PODS, app=Starlette(routes=[WebSocketRoute("/", divide)])) as (
        cluster,
        pods,
    ):
        first, second = await talk(pods["a"]), await talk(pods["a"])
        assert (await first(events.TextMessage("2"))).data == "3"
        assert (await first(events.TextMessage("0"))).code == 1011
        assert "ZeroDivisionError" in await cluster.pod("web").logs()
        await cluster.client.delete("pods", "web")
        assert (await second()).code == 1012


async def test_clients_and_probes_use_real_tls_with_a_server_that_has_it():
    async def respond(stream):
        context = server_context(cluster.keys.server, cluster.keys.authority.certificate_pem)
        tls = await TLSStream.wrap(stream, server_side=True, ssl_context=context)
        await tls.receive()
        await tls.send(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecret")

    images = {"tls": lambda container: container.serve_tcp(respond, 80)}
    probed = {"readinessProbe": {"httpGet": {"port": 80, "scheme": "HTTPS"}, "periodSeconds": 1}}
    async with running_pods(service("web"), images=images) as (cluster, _):
        await cluster.client.apply(pod("web", image="tls", container=probed))
        await anyio.sleep(2)
        assert (await cluster.http.get("https://web:80")).text == "secret"
        with pytest.raises(ConnectionResetError):
            await cluster.http.get("http://web")
