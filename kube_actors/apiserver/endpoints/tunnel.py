"""WebSocket tunnel for the ``proxy`` subresource; it relays whole messages, as ASGI does.

We answer each side's pings. A close or disconnect on one side closes the other, as does the idle
timeout. Only a read shows that a side has ended: after a write fails, its last messages may still
be in transit.
"""

import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress

import anyio
from wsproto import events
from wsproto.connection import Connection, ConnectionType
from wsproto.utilities import ProtocolError

from kube_actors.apiserver.asgi_types import Message, Receive, Send
from kube_actors.apiserver.endpoints.streaming.connection import IDLE_S
from kube_actors.apiserver.request import Relayed

MESSAGE_BYTES_MAX = 16 << 20
PARTING_S = 5.0
"""Linger time after one side leaves: closing with unread bytes could discard what we sent."""
_AWAY, _TOO_BIG, _FAILED = 1001, 1009, 1011
_NEVER_SENT = (1005, 1006)
_GONE = (OSError, ProtocolError, anyio.BrokenResourceError, anyio.EndOfStream)


async def tunnel(there: Relayed, receive: Receive, send: Send) -> None:
    """Accept a client's WebSocket, and relay messages between it and a proxied backend.

    ``there`` is the backend's handshake response, whose subprotocol and headers are passed on. The
    tunnel ends when either side closes.
    """
    assert there.pieces is not None
    assert there.say is not None
    protocol = dict(there.headers).get(b"sec-websocket-protocol", b"").decode("latin-1")
    headers = [each for each in there.headers if not each[0].startswith(b"sec-websocket-")]
    with suppress(*_GONE):
        await send(
            {"type": "websocket.accept", "subprotocol": protocol or None, "headers": headers}
        )
        async with anyio.create_task_group() as tasks:
            way = _Way(there.say, tasks.cancel_scope)
            tasks.start_soon(way.carry_up, receive)
            with suppress(*_GONE):
                await way.carry_down(there.pieces, send)
            tasks.cancel_scope.cancel()
        await send({"type": "websocket.close", "code": way.code, "reason": way.reason})


class _Way:
    def __init__(self, say: Callable[[bytes], Awaitable[None]], scope: anyio.CancelScope) -> None:
        self._write, self._writing, self._scope = say, anyio.Lock(), scope
        self._socket = Connection(ConnectionType.CLIENT)
        self.code, self.reason = _FAILED, ""
        self._latest = math.inf
        self._used()

    def _used(self) -> None:
        self._scope.deadline = min(self._latest, anyio.current_time() + IDLE_S)

    def _part(self) -> None:
        self._latest = min(self._latest, anyio.current_time() + PARTING_S)
        self._used()

    async def _say(self, event: events.Event) -> None:
        try:
            async with self._writing:
                await self._write(self._socket.send(event))
        except _GONE:
            self._part()

    async def _send_to_client(self, send: Send, payload: Message) -> None:
        try:
            await send({"type": "websocket.send", **payload})
        except _GONE:
            self._part()

    async def carry_up(self, receive: Receive) -> None:
        message: Message = {}
        with suppress(*_GONE):
            while (message := await receive())["type"] == "websocket.receive":
                self._used()
                if (text := message.get("text")) is None:
                    await self._say(events.BytesMessage(message["bytes"]))
                else:
                    await self._say(events.TextMessage(text))
        self._part()
        code = _sendable(message.get("code", _AWAY))
        await self._say(events.CloseConnection(code, message.get("reason")))

    async def carry_down(self, pieces: AsyncIterator[bytes], send: Send) -> None:
        whole = bytearray()
        async for piece in pieces:
            self._socket.receive_data(piece)
            for event in self._socket.events():
                if isinstance(event, events.Ping):
                    await self._say(event.response())
                elif isinstance(event, events.CloseConnection):
                    self.code, self.reason = _sendable(event.code), event.reason or ""
                    self._part()
                    await self._say(event.response())
                    return
                elif isinstance(event, events.Message):
                    is_text = isinstance(event.data, str)
                    whole += event.data.encode() if is_text else event.data
                    if len(whole) > MESSAGE_BYTES_MAX:
                        self.code = _TOO_BIG
                        return
                    if event.message_finished:
                        self._used()
                        payload = {"text": whole.decode()} if is_text else {"bytes": bytes(whole)}
                        await self._send_to_client(send, payload)
                        whole.clear()


def _sendable(code: int) -> int:
    return _AWAY if code in _NEVER_SENT else int(code)
