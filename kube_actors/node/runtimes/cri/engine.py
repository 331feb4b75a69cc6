"""CRI gRPC client. Each call uses a new connection, since the engine may restart at any time."""

import math
import re
import socket
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from ipaddress import ip_address
from typing import Any

import anyio
from google.protobuf.message import DecodeError

from kube_actors.actor.tcp import BareStream
from kube_actors.net.grpc import Channel, Endpoint, GrpcError
from kube_actors.node.runtimes.cri.messages import pb

CALL_S = 120.0
_RESPONSE_BYTES_MAX = 16 << 20


def _anything(_: Any) -> bool:
    return True


def _is_address(text: str) -> bool:
    try:
        found = ip_address(text)
    except ValueError:
        return False
    is_unusable = found.is_unspecified or found.is_multicast
    return not ("%" in text or is_unusable or getattr(found, "ipv4_mapped", None))


# Almost any bytes decode as protobuf, so check the responses. The runtime's name must be a valid
# label value; a host-network sandbox has no IP address.
_is_name = re.compile(r"[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?", re.ASCII).fullmatch
_RESPONSE_CHECKS: dict[str, Callable[[Any], object]] = {
    "Version": lambda response: (
        _is_name(response.runtime_name) and len(response.runtime_version) < 256
    ),
    "RunPodSandbox": lambda response: response.text,
    "CreateContainer": lambda response: response.text,
    "PodSandboxStatus": lambda response: _is_address(response.status.network.text or "::1"),
}


async def _dial(path: str) -> BareStream:
    """Connect to a Unix socket; avoids anyio's stream, which may log a traceback on cancel."""
    await anyio.lowlevel.checkpoint()
    with ExitStack() as unless_taken:
        sock = unless_taken.enter_context(socket.socket(socket.AF_UNIX))
        # A Unix socket connects immediately, or fails if the listener's backlog is full.
        sock.setblocking(False)
        sock.connect(path)
        stream = BareStream(sock)
        unless_taken.pop_all()
    return stream


class EngineError(OSError):
    """A CRI call failed, timed out or got an invalid response; ``code`` is the gRPC status."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(text)
        self.code = code


class Engine:
    """Client for the CRI engine at the Unix socket ``path``."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._calls_in_flight: dict[anyio.CancelScope, None] = {}
        self._deadline = math.inf

    def fail_calls_in_flight(self) -> None:
        """Fail all calls in flight, even those whose callers are shielded from cancellation."""
        for wait in self._calls_in_flight:
            wait.cancel()

    def end_calls_in(self, seconds: float) -> None:
        """Set a deadline for all current and future calls; ``inf`` removes it."""
        self._deadline = anyio.current_time() + seconds
        for wait in self._calls_in_flight:
            wait.deadline = self._deadline

    async def call(
        self, method: str, request: Any, answer: Any = pb.Word, timeout_s: float = CALL_S
    ) -> Any:
        """Make a unary CRI call and return the decoded response. Raises EngineError.

        ``request`` is the request message, or a string for a request that consists of just an ID.
        ``answer`` is the message class of the response.
        """
        data = (pb.Word(text=request) if isinstance(request, str) else request).SerializeToString()

        async def ask(channel: Channel, path: str) -> Any:
            response = answer.FromString(await channel.unary(path, data, timeout_s))
            if not _RESPONSE_CHECKS.get(method, _anything)(response):
                raise DecodeError
            return response

        with anyio.CancelScope(deadline=self._deadline) as wait:
            self._calls_in_flight[wait] = None
            try:
                return await self._connected(method, ask)
            finally:
                del self._calls_in_flight[wait]
        raise EngineError("UNAVAILABLE", f"{method}: gave up waiting for {self._path}")

    async def listen(self, on_event: Callable[[Any], None]) -> None:
        """Pass each ``ContainerEvent`` of the stream to ``on_event``. Raises EngineError."""

        async def receive_events(channel: Channel, path: str) -> None:
            async with channel.stream(path) as call:
                call.send_nowait(b"", end=True)
                while (message := await call.receive()) is not None:
                    on_event(pb.ContainerEvent.FromString(message))

        await self._connected("GetContainerEvents", receive_events)

    async def _connected(
        self, method: str, exchange: Callable[[Channel, str], Awaitable[Any]]
    ) -> Any:
        path = f"/runtime.v1.{'Image' if 'Image' in method else 'Runtime'}Service/{method}"
        async with anyio.create_task_group() as tasks:
            channel = Channel(
                (Endpoint("localhost", 0),),
                tasks.start_soon,
                dial=lambda _: _dial(self._path),
                message_bytes_max=_RESPONSE_BYTES_MAX,
            )
            try:
                return await exchange(channel, path)
            except GrpcError as error:
                code, text = error.code.name, error.text.replace(str(channel.endpoint), self._path)
            except DecodeError:
                code, text = "INTERNAL", f"{self._path} did not send a valid CRI v1 response"
            finally:
                tasks.cancel_scope.cancel()
        raise EngineError(code, f"{method}: {text}")
