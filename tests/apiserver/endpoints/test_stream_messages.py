"""The size of the messages of exec, port-forward and logs, and how they are grouped into writes."""

from base64 import b64decode
from collections.abc import AsyncIterator
from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import anyio
import orjson
import pytest
from wsproto import ConnectionType, WSConnection
from wsproto.events import BytesMessage, CloseConnection, Request

from kube_actors.apiserver.endpoints.messages import as_messages
from kube_actors.apiserver.endpoints.streaming.negotiation import hold
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.websocket import WebSocket
from kube_actors.apiserver.request import StreamResponse
from kube_actors.client.streaming import spdy
from tests.apiserver.endpoints.test_spdy import opening

pytestmark = pytest.mark.anyio
OUTPUT, LIMIT = bytes(range(251)) * 1000, 32768
SUCCESS = {"status": "Success"}


def program(*, port: bool = False) -> Any:
    """Return the answer for a program, or a port, that writes ``OUTPUT`` at once and ends."""

    async def output() -> AsyncIterator[tuple[str, bytes]]:
        yield "stdout", OUTPUT

    talk = nullcontext(SimpleNamespace(output=output, result=SUCCESS))
    dial = (lambda _port: talk) if port else None
    return SimpleNamespace(talk=talk, dial=dial, ports=(80,), headers=(), streams=())


async def writes_of(answer: Any) -> list[list[Any]]:
    """Serve an answer over a WebSocket, and return the client's events for each write."""
    client, writes = WSConnection(ConnectionType.CLIENT), []
    head = client.send(Request("a", "/", subprotocols=["v4.channel.k8s.io"])).split(b"\r\n")
    headers = [tuple(line.split(b": ")) for line in head[1:-2]]

    async def put(data: bytes) -> None:
        client.receive_data(data)
        writes.append(list(client.events()))

    request = SimpleNamespace(headers=headers, target=b"/", following=b"", keep_alive=False)
    socket = WebSocket(SimpleNamespace(put=put, take=anyio.sleep_forever), request, Limits())
    await socket.receive()
    await hold(answer, {"subprotocols": ["v4.channel.k8s.io"]}, socket.receive, socket.send)
    return writes


@pytest.mark.parametrize(("port", "channel", "greeting"), [(False, 1, b""), (True, 0, b"P\0")])
async def test_output_comes_in_messages_of_32_kib(
    port: bool, channel: int, greeting: bytes
) -> None:
    events = [event for write in await writes_of(program(port=port)) for event in write]
    messages = [each.data for each in events if isinstance(each, BytesMessage)]
    assert max(map(len, messages)) == LIMIT
    assert b"".join(each[1:] for each in messages if each[0] == channel) == greeting + OUTPUT


async def test_the_status_and_the_close_frame_are_one_write() -> None:
    last = (await writes_of(program()))[-1]
    assert last == [BytesMessage(b"\x03" + orjson.dumps(SUCCESS)), CloseConnection(1000, "")]


async def test_over_spdy_the_status_and_the_end_of_the_streams_are_one_write() -> None:
    incoming, sent = [{"type": "upgrade.receive", "bytes": opening(b"error")}], []

    async def receive() -> Any:
        return incoming.pop() if incoming else await anyio.sleep_forever()

    async def send(message: Any) -> None:
        sent.append(message)

    scope = {
        "extensions": {"upgrade": {"to": "spdy/3.1"}},
        "headers": [(b"x-stream-protocol-version", b"v4.channel.k8s.io")],
    }
    await hold(program(), scope, receive, send)
    status, end = spdy.data_frame(1, orjson.dumps(SUCCESS)), spdy.data_frame(1, b"", last=True)
    assert sent[-1]["bytes"] == status + end


@pytest.mark.parametrize(
    ("protocol", "member", "read"),
    [("binary.k8s.io", "bytes", bytes), ("base64.binary.k8s.io", "text", b64decode)],
)
async def test_a_log_comes_in_messages_of_32_kib(protocol: str, member: str, read: Any) -> None:
    sent = []

    async def send(message: Any) -> None:
        sent.append(message)

    scope = {"type": "websocket", "subprotocols": [protocol]}
    respond = as_messages(scope, StreamResponse(nullcontext()), send)
    await respond({"type": "http.response.start", "status": 200})
    await respond({"type": "http.response.body", "body": OUTPUT})
    messages = [each[member] for each in sent if member in each]
    assert max(map(len, messages)) == LIMIT
    assert b"".join(map(read, messages)) == OUTPUT
