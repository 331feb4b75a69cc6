"""``healthCheckNodePort`` server for Services with ``externalTrafficPolicy: Local``.

Like kube-proxy, it responds to any request with 200 or 503 and the number of local endpoints.
"""

import logging
import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import anyio
import orjson
from anyio.abc import ByteStream, TaskGroup
from anyio.streams.buffered import BufferedByteReceiveStream

from kube_actors.actor.tcp import rate_limited, serve_streams
from kube_actors.host import close_on_fork

_ASKERS_MAX, _HEAD_BYTES_MAX, _PATIENCE_S, _AGAIN_S = 16, 8192, 2.0, 5.0
logger = logging.getLogger(__name__)


class Health(NamedTuple):
    """What a ``healthCheckNodePort`` reports: a Service and its number of local ready endpoints."""

    namespace: str
    name: str
    endpoints: int

    def response(self) -> bytes:
        """Return the complete HTTP response."""
        service = {"namespace": self.namespace, "name": self.name}
        report = {"service": service, "localEndpoints": self.endpoints, "serviceProxyHealthy": True}
        status, body = (
            "200 OK" if self.endpoints else "503 Service Unavailable",
            orjson.dumps(report),
        )
        return (
            f"HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close\r\n"
            f"X-Load-Balancing-Endpoint-Weight: {self.endpoints}\r\n"
            f"Content-Length: {len(body)}\r\n\r\n"
        ).encode() + body


class HealthPorts:
    """Serves health check node ports at ``address``; ``make`` creates the TCP sockets."""

    def __init__(self, tasks: TaskGroup, address: str, make: Callable[[], socket.socket]) -> None:
        self._tasks, self._address, self._make = tasks, address, make
        self._health_by_port: Mapping[int, Health] = {}
        self._scopes: dict[int, anyio.CancelScope] = {}
        self._trouble = rate_limited(
            lambda text: logger.warning("healthCheckNodePort error: %s", text)
        )

    def apply(self, health_by_port: Mapping[int, Health]) -> None:
        """Serve exactly the health check ports in ``health_by_port``."""
        self._health_by_port = health_by_port
        for port in self._scopes.keys() - health_by_port.keys():
            self._scopes.pop(port).cancel()
        for port in health_by_port.keys() - self._scopes.keys():
            self._scopes[port] = anyio.CancelScope()
            self._tasks.start_soon(self._keep, port, self._scopes[port])

    async def _keep(self, port: int, scope: anyio.CancelScope) -> None:
        with scope:
            while True:
                try:
                    await self._listen(port)
                except OSError as error:
                    self._trouble(f"cannot open {port}: {error}")
                await anyio.sleep(_AGAIN_S)

    async def _listen(self, port: int) -> None:
        with close_on_fork(self._make()) as listener:
            listener.setblocking(False)
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.bind((self._address, port))
            listener.listen()
            async with anyio.create_task_group() as tasks:
                answer = partial(self._answer, port)
                await serve_streams(listener, answer, tasks, _ASKERS_MAX, self._trouble)

    async def _answer(self, port: int, asker: ByteStream) -> None:
        faults = (anyio.IncompleteRead, anyio.DelimiterNotFound, anyio.BrokenResourceError)
        with anyio.move_on_after(_PATIENCE_S), suppress(*faults):
            await BufferedByteReceiveStream(asker).receive_until(b"\r\n\r\n", _HEAD_BYTES_MAX)
            if health := self._health_by_port.get(port):
                await asker.send(health.response())
