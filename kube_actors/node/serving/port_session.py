"""``kubectl port-forward``: a TCP connection to a pod, wrapped as a ``Session``."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress

import anyio
from anyio.abc import ByteStream, TaskGroup

from kube_actors.api import with_port
from kube_actors.net.outbound import connect_within
from kube_actors.node.runtimes import ContainerRuntime, PortForwarder, RuntimeRefused, Session

_CONNECT_S = 3.0
_PIECE_BYTES = 256 << 10


class _Connection:
    exit_code = 0

    def __init__(self, stream: ByteStream, tasks: TaskGroup) -> None:
        self._stream, self._tasks = stream, tasks
        self._sent = anyio.Event()
        self._sent.set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        # Treat a reset as EOF: on an error, kubectl would drop all other connections too.
        with suppress(anyio.EndOfStream, anyio.BrokenResourceError, OSError):
            while True:
                yield "stdout", await self._stream.receive(_PIECE_BYTES)

    async def write(self, data: bytes) -> int:
        await self._sent.wait()
        self._queue(data)
        return len(data)

    def end_input(self) -> None:
        self._queue(b"")

    def _queue(self, data: bytes) -> None:
        # Send in a separate task: after a cancelled send, the amount written is unknown.
        before, self._sent = self._sent, anyio.Event()
        self._tasks.start_soon(self._send, data, before, self._sent)

    async def _send(self, data: bytes, before: anyio.Event, sent: anyio.Event) -> None:
        await before.wait()
        with suppress(anyio.BrokenResourceError, anyio.ClosedResourceError, OSError):
            await (self._stream.send(data) if data else self._stream.send_eof())
        sent.set()

    def resize(self, columns: int, rows: int) -> None:
        pass


@asynccontextmanager
async def open_port(runtime: ContainerRuntime, pod_uid: str, port: int) -> AsyncGenerator[Session]:
    """Connect to a port of a pod that has a sandbox; raises RuntimeRefused if nobody listens."""
    sandbox = runtime.sandbox(pod_uid)
    assert sandbox is not None
    try:
        with anyio.fail_after(_CONNECT_S):
            stream = await connect_within(sandbox.ip, port)
    except OSError as error:
        if not isinstance(runtime, PortForwarder):
            why = "timed out" if isinstance(error, TimeoutError) else "connection refused"
            text = f"dial tcp {with_port(sandbox.ip, port)}: {why}; does it listen on $POD_IP?"
            raise RuntimeRefused("NotListening", text) from None
        async with runtime.forward_port(pod_uid, port) as session:
            yield session
        return
    async with stream, anyio.create_task_group() as tasks:
        yield _Connection(stream, tasks)
        tasks.cancel_scope.cancel()
