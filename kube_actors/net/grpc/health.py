"""Client for gRPC's health checking protocol (``grpc.health.v1``)."""

import anyio
from google.protobuf.message import DecodeError
from google.protobuf.wrappers_pb2 import Int32Value, StringValue

from kube_actors.net.grpc.channel import Channel, Endpoint
from kube_actors.net.grpc.status import Code, GrpcError

_CHECK = "/grpc.health.v1.Health/Check"
_SERVING = 1
_OTHERS = {2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}
_ANSWER_BYTES_MAX = 10240
_REDIAL_S = 0.1
_METADATA = [(b"user-agent", b"kube-probe/1.37")]


async def check(endpoint: Endpoint, service: str, timeout_s: float, limit: str = "") -> str:
    """Probe a service ("" means the whole server); return the failure message, or "" if healthy.

    The failure messages match Kubernetes' ``pkg/probe/grpc``. ``limit`` is the text that they show
    for the timeout, such as ``1s``. As in Kubernetes, a server that is not listening yet is
    redialled until the timeout.
    """
    limit = limit or f"{timeout_s:g}s"
    async with anyio.create_task_group() as tasks:
        channel = Channel((endpoint,), tasks.start_soon, message_bytes_max=_ANSWER_BYTES_MAX)
        try:
            status = await _status(channel, service, anyio.current_time() + timeout_s)
        except GrpcError as error:
            return _failure(error, endpoint, limit)
        finally:
            tasks.cancel_scope.cancel()
    if status == _SERVING:
        return ""
    return f'service unhealthy (responded with "{_OTHERS.get(status, "UNKNOWN")}")'


async def _status(channel: Channel, service: str, deadline: float) -> int:
    # Request and response have one field each, as protobuf's wrappers do.
    request = StringValue(value=service).SerializeToString()
    while (left_s := deadline - anyio.current_time()) > 0:
        try:
            response = await channel.unary(_CHECK, request, left_s, _METADATA)
            return int(Int32Value.FromString(response).value)
        except DecodeError as error:
            raise GrpcError(Code.INTERNAL, str(error)) from None
        except GrpcError as error:
            if error.received:
                raise
        await anyio.sleep_until(min(anyio.current_time() + _REDIAL_S, deadline))
    raise GrpcError(Code.DEADLINE_EXCEEDED, "context deadline exceeded", received=False)


def _failure(error: GrpcError, endpoint: Endpoint, limit: str) -> str:
    if not error.received:
        service = f'service "{endpoint.authority}"'
        return f"timeout: failed to connect {service} within {limit}: {error.text}"
    if error.code is Code.DEADLINE_EXCEEDED:
        return f"timeout: health rpc did not complete within {limit}"
    if error.code is Code.UNIMPLEMENTED:
        protocol = "the grpc health protocol (grpc.health.v1.Health)"
        return f"error: this server does not implement {protocol}: {error.text}"
    code = error.code.name.title().replace("_", "")
    return f"error: health rpc probe failed: rpc error: code = {code} desc = {error.text}"
