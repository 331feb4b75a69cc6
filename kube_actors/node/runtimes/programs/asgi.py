"""Runs an ASGI app for a coroutine container: its lifespan, and the requests of its connections."""

import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, MutableMapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, Final

import anyio
from anyio.abc import TaskGroup

from kube_actors._base.callbacks import USER_ERRORS
from kube_actors.actor.loop import unwrap_single
from kube_actors.node.runtimes.programs.requests import AS_HTTPS
from kube_actors.simulation.network import READABLE, Stream

Event = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Any]]
Send = Callable[[Any], Awaitable[None]]
AsgiApp = Callable[[Any, Receive, Send], Awaitable[None]]
HttpServer = Callable[[AsgiApp, Stream, Callable[[Callable[[], None]], None]], Awaitable[None]]
"""Serves an app on one connection. It first passes its last argument a function that closes the
connection once it is idle."""

_ASGI: Final = {"version": "3.0", "spec_version": "2.3"}
_TEXT: Final = ((b"content-type", b"text/plain; charset=utf-8"),)
_INTERNAL_ERROR, _SERVICE_RESTART = 1011, 1012


@asynccontextmanager
async def lifespan(app: AsgiApp, state: dict[str, Any]) -> AsyncIterator[None]:
    """Run the app's startup before the block, and its shutdown if the block ends normally.

    An app that raises or returns before it answers has no lifespan, as the ASGI specification says.
    Raises RuntimeError if the app reports a failure.
    """
    to_app, inbox = anyio.create_memory_object_stream[Event](2)
    outbox, from_app = anyio.create_memory_object_stream[Event](2)
    answered = False

    async def send(event: Event) -> None:
        nonlocal answered
        answered = True
        await outbox.send(event)

    async def run() -> None:
        with outbox:
            try:
                await app({"type": "lifespan", "asgi": _ASGI, "state": state}, inbox.receive, send)
            except Exception:
                if answered:
                    raise

    async def step(name: str) -> None:
        to_app.send_nowait({"type": f"lifespan.{name}"})
        event: Event = await anext(from_app, {})
        if event.get("type") == f"lifespan.{name}.failed":
            raise RuntimeError(f"the app's {name} failed: {event.get('message', '')}")

    with to_app, inbox, outbox, from_app:
        try:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(run)
                await step("startup")
                yield
                await step("shutdown")
                tasks.cancel_scope.cancel()
        except BaseExceptionGroup as group:
            raise unwrap_single(group) from None


class _Request:
    """An HTTP request's ``receive`` and ``send``, which outlive its use of the connection."""

    def __init__(self, stream: Stream, receive: Receive, send: Send, tasks: TaskGroup) -> None:
        self._socket, self._receive, self._send = stream.socket, receive, send
        self._tasks = tasks
        self._flushed: anyio.Event | None = None
        self._has_body = False
        self._start: Event | None = None
        self._receiving: list[anyio.CancelScope] = []
        self._reading = anyio.Lock()
        self.has_sent = self.is_complete = self.is_disconnected = False
        self.released = anyio.Event()

    async def receive(self) -> Event:
        event: Event = {"type": "http.disconnect"}
        if self.released.is_set():
            await anyio.lowlevel.checkpoint()
            return event
        # No checkpoint before what is known: Starlette polls for a disconnect in a cancelled scope.
        if not (self._has_body and self._has_client_left()):
            with anyio.CancelScope() as scope:
                self._receiving.append(scope)
                try:
                    event = await self._read()
                finally:
                    self._receiving.remove(scope)
        self._has_body = not event.get("more_body")
        self.is_disconnected = event["type"] == "http.disconnect" and not self.is_complete
        return event

    async def _read(self) -> Any:
        try:
            self._reading.acquire_nowait()
        except anyio.WouldBlock:
            await self._reading.acquire()
        try:
            return await self._receive()
        finally:
            self._reading.release()

    def _has_client_left(self) -> bool:
        socket = self._socket
        if not socket.is_connected:
            return True
        return bool(socket.events() & READABLE) and not socket.recv(1, peek=True)

    async def send(self, event: Event) -> None:
        if event.get("more_body"):
            await anyio.lowlevel.checkpoint()  # An endless response to HEAD writes nothing.
        if event["type"] == "http.response.start":
            fields = [f for f in event.get("headers", ()) if f[0].lower() != b"transfer-encoding"]
            self._start = {**event, "headers": fields}
            if all(name.lower() != b"content-length" for name, _ in fields):
                self._tasks.start_soon(self._flush_headers)
        elif event["type"] == "http.response.body" and not self.is_complete:
            if self._start is None:
                raise RuntimeError("the ASGI app sent a body before http.response.start")
            if self._flushed is not None:
                await self._flushed.wait()
            try:
                if not self.has_sent:
                    self.has_sent = True
                    await self._send(self._start)
                await self._send(event)
            except OSError:
                self.is_disconnected = True
                # Only a stream needs to be stopped; what follows a whole response still runs.
                if event.get("more_body"):
                    raise
            if not event.get("more_body"):
                self.is_complete = True
                self.release()

    async def _flush_headers(self) -> None:
        """Send the headers of a stream whose first part is not ready yet, as uvicorn does."""
        if self.has_sent or self._start is None or self.released.is_set():
            return
        self.has_sent, self._flushed = True, anyio.Event()
        with suppress(OSError):  # The app's next send reports the lost client.
            await self._send(self._start)
            await self._send({"type": "http.response.body", "more_body": True})
        self._flushed.set()

    def release(self) -> None:
        """Give the connection back."""
        self.released.set()
        for scope in self._receiving:
            scope.cancel()


class AsgiServer:
    """Serves one app on many connections. What the app raises goes to ``log``."""

    def __init__(
        self,
        app: AsgiApp,
        state: dict[str, Any],
        serve: HttpServer,
        tasks: TaskGroup,
        log: Callable[[str], None],
    ) -> None:
        self._app, self._state, self._serve, self._tasks, self._log = app, state, serve, tasks, log
        self._closers: dict[Stream, Callable[[], None]] = {}
        self._websockets: dict[Send, None] = {}
        self._is_draining = False

    async def serve(self, stream: Stream) -> None:
        """Answer a connection's requests until it ends."""

        def opened(close: Callable[[], None]) -> None:
            self._closers[stream] = close
            if self._is_draining:
                close()

        try:
            await self._serve(partial(self._dispatch, stream), stream, opened)
        finally:
            self._closers.pop(stream, None)

    def drain(self) -> None:
        """Close idle connections and WebSockets now, and the others after their responses."""
        self._is_draining = True
        for close in self._closers.values():
            close()
        for send in self._websockets:
            self._tasks.start_soon(_close_websocket, send, _SERVICE_RESTART)

    async def _dispatch(self, stream: Stream, scope: Event, receive: Receive, send: Send) -> None:
        scope["state"], headers = dict(self._state), scope["headers"]
        if scope["type"] == "websocket":
            await self._run_websocket(scope, receive, send)
            return
        if AS_HTTPS in headers:
            headers.remove(AS_HTTPS)
            scope["scheme"] = "https"
        request = _Request(stream, receive, send, self._tasks)
        # The connection goes on while the app runs what follows its response.
        self._tasks.start_soon(self._respond, scope, request)
        await request.released.wait()
        if not request.is_complete:
            raise ConnectionAbortedError

    async def _respond(self, scope: Event, request: _Request) -> None:
        try:
            await self._app(scope, request.receive, request.send)
            if not (request.is_complete or request.is_disconnected):
                raise RuntimeError("the ASGI app returned without completing its response")
        except USER_ERRORS as error:
            if not (request.is_disconnected and _is_disconnect(error)):
                self._log(traceback.format_exc())
            if not request.has_sent:
                await request.send({"type": "http.response.start", "status": 500, "headers": _TEXT})
                await request.send({"type": "http.response.body", "body": b"Internal Server Error"})
        finally:
            request.release()

    async def _run_websocket(self, scope: Event, receive: Receive, send: Send) -> None:
        async def noting_send(event: Event) -> None:
            await send(event)
            if event["type"] == "websocket.accept":
                self._websockets[send] = None

        try:
            await self._app(scope, receive, noting_send)
        except USER_ERRORS:
            self._log(traceback.format_exc())
            if send in self._websockets:
                await _close_websocket(send, _INTERNAL_ERROR)
        finally:
            self._websockets.pop(send, None)


def _is_disconnect(error: BaseException) -> bool:
    return isinstance(error, OSError) or isinstance(error.__context__, OSError)


async def _close_websocket(send: Send, code: int) -> None:
    with suppress(OSError):
        await send({"type": "websocket.close", "code": code})
