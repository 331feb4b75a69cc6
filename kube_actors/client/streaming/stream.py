"""The client's byte stream for exec, attach and port-forward, through API server and kubelet."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio
import orjson
from anyio.abc import ByteStream

from kube_actors.actor import ActorError, Blob, StreamReader
from kube_actors.api import errors, from_status
from kube_actors.client.errors import api_error
from kube_actors.client.messages import ApiRefused, ApiRequest
from kube_actors.client.streaming.sessions import (
    SessionInput,
    SessionOutput,
    SessionSize,
    send_to_session,
)
from kube_actors.client.transport import FailoverTransport, status_of

_PIECE_BYTES = 1 << 18


class PodStream(ByteStream):
    """A byte stream to a process or port in a pod.

    Attributes:
        source: Where the last received bytes came from: "stdout" or "stderr".
        exit_code: The command's exit code, once it has ended.
    """

    def __init__(self, items: StreamReader, transport: FailoverTransport, number: int) -> None:
        self._items, self._number = items, number
        self._open = partial(transport.actor.stream, items.target)
        self._over = False
        self._rest = b""
        self.source = ""
        self.exit_code: int | None = None

    async def receive(self, max_bytes: int = 65536) -> bytes:
        """Return the next bytes of output from the process or port.

        Raises ``EndOfStream`` when the output has ended, and ``StatusError`` if the command could
        not start or the pod's node is lost.
        """
        while not self._rest:
            try:
                item = await anext(self._items, None)
            except ActorError as error:
                raise api_error(error) from None
            if isinstance(item, SessionOutput):
                self.source, self._rest = item.stream, bytes(item.data)
            elif item is None:
                raise anyio.EndOfStream
            else:
                self.exit_code = _exit_code(orjson.loads(item.body))
        data, self._rest = self._rest[:max_bytes], self._rest[max_bytes:]
        return data

    async def send(self, item: bytes) -> None:
        """Send input and wait until it is consumed; raises ``BrokenResourceError`` after
        the end.
        """
        for begin in range(0, len(item), _PIECE_BYTES):
            piece = Blob(item[begin : begin + _PIECE_BYTES])
            if not await self._say(SessionInput(self._number, piece)):
                raise anyio.BrokenResourceError

    async def send_eof(self) -> None:
        """Close the input."""
        await self._say(SessionInput(self._number, Blob(b""), last=True))

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the terminal, if there is one; raises ValueError for an impossible size."""
        if not (0 <= columns < 1 << 16 and 0 <= rows < 1 << 16):
            raise ValueError(
                f"a terminal can have up to 65535 columns and rows, not {columns} x {rows}"
            )
        await self._say(SessionSize(self._number, columns, rows))

    async def aclose(self) -> None:
        """Close only the input. The session ends with the ``async with`` block that opened it."""
        await self.send_eof()

    async def _say(self, message: SessionInput | SessionSize) -> bool:
        self._over = self._over or not await send_to_session(self._open, message, self._items)
        return not self._over


def _exit_code(status: dict[str, Any]) -> int:
    if status.get("reason") == "NonZeroExitCode":
        return int(status["details"]["causes"][0]["message"])
    if status["status"] != "Success":
        raise (
            from_status(status, status["code"])
            if "code" in status
            else errors.internal(status["message"])
        )
    return 0


@asynccontextmanager
async def open_api_stream(
    transport: FailoverTransport, request: ApiRequest
) -> AsyncIterator[StreamReader]:
    """Send a streaming request, such as for logs or exec, to one API server; yield its messages.

    The request is not retried. Raises ``StatusError`` if it is rejected, and ``ActorError`` if no
    server responds.
    """
    # Find a live server with a read, which is safe to retry and needs no permission.
    await transport.request(ApiRequest("GET", "/version"))
    try:
        async with transport.actor.stream(transport.apiserver, transport.signed(request)) as items:
            yield items
    except ApiRefused as refusal:
        raise status_of(refusal) from None
    except ActorError as error:
        raise api_error(error) from None


@asynccontextmanager
async def open_stream(
    transport: FailoverTransport, request: ApiRequest
) -> AsyncIterator[PodStream]:
    """Open an exec, attach or port-forward session, and yield it as a ``PodStream``.

    Raises ``StatusError`` if the request is rejected, and ``ActorError`` if no server responds.
    """
    async with open_api_stream(transport, request) as items:
        yield PodStream(items, transport, (await anext(items)).number)
