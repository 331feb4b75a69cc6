"""An upgraded connection, WebSocket or raw, and the streams multiplexed over it."""

from collections import deque
from collections.abc import Callable

import anyio

from kube_actors.actor.loop import loop_time
from kube_actors.apiserver.asgi_types import Receive, Send
from kube_actors.apiserver.http import MORE

IDLE_S = 4 * 3600.0
"""The idle timeout, equal to a kubelet's ``streamingConnectionIdleTimeout``."""
AHEAD_BYTES_MAX = 2 << 20
"""Unread client input that is buffered; pings are still handled below this limit."""
MESSAGE_BYTES_MAX = 32 << 10
"""A kubelet copies streams in chunks of this size, and some clients reject larger messages."""
STALLED_S = 300.0
"""How long a program may read none of the input that a disconnected client has left."""
_JOINED_BYTES, _JOINED_MAX = 256 << 10, 256
_FRAMES_AT_ONCE = 32
_PIECE_BYTES = 64
"""The memory overhead of one buffered chunk."""


class UpgradedConnection:
    """A client connection after its upgrade to WebSocket or SPDY, for exec or port-forward.

    ``kind`` is the prefix of its ASGI message types. The cancel scope ``scope`` is cancelled when
    the client is idle for too long, or has disconnected and its input has been passed on. Output
    for a client that has disconnected is discarded.
    """

    def __init__(self, kind: str, receive: Receive, send: Send, scope: anyio.CancelScope) -> None:
        self._kind, self._receive, self._send, self._scope = kind, receive, send, scope
        self._ahead = self._taken = 0
        self._room = anyio.Event()
        self._gone = False
        self._used()

    def _used(self) -> None:
        deadline = loop_time() + (STALLED_S if self._gone else IDLE_S)
        # Moving a deadline costs more than a message.
        if abs(deadline - self._scope.deadline) > 1:
            self._scope.deadline = deadline

    async def send_messages(self, *messages: bytes, closing: bool = False) -> None:
        """Send messages to the client in one write, waiting if the client reads slowly.

        If ``closing`` is true, they go out in the same write as the WebSocket's Close frame.
        """
        if not self._gone:
            self._used()
        if self._kind != "websocket":
            messages = (b"".join(messages),)
        for number, message in enumerate(messages, 1):
            await self._pass_on(message, more=closing or number < len(messages))

    async def _pass_on(self, data: bytes, *, more: bool = False) -> None:
        if self._gone:
            await anyio.lowlevel.checkpoint()
            return
        try:
            await self._send({"type": f"{self._kind}.send", "bytes": data, MORE: more})
        except OSError:
            # The socket may still hold input, so ``receive_message`` goes on to the end of it.
            self._gone = True
            self._used()

    async def receive_message(self, nothing: bytes) -> bytes:
        """Return the client's next message, waiting first if too much of its input is still unread.

        During that wait the client's EOF is stuck behind unread data, so only a write can detect a
        disconnect. ``nothing`` is a message that the client ignores, and is sent for that purpose.
        It is sent late, because it resets a closed socket, which discards the input still in there.
        """
        while self._ahead > AHEAD_BYTES_MAX:
            self._room = anyio.Event()
            with anyio.move_on_after(STALLED_S):
                await self._room.wait()
            if not self._room.is_set():
                await self._pass_on(nothing)
        try:
            message = await self._receive()
        except OSError:
            message = {}
        if message.get("type") != f"{self._kind}.receive":
            self._gone = True
            self._used()
            while self._ahead:
                self._room = anyio.Event()
                await self._room.wait()
            await self.hang_up()
        self._used()
        return message.get("bytes") or (message.get("text") or "").encode()

    async def took(self, *, costly: bool = False) -> None:
        """Count a frame from the client, and yield to the event loop after every few frames.

        If processing the frame was ``costly``, this yields at once.
        """
        self._taken += 1
        if costly or self._taken % _FRAMES_AT_ONCE == 0:
            await anyio.lowlevel.checkpoint()

    async def hang_up(self) -> None:
        """Cancel all tasks of this connection, including the caller."""
        self._scope.cancel()
        await anyio.sleep_forever()

    def count(self, size: int) -> None:
        """Adjust the count of buffered input bytes by ``size``, which may be negative."""
        self._ahead += size
        if size < 0 and self._gone:
            self._used()
        if self._ahead <= AHEAD_BYTES_MAX:
            self._room.set()


class Substream:
    """One stream, such as stdin or stdout, of a multiplexed exec or port-forward connection.

    Iterate over it to receive data, which counts as buffered until the next iteration. The function
    ``frame`` wraps outgoing bytes in a message.
    """

    def __init__(self, line: UpgradedConnection, frame: Callable[[bytes], bytes]) -> None:
        self._line, self._frame = line, frame
        self._pieces: deque[bytes] = deque()
        self._news = anyio.Event()
        self._ended = False
        self._in_flight = 0

    async def send_messages(self, data: bytes) -> None:
        """Send bytes to the client."""
        await self._line.send_messages(*self.frames(data))

    def frames(self, data: bytes) -> list[bytes]:
        """Split bytes into messages of at most ``MESSAGE_BYTES_MAX``, framing included."""
        size = MESSAGE_BYTES_MAX - len(self._frame(b""))
        return [self._frame(data[at : at + size]) for at in range(0, len(data) or 1, size)]

    def put(self, data: bytes, *, last: bool = False) -> None:
        """Buffer data from the client. ``last`` ends the stream, and later data is dropped."""
        if data and not self._ended:
            self._pieces.append(data)
            self._line.count(len(data) + _PIECE_BYTES)
        self._ended |= last
        self._news.set()

    def deafen(self) -> None:
        """Discard buffered and future input."""
        self.put(b"", last=True)
        while self._pieces:
            self._take()
        self._release()

    def _take(self) -> bytes:
        data = self._pieces.popleft()
        self._in_flight += len(data) + _PIECE_BYTES
        return data

    def _release(self) -> None:
        self._line.count(-self._in_flight)
        self._in_flight = 0

    def __aiter__(self) -> "Substream":
        return self

    async def __anext__(self) -> bytes:
        self._release()
        while not self._pieces:
            if self._ended:
                raise StopAsyncIteration
            self._news = anyio.Event()
            await self._news.wait()
        # Join buffered chunks, since each one costs a call to the kubelet.
        taken = [self._take()]
        size = len(taken[0])
        while self._pieces and size < _JOINED_BYTES and len(taken) < _JOINED_MAX:
            taken.append(self._take())
            size += len(taken[-1])
        return b"".join(taken)
