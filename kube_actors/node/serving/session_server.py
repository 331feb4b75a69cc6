"""The kubelet's streaming server for exec, attach and port-forward.

Only the client that opened a session may write to it. When that client disconnects or the kubelet
stops, the session is closed, and its command runs on.
"""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, aclosing, suppress

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob, Delivery, StreamWriter, Tasks
from kube_actors.client import (
    KubeletRefused,
    OpenSession,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
)
from kube_actors.node.runtimes import ContainerRuntime, RuntimeRefused, Session, SessionConfig
from kube_actors.node.serving.port_session import open_port

SESSIONS_MAX = 256
_OVER = KubeletRefused("NotFound", "the session is over")


@frozen(eq=False)
class _OpenSession:
    session: Session
    tasks: Tasks


class SessionServer:
    """Serves a kubelet's exec, attach and port-forward sessions.

    ``find`` is a function that returns the container ID or pod UID that a request refers to.
    """

    def __init__(self, runtime: ContainerRuntime, find: Callable[[OpenSession], str]) -> None:
        self._runtime = runtime
        self._find = find
        self._held: dict[tuple[str, int], _OpenSession] = {}
        self._opened = 0

    async def serve(self, delivery: Delivery, request: OpenSession) -> None:
        """Serve one exec, attach or port-forward session until it ends."""
        writer = delivery.open()
        try:
            if len(self._held) >= SESSIONS_MAX:
                raise KubeletRefused(
                    "Internal", f"too many sessions: {SESSIONS_MAX} are already open on this node"
                )
            found = self._find(request)
            if request.only_look:
                await _send_messages(writer, SessionOpened(0))
                writer.close()
                return
            async with self._open(found, request) as session:
                await self._hold(session, delivery, request)
        except RuntimeRefused as refusal:
            if refusal.reason == "NotRunning":
                writer.close(not_found(request))
            else:
                # The container exists but the command failed: report that as the session's result.
                await _send_messages(writer, SessionOpened(0), SessionEnded(-1, refusal.message))
        except KubeletRefused as refusal:
            writer.close(refusal)
        writer.close()

    def _open(self, found: str, request: OpenSession) -> AbstractAsyncContextManager[Session]:
        if not request.container:
            return open_port(self._runtime, found, request.port)
        config = SessionConfig(request.command, request.stdin, request.tty)
        return self._runtime.open_session(found, config)

    async def _hold(self, session: Session, delivery: Delivery, request: OpenSession) -> None:
        self._opened += 1
        key = (str(delivery.source), self._opened)
        async with anyio.create_task_group() as tasks:
            self._held[key] = _OpenSession(session, tasks)
            try:
                tasks.start_soon(stop_when_unread, delivery, tasks.cancel_scope)
                await _stream_output(session, delivery.open(), request, self._opened)
                tasks.cancel_scope.cancel()
            finally:
                del self._held[key]

    def take(self, delivery: Delivery) -> None:
        """Forward input or a resize to its session; reply NotFound if the session has ended."""
        message = delivery.message
        assert isinstance(message, SessionInput | SessionSize)
        held = self._held.get((str(delivery.source), message.session))
        if held is None:
            delivery.fail(_OVER)
        elif isinstance(message, SessionSize):
            held.session.resize(message.columns, message.rows)
            delivery.open().close()
        else:
            held.tasks.start_soon(_write, held.session, delivery, message)


async def _send_messages(writer: StreamWriter, *messages: object) -> None:
    with suppress(anyio.BrokenResourceError):
        for message in messages:
            await writer.send(message)


async def _stream_output(
    session: Session, writer: StreamWriter, request: OpenSession, number: int
) -> None:
    """Stream a session's output to the client, with backpressure, and then its exit code."""
    wanted = {"stdout": request.stdout, "stderr": request.stderr}
    with suppress(anyio.BrokenResourceError):
        await writer.send(SessionOpened(number))
        try:
            async with aclosing(session.output()) as output:
                async for stream, data in output:
                    if wanted[stream]:
                        await writer.send(SessionOutput(stream, Blob(data)))
            ended = SessionEnded(session.exit_code)
        except RuntimeRefused as refusal:
            ended = SessionEnded(-1, refusal.message)
        await writer.send(ended)


async def _write(session: Session, delivery: Delivery, message: SessionInput) -> None:
    taken, data, writer = 0, message.data, delivery.open()
    try:
        while taken < len(data):
            taken += await session.write(data[taken:])
        if message.last:
            session.end_input()
        writer.close()
    finally:
        writer.close(_OVER)


async def stop_when_unread(delivery: Delivery, scope: anyio.CancelScope) -> None:
    """Cancel ``scope`` once the reader of a stream has left."""
    await delivery.wait_cancelled()
    scope.cancel()


def not_found(request: OpenSession) -> KubeletRefused:
    """Return the upstream kubelet's error for a container that is not running."""
    return KubeletRefused("Internal", f'container not found ("{request.container}")')
