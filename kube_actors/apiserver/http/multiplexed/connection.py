"""One HTTP/2 connection, served by one ASGI application.

A request counts against the stream limit until its handler returns, even if the stream was reset
(rapid reset, CVE-2023-44487). Reading pauses while a write is blocked, so replies to PING and
SETTINGS frames cannot pile up (CVE-2019-9512).
"""

import logging
import math
import re
from collections.abc import Callable
from contextlib import suppress

import anyio
from anyio.abc import AnyByteStream, TaskGroup
from h2.errors import ErrorCodes

from kube_actors.actor.loop import Slot, loop_time, running_library
from kube_actors.actor.tcp import BareStream
from kube_actors.apiserver.asgi_types import AsgiApp
from kube_actors.apiserver.http.connection import PEER_FAULTS, Closable, Endpoint
from kube_actors.apiserver.http.exchange import ClientGone
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.multiplexed.frames import Frames
from kube_actors.apiserver.http.multiplexed.stream import Stream, request_of
from kube_actors.apiserver.http.parsing import BadRequest, Incoming
from kube_actors.net.grpc import Signal, link

_WINDOW_BYTES = 65535
_FRAMES_AT_ONCE = 16
_BLOCK_BYTES_MAX = 16 * 1024
"""Size limit of a compressed header block; decoding can take over a microsecond per byte."""
# ``h2`` allows spaces here, which a proxied HTTP/1.1 backend would read as separators.
_METHOD, _TARGET = re.compile("[A-Z-]+"), re.compile(rb"/[^\x00-\x20\x7f]*")
_log = logging.getLogger(__name__)


class _Connection:
    def __init__(
        self,
        app: AsgiApp,
        stream: AnyByteStream,
        endpoint: Endpoint,
        limits: Limits,
        room: anyio.Semaphore,
    ) -> None:
        self.link = link.Link(client=False, streams_max=limits.streams_max, window=_WINDOW_BYTES)
        self.limits = limits
        self._output = Signal()
        self._app = app
        self._room = room
        self._stream = stream
        self._bare = stream if isinstance(stream, BareStream) else None
        self._endpoint = endpoint
        self._streams: dict[int, Stream] = {}
        self._written = Signal()
        self._spare: Slot | None = None
        self._writing = self._closing = self._ended = False
        self._life = anyio.CancelScope(deadline=loop_time() + limits.head_timeout_s)

    async def run(self) -> None:
        reason = ErrorCodes.NO_ERROR
        # As in HTTP/1.1, requests outlive their connection, so a write is never left half done.
        async with anyio.create_task_group() as requests:
            with self._life:
                async with anyio.create_task_group() as writing:
                    writing.start_soon(self._write)
                    try:
                        with suppress(*PEER_FAULTS):
                            await self._read(requests)
                    except link.LinkBroken:
                        reason = ErrorCodes.PROTOCOL_ERROR
                    self._life.cancel()
            self._ended = True
            self._hand_to_spare_task(None)
            self._written.notify()
            for stream in self._streams.values():
                stream.gone = True
                stream.changed.notify()
            if not self._writing:
                self.link.close(reason)
                with anyio.move_on_after(self.limits.lingering_timeout_s), suppress(*PEER_FAULTS):
                    await self._stream.send(self.link.data_to_send())

    @property
    def busy(self) -> bool:
        return bool(self._streams)

    def close(self) -> None:
        """Close the connection after finishing the requests in progress."""
        self._closing = True
        self._mind_idleness()

    def _mind_idleness(self) -> None:
        idle_s = 0.0 if self._closing else self.limits.idle_timeout_s
        self._life.deadline = math.inf if self._streams else loop_time() + idle_s

    async def _read(self, requests: TaskGroup) -> None:
        frames = Frames(min(self.limits.head_bytes_max, _BLOCK_BYTES_MAX))
        while True:
            data = await self._stream.receive()
            for count, (frame, costly) in enumerate(frames.cut(data)):
                if count and (costly or count % _FRAMES_AT_ONCE == 0):
                    await anyio.lowlevel.checkpoint()
                for happening in self.link.receive(frame):
                    self._happened(happening, requests)
            # Release the buffers, which an idle connection would otherwise keep alive.
            data = frame = b""
            self.flush()
            if self._writing:
                await self._written.wait()

    def flush(self) -> bool:
        """Send pending HTTP/2 frames without blocking; return False if the writer task has to."""
        if self._bare is not None and not (self._writing or self._ended or self.link.is_backed_up):
            data = self.link.data_to_send()
            try:
                if not data or self._bare.send_nowait(data):
                    return True
                self._writing = True
            except PEER_FAULTS:
                self._life.cancel()
        self._output.notify()
        return False

    async def _write(self) -> None:
        with suppress(TimeoutError, *PEER_FAULTS):
            while True:
                if self._writing and self._bare is not None:
                    with anyio.fail_after(self.limits.send_timeout_s):
                        await self._bare.flush()
                data = self.link.data_to_send()
                self._writing = True
                for start in range(0, len(data), self.limits.piece_bytes):
                    with anyio.fail_after(self.limits.send_timeout_s):
                        await self._stream.send(data[start : start + self.limits.piece_bytes])
                self._writing = False
                self._written.notify()
                if not data:
                    await self._output.wait()
        self._life.cancel()

    async def wait_sent(self, stream: int) -> None:
        if self._writing and not self._ended:
            # The write in progress carries earlier data, so wait for it first.
            await self._written.wait()
        self._output.notify()
        while not self._ended:
            await self._written.wait()
            if not self.link.waiting(stream):
                return

    @property
    def is_crowded(self) -> bool:
        return self._room.value < self.limits.connections_max // 2

    def _is_full(self) -> bool:
        return (
            self._closing or not self._room.value or len(self._streams) >= self.limits.streams_max
        )

    def _happened(self, happening: link.Happening, requests: TaskGroup) -> None:
        stream = self._streams.get(getattr(happening, "stream", 0))
        match happening:
            case link.HeadersReceived() if self._is_full():
                self.link.reset(happening.stream, ErrorCodes.REFUSED_STREAM)
            case link.HeadersReceived():
                self._room.acquire_nowait()
                stream = Stream(self, happening.stream, request_of(happening.headers))
                self._streams[stream.number] = stream
                self._mind_idleness()
                if not self._hand_to_spare_task(stream):
                    requests.start_soon(self._work, [stream])
            case link.Arrived() if stream is not None and happening.data and not stream.started:
                stream.request.chunks.append(happening.data)
                stream.unread += happening.weight
            case link.Arrived():
                self.link.consumed(happening.stream, happening.weight)
            case link.Ended() if stream is not None:
                stream.request.complete = True
            case link.WasReset() if stream is not None:
                stream.gone = True
        if stream is not None:
            stream.changed.notify()

    def _hand_to_spare_task(self, stream: Stream | None) -> bool:
        """Pass a request to the idle handler task, or None to end it; False if none is idle."""
        spare, self._spare = self._spare, None
        if spare is None or spare.done():
            return False
        spare.set_result(stream)
        return True

    async def _work(self, first: list[Stream]) -> None:
        """Serve HTTP/2 requests. One idle task is kept for reuse, as starting a task is slow."""
        stream: Stream | None = first.pop()  # A task keeps its arguments alive.
        while stream is not None:
            await self._serve(stream)
            stream = None
            if self._spare is None and not self._ended:
                self._spare = running_library().slot()
                stream = await self._spare

    async def _serve(self, stream: Stream) -> None:
        request = stream.request
        try:
            self._check(request)
            await self._app(self._endpoint.scope(request), stream.receive, stream.send)
        except BadRequest as problem:
            stream.problem = problem
        except ClientGone, ConnectionAbortedError:
            pass
        except Exception:
            # Log a handler's crash and respond 500; the other streams keep running.
            _log.exception("the application failed on %s %r", request.method, request.target)
            stream.problem = BadRequest(500, "internal error")
        if stream.problem is not None and not stream.started:
            rejection, stream.problem = stream.problem, None
            with suppress(ClientGone):
                await stream.send({"type": "http.response.start", "status": rejection.status})
                await stream.send({"type": "http.response.body", "body": f"{rejection}\n".encode()})
        if stream.finished:
            self.link.leave(stream.number)
        else:
            self.link.reset(stream.number, ErrorCodes.INTERNAL_ERROR)
        stream.take()
        self.flush()
        del self._streams[stream.number]
        self._room.release()
        self._mind_idleness()

    def _check(self, request: Incoming) -> None:
        if len(request.headers) > self.limits.headers_max:
            raise BadRequest(431, "too many request header fields")
        if not _METHOD.fullmatch(request.method) or not _TARGET.fullmatch(request.target):
            raise BadRequest(400, "malformed HTTP request: bad :method or :path")


async def serve_connection(
    app: AsgiApp,
    stream: AnyByteStream,
    *,
    endpoint: Endpoint,
    limits: Limits,
    room: anyio.Semaphore,
    opened: Callable[[Closable], None],
) -> None:
    """Serve ``app`` on ``stream`` until either side ends it, then close the stream.

    ``opened`` is called with the connection before anything is read. ``room`` limits the streams of
    all connections together, since each costs as much as an HTTP/1.1 connection.
    """
    try:
        connection = _Connection(app, stream, endpoint, limits, room)
        opened(connection)
        await connection.run()
    finally:
        await anyio.aclose_forcefully(stream)
