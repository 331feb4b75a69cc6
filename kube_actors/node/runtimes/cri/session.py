"""Talking to a program through the engine's streaming server, by Kubernetes' WebSocket channels."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from urllib.parse import urlsplit

import anyio
import orjson
from anyio.abc import ByteStream
from wsproto import ConnectionType, WSConnection, events
from wsproto.utilities import ProtocolError

from kube_actors.actor.loop import only
from kube_actors.node.runtimes.protocol import RuntimeRefused

_STDIN, _STATUS, _RESIZE, _CLOSE = b"\x00", 3, b"\x04", b"\xff"
_OUTPUTS = {1: "stdout", 2: "stderr"}
_V5, _V4 = "v5.channel.k8s.io", "v4.channel.k8s.io"
_BROKEN = (OSError, ProtocolError, anyio.EndOfStream, anyio.BrokenResourceError)
_OPEN_S = 30.0


@asynccontextmanager
async def streamed(url: str) -> AsyncGenerator["StreamedSession", None]:
    """Open what Exec or Attach has prepared. Raises RuntimeRefused."""
    parts = urlsplit(url)
    try:
        stream = await anyio.connect_tcp(parts.hostname or "", parts.port or 80)
    except (OSError, ValueError) as error:
        raise RuntimeRefused("ExecError", f"the engine's streams are not there: {error}") from None
    try:
        async with stream, anyio.create_task_group() as tasks:
            session = StreamedSession(stream)
            await session.open(parts.netloc, parts.path)
            tasks.start_soon(session.send)
            yield session
            tasks.cancel_scope.cancel()
    except ExceptionGroup as group:
        raise only(group) from None


class StreamedSession:
    """A ``Session``. Before version 5 there is no word for the end of input."""

    def __init__(self, stream: ByteStream) -> None:
        self._stream, self._socket = stream, WSConnection(ConnectionType.CLIENT)
        self._unsent: list[bytes] = []
        self._news, self._sent = anyio.Event(), anyio.Event()
        self._version: str | None = None
        self.exit_code = -1

    async def open(self, host: str, path: str) -> None:
        """Shake hands. Raises RuntimeRefused."""
        with suppress(*_BROKEN), anyio.move_on_after(_OPEN_S):
            await self._stream.send(
                self._socket.send(events.Request(host, path, subprotocols=[_V5, _V4]))
            )
            while (event := next(self._socket.events(), None)) is None:
                self._socket.receive_data(await self._stream.receive())
            self._version = getattr(event, "subprotocol", None)
        if self._version is None:
            raise RuntimeRefused("ExecError", "the engine's streaming server takes no WebSocket")

    async def send(self) -> None:
        """Pass on what is said, until cancelled."""
        while True:
            await self._news.wait()
            self._news = anyio.Event()
            while self._unsent:
                with suppress(*_BROKEN):
                    await self._stream.send(self._socket.send(events.BytesMessage(self._unsent[0])))
                del self._unsent[0]
            self._sent.set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes], None]:
        """Give what comes until its status does. Raises RuntimeRefused."""
        message = b""
        with suppress(*_BROKEN, ValueError, LookupError):
            while True:
                for event in self._socket.events():
                    if not isinstance(event, events.BytesMessage):
                        continue
                    message += event.data
                    if message[1:] and message[0] in _OUTPUTS:
                        yield _OUTPUTS[message[0]], message[1:]
                        message = message[:1]
                    if event.message_finished and message[1:] and message[0] == _STATUS:
                        self.exit_code = _exit_code(message[1:])
                        return
                    message = b"" if event.message_finished else message
                self._socket.receive_data(await self._stream.receive())
        raise RuntimeRefused("ExecError", "the engine's stream broke off")

    async def write(self, data: bytes) -> int:
        """Take all of it, once all before it is sent."""
        while self._unsent:
            self._sent = anyio.Event()
            await self._sent.wait()
        self._say(_STDIN + data)
        return len(data)

    def end_input(self) -> None:
        """Say that nothing more will come, if it can be said."""
        if self._version == _V5:
            self._say(_CLOSE + _STDIN)

    def resize(self, columns: int, rows: int) -> None:
        """Tell the terminal."""
        self._say(_RESIZE + orjson.dumps({"Width": columns, "Height": rows}))

    def _say(self, message: bytes) -> None:
        self._unsent.append(message)
        self._news.set()


def _exit_code(said: bytes) -> int:
    status = orjson.loads(said)
    if status.get("reason") == "NonZeroExitCode":
        return int(status["details"]["causes"][0]["message"])
    if status["status"] != "Success":
        raise RuntimeRefused("ExecError", status["message"])
    return 0
