"""One WebSocket (RFC 6455), exposed as ASGI's ``receive`` and ``send``.

Until the application accepts it, it can get a normal HTTP response (ASGI's extension
``websocket.http.response``). Pings are handled here. A Close frame or a half-close by the peer is
reported as ``websocket.disconnect``.
"""

from collections import deque
from contextlib import suppress
from typing import Any, Protocol

import anyio
import h11
from wsproto import ConnectionType, WSConnection
from wsproto.connection import ConnectionState
from wsproto.events import (
    AcceptConnection,
    BytesMessage,
    CloseConnection,
    Event,
    Ping,
    TextMessage,
)
from wsproto.events import Message as Part
from wsproto.utilities import ProtocolError

from kube_actors.apiserver.asgi_types import Message, Receive, Send
from kube_actors.apiserver.http.exchange import MORE, ONE_WAY, ClientGone, Exchange, Line
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.parsing import BadRequest, Incoming

_DENIAL = "websocket.http.response."
_FRAMES_AT_ONCE = 256
_NORMAL, _BROKEN, _ABNORMAL, _TOO_BIG = 1000, 1002, 1006, 1009


class Wire(Line, Protocol):
    """The interface that an upgraded request needs from its connection.

    It adds raw reads and writes to ``Line``, the interface for plain HTTP. They have no timeout
    unless the application sets one.
    """

    async def take(self) -> bytes:
        """Read raw bytes; return b"" at end of stream."""

    async def put(self, data: bytes) -> None:
        """Send bytes; raises ``ClientGone``."""


class WebSocket:
    """One server-side WebSocket; its connection ends once it is closed or denied."""

    def __init__(self, wire: Wire, request: Incoming, limits: Limits) -> None:
        self._wire = wire
        self._denial = Exchange(wire, request)
        self._protocol = WSConnection(ConnectionType.SERVER)
        try:
            self._protocol.initiate_upgrade_connection(request.headers, request.target)
        except (ProtocolError, h11.ProtocolError, UnicodeError) as error:
            raise BadRequest(400, f"malformed WebSocket handshake: {error}") from None
        self._early = request.following
        self._limits, self._limit, self._put = limits, limits.message_bytes_max, wire.put
        self._writing = anyio.Lock()
        self._messages: deque[Message] = deque([{"type": "websocket.connect"}])
        self._parts: list[Any] = []
        self._unsent: list[bytes] = []
        self._size = 0
        self._gone = False
        self.accepted = False

    @property
    def finished(self) -> bool:
        """True once the WebSocket is closed or its handshake was denied."""
        return self._denial.finished or self._protocol.state is ConnectionState.CLOSED

    async def receive(self) -> Message:
        """ASGI ``receive``: return the next complete message, or ``websocket.disconnect``."""
        while not self._messages:
            if self._gone or self.finished:
                return _disconnect(_ABNORMAL)
            await self._read()
        return self._messages.popleft()

    async def send(self, message: Message) -> None:
        """ASGI ``send``: accept, send a message, close or deny; raises ``ClientGone``."""
        kind = message["type"]
        if kind.startswith(_DENIAL):
            await self._denial.send({**message, "type": kind.removeprefix("websocket.")})
        elif kind == "websocket.accept":
            accept = AcceptConnection(message.get("subprotocol"), [], message.get("headers") or [])
            self.accepted = self._wire.started = True
            if message.get(ONE_WAY):
                self._limit, self._put = self._limits.behind_bytes_max, self._wire.write
            await self._say(accept)
            early, self._early = self._early, b""
            if early:
                await self._hear(early)
        elif kind == "websocket.send":
            text = message.get("text")
            event = BytesMessage(message["bytes"]) if text is None else TextMessage(text)
            if message.get(MORE):
                self._unsent.append(self._encode(event))
            else:
                await self._say(event)
        elif kind == "websocket.close" and not self.accepted:
            await self._denial.send({"type": "http.response.start", "status": 403})
            await self._denial.send({"type": "http.response.body"})
        elif kind == "websocket.close":
            await self.close(message.get("code", _NORMAL), message.get("reason") or "")
        else:
            raise AssertionError(f"unknown ASGI message {kind!r}")

    async def close(self, code: int = _NORMAL, reason: str = "") -> None:
        """Send the WebSocket Close frame unless it was already sent, without awaiting the reply."""
        if self.accepted and self._protocol.state is ConnectionState.OPEN:
            await self._say(CloseConnection(code, reason))

    async def part(self) -> None:
        """Perform the WebSocket closing handshake: send Close, and wait for the client to close."""
        try:
            await self.close()
            while not (self.finished or self._gone):
                self._messages.clear()
                await self._read()
        except ClientGone:
            pass

    def _encode(self, event: Event) -> bytes:
        try:
            return self._protocol.send(event)
        except ProtocolError:
            # It has been closed; the error quotes the message, which may be a Secret.
            raise ClientGone("the WebSocket is closed") from None

    async def _say(self, event: Event) -> None:
        if self._gone or (self.accepted and self._protocol.state is ConnectionState.CLOSED):
            raise ClientGone("the WebSocket is closed")
        async with self._writing:
            data = self._encode(event)
            if self._unsent:
                data, self._unsent = b"".join((*self._unsent, data)), []
            await self._put(data)

    async def _answer(self, event: Event) -> None:
        # Ignore a failed reply: messages received with the ping or Close must still be delivered.
        with suppress(ClientGone):
            await self._say(event)

    async def _read(self) -> None:
        data = await self._wire.take()
        if not data:
            self._gone = True
            self._messages.append(_disconnect(_ABNORMAL))
        elif self.accepted:
            await self._hear(data)
        else:
            self._early += data
            if len(self._early) > self._limit:
                self._gone = True

    async def _hear(self, data: bytes) -> None:
        self._protocol.receive_data(data)
        for count, event in enumerate(self._protocol.events(), 1):
            if count % _FRAMES_AT_ONCE == 0:
                await anyio.lowlevel.checkpoint()
            if isinstance(event, Ping) and self._protocol.state is ConnectionState.OPEN:
                await self._answer(event.response())
            elif isinstance(event, CloseConnection):
                self._messages.append(_disconnect(int(event.code), event.reason or ""))
                if self._protocol.state is ConnectionState.REMOTE_CLOSING:
                    await self._answer(event.response())
                elif self._protocol.state is ConnectionState.OPEN:
                    await self.close(_BROKEN, event.reason or "")
                self._gone = True
                return
            elif isinstance(event, Part):
                await self._gather(event)

    async def _gather(self, part: "Part[Any]") -> None:
        if part.data:
            self._parts.append(part.data)
        self._size += len(part.data)
        if self._size > self._limit:
            self._messages.append(_disconnect(_TOO_BIG))
            await self.close(_TOO_BIG, f"a message may have at most {self._limit} bytes")
            self._gone = True
        elif part.message_finished:
            parts, self._parts, self._size = self._parts, [], 0
            if isinstance(part, TextMessage):
                self._messages.append({"type": "websocket.receive", "text": "".join(parts)})
            else:
                data = bytes(parts[0]) if len(parts) == 1 else b"".join(parts)
                self._messages.append({"type": "websocket.receive", "bytes": data})


def as_request(receive: Receive, send: Send) -> tuple[Receive, Send]:
    """Wrap a WebSocket's ``receive`` and ``send`` so that an HTTP handler can respond to it."""

    async def receive_as_http() -> Message:
        message = await receive()
        while message["type"] == "websocket.connect":
            message = await receive()
        gone = message["type"].endswith("disconnect")
        return {**message, "type": "http.disconnect"} if gone else message

    async def send_as_websocket(message: Message) -> None:
        kind = message["type"]
        await send(
            {**message, "type": f"websocket.{kind}"} if kind.startswith("http.") else message
        )

    return receive_as_http, send_as_websocket


def _disconnect(code: int, reason: str = "") -> Message:
    return {"type": "websocket.disconnect", "code": code, "reason": reason}
