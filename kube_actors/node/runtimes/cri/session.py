"""Exec, attach and port-forward through the engine's streaming server, over SPDY.

Engines also accept WebSockets, but before containerd 2 those cannot signal the end of input.
"""

from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any
from urllib.parse import urlsplit

import anyio
import orjson
from anyio.abc import ByteStream
from anyio.streams.buffered import BufferedByteReceiveStream

from kube_actors.actor.loop import unwrap_single
from kube_actors.client.streaming import spdy
from kube_actors.node.runtimes.protocol import RuntimeRefused
from kube_actors.node.runtimes.session import Session

_UPGRADE = (
    "POST {} HTTP/1.1\r\nHost: {}\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
    "X-Stream-Protocol-Version: {}\r\nContent-Length: 0\r\n\r\n"
)
_BROKEN = (
    *(OSError, spdy.SpdyProtocolError, anyio.EndOfStream, anyio.BrokenResourceError),
    *(anyio.IncompleteRead, anyio.DelimiterNotFound),
)
_EXEC_FAILED = "Internal error occurred: error executing command in container: "
_OPEN_S = 30.0
_FINISH_S = 300.0
"""How long the engine may take to read the rest of the input after the client has left."""
_RESPONSE_BYTES_MAX = 64 << 10
"""The size limit for the HTTP response head and for the error stream's status."""


@asynccontextmanager
async def streamed(
    url: str, begin: Callable[[ByteStream], "CommandSession | PortSession"]
) -> AsyncGenerator[Session]:
    """Connect to the CRI engine's streaming server, and yield the open session.

    ``url`` is what the CRI call Exec, Attach or PortForward returned. ``begin`` is a function that
    builds the session from the TCP connection. Raises RuntimeRefused.
    """
    try:
        parts = urlsplit(url)
        stream = await anyio.connect_tcp(parts.hostname or "", parts.port or 80)
    except (OSError, ValueError) as error:
        raise RuntimeRefused(
            "ExecError", f"cannot connect to the engine's streaming server: {error}"
        ) from None
    try:
        async with stream, anyio.create_task_group() as tasks:
            session = begin(stream)
            await session.open(parts.netloc, parts.path)
            tasks.start_soon(session.send)
            yield session
            await session.finish_input()
            tasks.cancel_scope.cancel()
    except ExceptionGroup as group:
        raise unwrap_single(group) from None


class _Streams:
    """A SPDY connection with one stream per role plus an error stream, opened with ``headers``."""

    def __init__(
        self, stream: ByteStream, protocol: str, roles: Sequence[str], headers: Mapping[str, str]
    ) -> None:
        self._protocol, self._headers = protocol, headers
        self._input = "data" if "data" in roles else "stdin"
        self._stream, self._incoming = stream, BufferedByteReceiveStream(stream)
        self._framer = spdy.Framer()
        self._numbers = {role: 2 * place + 1 for place, role in enumerate(("error", *roles))}
        self._pending_events: list[spdy.Event | None] = []
        self._unsent: list[bytes] = []
        self._frames_queued, self._sent = anyio.Event(), anyio.Event()
        self._has_input_in_flight = False
        self.exit_code = -1

    async def open(self, host: str, path: str) -> None:
        """Upgrade the connection to SPDY and open the streams. Raises RuntimeRefused."""
        with suppress(*_BROKEN), anyio.move_on_after(_OPEN_S):
            await self._stream.send(_UPGRADE.format(path, host, self._protocol).encode())
            head = await self._incoming.receive_until(b"\r\n\r\n", _RESPONSE_BYTES_MAX)
            if head.startswith(b"HTTP/1.1 101 "):
                for role, number in self._numbers.items():
                    headers = {"streamtype": role, **self._headers}
                    await self._stream.send(self._framer.open(number, headers))
                # The engine drops data sent on a stream that it has not accepted yet.
                while not all(
                    spdy.Accepted(n) in self._pending_events for n in self._numbers.values()
                ):
                    self._pending_events += self._framer.feed(await self._incoming.receive())
                return
        raise RuntimeRefused("ExecError", "the engine's streaming server does not speak SPDY")

    async def send(self) -> None:
        """Send queued frames to the engine, until cancelled."""
        while True:
            await self._frames_queued.wait()
            self._frames_queued = anyio.Event()
            while self._unsent:
                with suppress(*_BROKEN):
                    await self._stream.send(self._unsent[0])
                del self._unsent[0]
            self._sent.set()

    async def _pieces(self) -> list[tuple[str, spdy.Data]]:
        """Receive data frames, each with its stream's role. Raises ``_BROKEN``, LookupError."""
        roles = {number: role for role, number in self._numbers.items()}
        events = self._pending_events or list(self._framer.feed(await self._incoming.receive()))
        self._pending_events = []
        return [(roles[each.stream], each) for each in events if isinstance(each, spdy.Data)]

    async def write(self, data: bytes) -> int:
        """Wait until earlier frames are sent, then queue all of ``data`` as input."""
        while self._unsent:
            self._sent = anyio.Event()
            await self._sent.wait()
        self._queue_data_frame(self._input, data)
        self._has_input_in_flight = True
        return len(data)

    async def finish_input(self) -> None:
        """Wait until the engine has read all input, and discard its output meanwhile.

        Closing a socket that has unread output discards the input that is still in it. The engine
        reads frames in order, so its answer to a ping confirms all earlier ones.
        """
        if not self._has_input_in_flight:
            return
        self._unsent.append(spdy.PING)
        self._frames_queued.set()
        answer = spdy.Pinged(spdy.PING)
        with suppress(*_BROKEN), anyio.move_on_after(_FINISH_S):
            while answer not in self._framer.feed(await self._incoming.receive()):
                pass

    def end_input(self) -> None:
        """Close the input stream."""
        self._queue_data_frame(self._input, b"", last=True)

    def resize(self, columns: int, rows: int) -> None:
        """Send the new terminal size."""
        self._queue_data_frame("resize", orjson.dumps({"Width": columns, "Height": rows}))

    def _queue_data_frame(self, role: str, data: bytes, *, last: bool = False) -> None:
        if role in self._numbers:
            self._unsent.append(spdy.data_frame(self._numbers[role], data, last=last))
            self._frames_queued.set()


class CommandSession(_Streams):
    """An exec or attach ``Session``; ``roles`` selects from stdin, stdout, stderr and resize."""

    def __init__(self, roles: Sequence[str], stream: ByteStream) -> None:
        super().__init__(stream, "v4.channel.k8s.io", roles, {})

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield stdout and stderr data until the exit status arrives. Raises RuntimeRefused."""
        status = b""
        with suppress(*_BROKEN, LookupError, TypeError, ValueError):
            while len(status) < _RESPONSE_BYTES_MAX:
                for role, piece in await self._pieces():
                    if role in ("stdout", "stderr") and piece.data:
                        yield role, piece.data
                    elif role == "error":
                        status += piece.data
                # The engine leaves that stream open: the status is complete once it parses.
                with suppress(orjson.JSONDecodeError):
                    parsed = orjson.loads(status)
                    self._has_input_in_flight = False
                    self.exit_code = _exit_code(parsed)
                    return
        raise RuntimeRefused("ExecError", "the engine's stream was interrupted")


class PortSession(_Streams):
    """A port-forward ``Session``: one connection to ``port``, using client-go's protocol."""

    def __init__(self, port: int, stream: ByteStream) -> None:
        headers = {"port": str(port), "requestid": "0"}
        super().__init__(stream, "portforward.k8s.io", ("data",), headers)

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield data until the connection closes. Raises RuntimeRefused if forwarding failed."""
        why, open_ = b"", {"data", "error"}
        with suppress(*_BROKEN, LookupError):
            # The reason may come after the end of the data.
            while open_ and not why:
                for role, piece in await self._pieces():
                    if piece.last:
                        open_.discard(role)
                    if role == "error":
                        why += piece.data
                    elif piece.data:
                        yield "stdout", piece.data
        self._has_input_in_flight = False
        if why:
            raise RuntimeRefused("NotListening", why[:_RESPONSE_BYTES_MAX].decode(errors="replace"))
        self.exit_code = 0


def _exit_code(status: Mapping[str, Any]) -> int:
    if status["status"] == "Success":
        return 0
    if status.get("reason") == "NonZeroExitCode":
        return int(status["details"]["causes"][0]["message"])
    # Strip the prefix, because the API server adds it again.
    raise RuntimeRefused("ExecError", str(status["message"]).removeprefix(_EXEC_FAILED))
