"""WebSockets of our HTTP server on a real socket; wsproto is the client."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import anyio
import pytest
from anyio.abc import SocketStream
from wsproto import ConnectionType, WSConnection
from wsproto.events import (
    AcceptConnection,
    BytesMessage,
    CloseConnection,
    Event,
    Ping,
    Pong,
    RejectConnection,
    RejectData,
    Request,
    TextMessage,
)

from kube_actors.apiserver.http.exchange import ClientGone
from kube_actors.apiserver.http.websocket import WebSocket
from tests.apiserver.http.loopback import converse, dial, served, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]

HEAD = b"GET /x HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"


class Peer:
    """A client's end of one WebSocket."""

    def __init__(self, stream: SocketStream) -> None:
        self.stream = stream
        self.protocol = WSConnection(ConnectionType.CLIENT)
        self._events: list[Event] = []

    async def say(self, *events: Event) -> None:
        await self.stream.send(b"".join(self.protocol.send(event) for event in events))

    async def hear(self) -> Event:
        with anyio.fail_after(30):
            while not self._events:
                self.protocol.receive_data(await self.stream.receive())
                self._events = list(self.protocol.events())
        return self._events.pop(0)


@asynccontextmanager
async def connected(port: int) -> AsyncIterator[Peer]:
    async with await dial(port) as stream:
        peer = Peer(stream)
        await peer.say(Request("a", "/talk?x=1", subprotocols=["one", "two"]))
        yield peer


async def echo(scope: Any, receive: Any, send: Any) -> None:
    """Say back what is said, until the client has had enough."""
    assert scope["type"] == "websocket"
    assert (scope["path"], scope["query_string"]) == ("/talk", b"x=1")
    assert (await receive())["type"] == "websocket.connect"
    await send({"type": "websocket.accept", "subprotocol": scope["subprotocols"][1]})
    while (message := await receive())["type"] == "websocket.receive":
        if message.get("text") == "enough":
            await send({"type": "websocket.close", "code": 1000, "reason": "as you like"})
            return
        await send({**message, "type": "websocket.send"})


async def test_messages_of_any_shape_go_there_and_back() -> None:
    async with served(echo) as port, connected(port) as peer:
        accepted = await peer.hear()
        assert isinstance(accepted, AcceptConnection)
        assert accepted.subprotocol == "two"
        # A message in two frames, with a ping between them.
        await peer.say(BytesMessage(b"ab", message_finished=False), Ping(b"?"), BytesMessage(b"cd"))
        assert await peer.hear() == Pong(b"?")
        assert await peer.hear() == BytesMessage(b"abcd")
        await peer.say(TextMessage("enough"))
        assert await peer.hear() == CloseConnection(1000, "as you like")


async def test_a_request_may_be_answered_as_any_other() -> None:
    async def refuse(scope: Any, receive: Any, send: Any) -> None:
        head = {"type": "websocket.http.response.start", "status": 418, "headers": []}
        await send(head)
        await send({"type": "websocket.http.response.body", "body": b"no"})

    async with served(refuse) as port, connected(port) as peer:
        refused = await peer.hear()
        assert isinstance(refused, RejectConnection)
        assert refused.status_code == 418
        assert await peer.hear() == RejectData(b"no", body_finished=False)


async def test_what_is_too_long_or_broken_ends_it_with_the_reason() -> None:
    async with served(echo, message_bytes_max=4) as port:
        async with connected(port) as peer:
            await peer.hear()
            await peer.say(BytesMessage(b"12345"))
            ended = await peer.hear()
            assert isinstance(ended, CloseConnection)
            assert ended.code == 1009
        async with connected(port) as peer:
            await peer.hear()
            # Frames of a client are masked.
            await peer.stream.send(b"\x82\x01a")
            ended = await peer.hear()
            assert isinstance(ended, CloseConnection)
            assert ended.code == 1002


async def test_a_handshake_that_is_none_is_a_400() -> None:
    async with served(echo) as port:
        assert b" 400 " in await converse(port, HEAD + b"Sec-WebSocket-Version: 13\r\n\r\n")
        assert b" 400 " in await converse(port, HEAD + b"Sec-WebSocket-Key: a\r\n\r\n")


async def test_who_ends_only_their_side_has_left() -> None:
    left = anyio.Event()

    async def wait(scope: Any, receive: Any, send: Any) -> None:
        await receive()
        await send({"type": "websocket.accept"})
        assert (await receive())["type"] == "websocket.disconnect"
        left.set()

    async with served(wait) as port, connected(port) as peer:
        await peer.hear()
        await peer.stream.send_eof()
        with anyio.fail_after(30):
            await left.wait()
        await until(peer.stream, lambda _: False)


async def test_who_can_no_longer_be_answered_is_still_heard_to_the_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    heard: list[Any] = []

    async def deaf(*_: object) -> None:
        raise ClientGone("broken pipe")

    async def listen(scope: Any, receive: Any, send: Any) -> None:
        await receive()
        await send({"type": "websocket.accept"})
        monkeypatch.setattr(WebSocket, "_say", deaf)
        heard.extend([await receive(), await receive()])

    async with served(listen) as port, connected(port) as peer:
        await peer.hear()
        await peer.say(Ping(), TextMessage("farewell"), CloseConnection(4001, "bye"))
        await until(peer.stream, lambda _: False)
    assert heard == [
        {"type": "websocket.receive", "text": "farewell"},
        {"type": "websocket.disconnect", "code": 4001, "reason": "bye"},
    ]
