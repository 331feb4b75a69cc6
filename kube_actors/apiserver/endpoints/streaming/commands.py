"""The remotecommand protocol for exec and attach, versions 1, 4 and 5.

Source: client-go's ``tools/remotecommand``, and KEP 4006.
"""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import aclosing

import anyio
import orjson
from anyio.abc import TaskGroup

from kube_actors.api import Object, errors
from kube_actors.apiserver.endpoints.streaming.connection import Substream, UpgradedConnection
from kube_actors.apiserver.endpoints.streaming.multiplexing import (
    OPENING_S,
    Channels,
    Stream,
    Streams,
)
from kube_actors.apiserver.request import SessionResponse, StreamingSession

_CHANNELS = ("stdin", "stdout", "stderr", "error", "resize")
_SIZE_BYTES_MAX = 256


async def by_channels(
    line: UpgradedConnection,
    tasks: TaskGroup,
    _: SessionResponse,
    talk: StreamingSession,
    *,
    in_words: bool = False,
) -> None:
    """Run an exec or attach session over the numbered channels of a WebSocket.

    ``in_words`` selects protocol version 1, which reports only failures, as plain text instead of a
    Status.
    """
    channels = Channels(line, len(_CHANNELS), _CHANNELS.index("stdout"))
    lanes = dict(zip(_CHANNELS, channels.lanes, strict=True))
    tasks.start_soon(channels.listen)
    # Clients treat the first message, whatever it is, as the signal that the session is ready.
    await lanes["stdout"].send_messages(b"")
    status = await converse(talk, lanes)
    if payload := status.get("message", "").encode() if in_words else orjson.dumps(status):
        # Send Close together with the status: some clients disconnect on the status, and a later
        # Close breaks their next connection.
        await line.send_messages(*lanes["error"].frames(payload), closing=True)


async def by_streams(
    line: UpgradedConnection, tasks: TaskGroup, answer: SessionResponse, talk: StreamingSession
) -> None:
    """Run an exec or attach session over SPDY, once the client has opened all its streams."""
    streams, complete = Streams(line), anyio.Event()
    wanted = {"error", *answer.streams}
    if "tty" in wanted:
        wanted = wanted - {"tty", "stderr"} | {"resize"}
    lanes: dict[str, Stream] = {}

    def accepted(stream: Stream) -> None:
        if stream.role not in wanted or lanes.setdefault(stream.role, stream) is not stream:
            stream.deafen()
        if lanes.keys() == wanted:
            complete.set()

    tasks.start_soon(streams.listen, accepted)
    with anyio.move_on_after(OPENING_S):
        await complete.wait()
    if complete.is_set():
        status = orjson.dumps(await converse(talk, lanes))
        await streams.end(*lanes.values(), after=lanes["error"].frames(status))


async def converse(talk: StreamingSession, lanes: Mapping[str, Substream]) -> Object:
    """Relay stdin, output and terminal resizes between a client and a process in a pod.

    Returns the session's final ``Status``.
    """

    async def write_output(stream: str, data: bytes) -> None:
        if stream in lanes:
            await lanes[stream].send_messages(data)

    async with anyio.create_task_group() as tasks:
        for name, lane in lanes.items():
            if name in ("stdin", "resize"):
                tasks.start_soon(_type if name == "stdin" else _resize, talk, lane)
            elif lane is not lanes.get("stdin"):
                lane.deafen()
        status = await relay_output(talk, write_output)
        tasks.cancel_scope.cancel()
    return status


async def relay_output(
    talk: StreamingSession, write_output: Callable[[str, bytes], Awaitable[None]]
) -> Object:
    """Pass all output of an exec session to ``write_output``; return its final ``Status``."""
    try:
        async with aclosing(talk.output()) as output:
            async for stream, data in output:
                await write_output(stream, data)
    except errors.StatusError as error:
        return error.status()
    return talk.result


async def _type(talk: StreamingSession, lane: Substream) -> None:
    async for data in lane:
        await talk.write(data)
    await talk.end_input()


async def _resize(talk: StreamingSession, lane: Substream) -> None:
    """Apply resize messages like ``{"Width": 80, "Height": 24}``; ignore malformed ones."""
    rest = b""
    async for data in lane:
        complete_json, _, rest = (rest + data)[-_SIZE_BYTES_MAX:].rpartition(b"}")
        try:
            # Go matches field names case-insensitively, and the JavaScript client relies on it.
            size = orjson.loads(complete_json[complete_json.rfind(b"{") :].lower() + b"}")
            found = size["width"], size["height"]
        except ValueError, KeyError, TypeError:
            continue
        if all(isinstance(each, int) and 0 <= each < 1 << 16 for each in found):
            await talk.resize(*found)
