"""Gateway actor: forwards ``ApiRequest`` messages to a remote API server over HTTP."""

import os
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import httpx
from anyio.streams.memory import MemoryObjectSendStream

from kube_actors._base.blocks import block
from kube_actors.actor import (
    Actor,
    ActorSystem,
    Address,
    Blob,
    Child,
    Delivery,
    MemoryNetwork,
    Supervisor,
)
from kube_actors.actor.loop import HostClock, unwrap_single
from kube_actors.api import StatusError, errors
from kube_actors.client.client import Client
from kube_actors.client.messages import ApiRefused, ApiRequest, ApiResponse, LogChunk, ResponseHead
from kube_actors.client.remote.access import find_access
from kube_actors.client.remote.transport import Transport, closing, is_proxied, refusal
from kube_actors.client.remote.watches import relay_watch
from kube_actors.client.transport import FailoverTransport
from kube_actors.serialization import checked

_ADDRESS = Address("apiserver/remote")
_LOOK_S = 5.0
_REQUEST_S = 70.0
"""Longer than kube-apiserver's own limit of 60 s for a request."""
_WARNING = re.compile(r'299 \S+ "((?:[^"\\]|\\.)*)"')


@block
@checked
@asynccontextmanager
async def connect(
    kubeconfig: str | Path | Mapping[str, Any] | None = None, context: str = ""
) -> AsyncIterator[Client]:
    """Open a ``Client`` for the cluster that kubectl would use: ``async with connect() as client``.

    The client always acts as the context's user and defaults to the context's namespace. Of the pod
    streams it supports logs and ``proxy``, where a status of 400 or more raises ``StatusError``. If
    the connection breaks during a write, the result is a 504 and the outcome is unknown.

    Args:
        kubeconfig: One file, or its content as a dict, such as ``cluster.kubeconfig``. Defaults to
            the merged files of $KUBECONFIG, then ``~/.kube/config``, then the in-cluster service
            account.
        context: The context to use instead of the current-context.

    Raises:
        BadKubeconfig: The kubeconfig is unusable; the message gives the file and line.
    """
    access = find_access(kubeconfig, context)
    await access.headers()
    transport = Transport(access)
    # A cancellation from outside must not end the gateway before the block has cleaned up, for
    # example by releasing a Lease. So the gateway has its own task, which ends with the block.
    gateway = anyio.CancelScope(shield=True)
    send, receive = anyio.create_memory_object_stream[Client](1)
    try:
        async with transport.http, send, receive, anyio.create_task_group() as tasks:
            tasks.start_soon(_run_gateway, transport, access.config.namespace, gateway, send)
            try:
                yield await receive.receive()
            finally:
                gateway.cancel()
        return
    except BaseExceptionGroup as group:
        failure = unwrap_single(group)
    raise failure


async def _run_gateway(
    transport: Transport,
    namespace: str,
    scope: anyio.CancelScope,
    send: MemoryObjectSendStream[Client],
) -> None:
    """Run the gateway until ``scope`` is cancelled, and send a client of it."""
    seed = int.from_bytes(os.urandom(8))
    with scope:
        async with (
            ActorSystem(MemoryNetwork(seed), HostClock(), seed) as system,
            Supervisor(system, name="remote") as root,
            system.client("client/remote") as actor,
        ):
            root.start(Child(_ADDRESS, partial(_serve, transport)))
            # No retries here: the HTTP transport has made those that the server asked for.
            times = {"attempt_s": _REQUEST_S, "write_s": _REQUEST_S, "retry_s": 0.0}
            failover = FailoverTransport(
                actor, (_ADDRESS,), "system:admin", ("system:masters",), metrics=None, **times
            )
            failover.has_fixed_user = True
            client = Client(actor, (_ADDRESS,), transport=failover, namespace=namespace)
            send.send_nowait(client.logging_warnings())
            await anyio.sleep_forever()


async def _serve(transport: Transport, actor: Actor) -> None:
    while True:
        actor.spawn(_pass_on, transport, await actor.receive())


async def _pass_on(transport: Transport, delivery: Delivery) -> None:
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(_until_left, delivery, tasks.cancel_scope)
        try:
            await _relay(transport, delivery)
        except (ApiRefused, StatusError) as error:
            refused = error if isinstance(error, ApiRefused) else refusal(error)
            if delivery.expects == "stream":
                delivery.fail(refused)
            else:
                delivery.reply(ApiResponse(refused.status, refused.body))
        except anyio.BrokenResourceError:
            pass  # The caller has left the stream.
        tasks.cancel_scope.cancel()


async def _until_left(delivery: Delivery, scope: anyio.CancelScope) -> None:
    while True:
        await anyio.sleep(_LOOK_S)
        if delivery.cancelled:
            scope.cancel()


async def _relay(transport: Transport, delivery: Delivery) -> None:
    request: ApiRequest = delivery.message
    if delivery.expects != "stream":
        async with transport.open(request, delivery) as response:
            body = Blob(await response.aread())
        found = _WARNING.findall(response.headers.get("warning", ""))
        warnings = tuple(re.sub(r"\\(.)", r"\1", each) for each in found)
        delivery.reply(ApiResponse(response.status_code, body, warnings))
        return
    if "watch" in dict(request.query) and not is_proxied(request):
        await relay_watch(transport, delivery)
    else:
        await _relay_bytes(transport, request, delivery)
    delivery.open().close()


async def _relay_bytes(transport: Transport, request: ApiRequest, delivery: Delivery) -> None:
    async with transport.open(request, delivery) as response:
        writer, proxied = delivery.open(), is_proxied(request)
        try:
            async with closing(response.aiter_raw() if proxied else response.aiter_bytes()) as body:
                if proxied:
                    headers = tuple(response.headers.multi_items())
                    await writer.send(ResponseHead(response.status_code, headers))
                async for piece in body:
                    await writer.send(LogChunk(Blob(piece)))
        except httpx.RequestError:
            raise errors.service_unavailable("the response was interrupted") from None
