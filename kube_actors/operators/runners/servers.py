"""The servers that an operator reaches besides the API: scripted mocks, and pods with programs."""

from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any

import anyio
from anyio.abc import AnyByteStream, ByteStream, TaskGroup
from attrs import frozen

from kube_actors.apiserver.http import serve_connection
from kube_actors.operators.stand_ins.server import StandIns
from kube_actors.simulation.network import Host, connect, is_loopback

Handler = Callable[[AnyByteStream], Coroutine[Any, Any, None]]
STREAM_ERRORS = (OSError, anyio.BrokenResourceError, anyio.ClosedResourceError)


@frozen
class Servers:
    """Finds the server at a name or address: a scripted mock (stand-in) first, or else a pod.

    ``operands`` is a host on the cluster's simulated network, if any pod runs a program.
    ``dial_real`` connects to a real pod by a name or address. It raises ``socket.gaierror`` if the
    cluster has no such host, and another OSError if the host does not answer.
    """

    stand_ins: StandIns
    operands: Host | None
    tasks: TaskGroup
    dial_real: Callable[[str, int], Awaitable[ByteStream]] | None = None

    def has_stand_in(self, name: str) -> bool:
        """Check whether a scripted mock server may answer at a host name."""
        return self.stand_ins.answers_all or self.stand_ins.serves(name)

    async def serve_script(self, stream: AnyByteStream) -> None:
        """Serve a connection with the scripted responses of a mock server."""
        await serve_connection(self.stand_ins, stream)

    def addresses(self, name: str) -> list[str]:
        """Return the addresses that the cluster's DNS has for a host name."""
        with suppress(OSError):
            return self.operands.resolve(name) if self.operands else []
        return []

    def find(self, host: str, port: int) -> Handler | None:
        """Return the handler for connections to a host and port; None if they would be refused."""
        if self.stand_ins.serves(host, port):
            return self.serve_script
        for ip in self.addresses(host):
            assert self.operands
            with suppress(OSError):
                endpoint = None if is_loopback(ip) else self.operands.route("TCP", (ip, port))
                if not endpoint:
                    continue
                pod = self.operands.find(endpoint[0])
                if pod and pod.bound("TCP", endpoint):
                    return partial(_relay, self.operands, *endpoint)
        return self.serve_script if self.stand_ins.answers_all else None

    def start(self, handler: Handler, stream: AnyByteStream) -> None:
        """Serve an operator's connection with ``handler``, in a background task."""
        with suppress(RuntimeError):  # It may arrive after the run's tasks have ended.
            self.tasks.start_soon(handler, stream)


async def _relay(source: Host, ip: str, port: int, client: AnyByteStream) -> None:
    """Copy bytes both ways between a client and a simulated pod, until the pod's side ends."""
    with suppress(*STREAM_ERRORS):
        async with client:
            await splice(await connect(source, ip, port), client)


async def splice(pod: ByteStream, client: AnyByteStream) -> None:
    """Copy bytes both ways between two streams until ``pod`` ends, and then close ``pod``."""
    with suppress(*STREAM_ERRORS):
        async with pod, anyio.create_task_group() as tasks:
            tasks.start_soon(_copy, client, pod)
            await _copy(pod, client)
            tasks.cancel_scope.cancel()


async def _copy(source: AnyByteStream, sink: AnyByteStream) -> None:
    with suppress(*STREAM_ERRORS):
        async for data in source:
            await sink.send(data)
    with suppress(*STREAM_ERRORS, NotImplementedError):  # TLS has no half-close.
        await sink.send_eof()
