"""The port-forward protocol: each connection has a data stream and an error stream.

Source: client-go's ``tools/portforward``, and the kubelet's ``cri/streaming/portforward``.
"""

import anyio
from anyio.abc import TaskGroup

from kube_actors.api import errors
from kube_actors.apiserver.endpoints.streaming.commands import converse
from kube_actors.apiserver.endpoints.streaming.connection import Substream, UpgradedConnection
from kube_actors.apiserver.endpoints.streaming.multiplexing import (
    OPENING_S,
    Channels,
    Stream,
    Streams,
)
from kube_actors.apiserver.request import SessionResponse, StreamingSession


async def by_channels(
    line: UpgradedConnection, tasks: TaskGroup, answer: SessionResponse, _: StreamingSession
) -> None:
    """Run port-forward over WebSocket channels, with one connection per requested port.

    Each port has a data and an error channel, and the first message on both is the port number.
    """
    channels = Channels(line, 2 * len(answer.ports), 0)
    tasks.start_soon(channels.listen)
    lanes = channels.lanes
    for number, lane in enumerate(lanes):
        await lane.send_messages(answer.ports[number // 2].to_bytes(2, "little"))
    async with anyio.create_task_group() as connections:
        for port, data, error in zip(answer.ports, lanes[::2], lanes[1::2], strict=True):
            connections.start_soon(_forward, answer, str(port), data, error)


async def by_streams(
    line: UpgradedConnection, tasks: TaskGroup, answer: SessionResponse, _: StreamingSession
) -> None:
    """Run port-forward over SPDY, until the client disconnects.

    Each pair of a data and an error stream carries one TCP connection to the pod.
    """
    streams = Streams(line)
    waiting: dict[str, tuple[list[Stream], anyio.Event]] = {}

    def accepted(stream: Stream) -> None:
        request = stream.headers.get("requestid", "")
        if request in waiting:
            pair, complete = waiting.pop(request)
            pair.append(stream)
            complete.set()
        else:
            waiting[request] = [stream], anyio.Event()
            tasks.start_soon(serve, request, *waiting[request])

    async def serve(request: str, pair: list[Stream], complete: anyio.Event) -> None:
        with anyio.move_on_after(OPENING_S):
            await complete.wait()
        if not complete.is_set():
            del waiting[request]
        pair.sort(key=lambda stream: stream.role)
        if [stream.role for stream in pair] == ["data", "error"]:
            data, error = pair
            with data.kept:
                await _forward(answer, data.headers.get("port", ""), data, error)
        await streams.end(*pair)

    await streams.listen(accepted)


async def _forward(answer: SessionResponse, port: str, data: Substream, error: Substream) -> None:
    assert answer.dial is not None
    error.deafen()
    try:
        async with answer.dial(port) as talk:
            status = await converse(talk, {"stdin": data, "stdout": data})
    except errors.StatusError as refusal:
        status = refusal.status()
    data.deafen()
    if status["status"] != "Success":
        await error.send_messages(status["message"].encode())
