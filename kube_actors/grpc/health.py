"""Asking a server how it is, by gRPC's health checking protocol (``grpc.health.v1``)."""

import anyio
from google.protobuf.message import DecodeError
from google.protobuf.wrappers_pb2 import Int32Value, StringValue

from kube_actors.grpc.channel import Channel, Endpoint
from kube_actors.grpc.status import GrpcError

_CHECK = "/grpc.health.v1.Health/Check"
_SERVING = 1
_OTHERS = {2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}
_ANSWER_BYTES_MAX = 10240


async def check(endpoint: Endpoint, service: str, timeout_s: float) -> str:
    """Say what is wrong with a service ("" is the whole server); "" if it serves."""
    # Question and answer have one field each, as protobuf's wrappers do.
    question = StringValue(value=service).SerializeToString()
    async with anyio.create_task_group() as tasks:
        channel = Channel((endpoint,), tasks.start_soon, message_bytes_max=_ANSWER_BYTES_MAX)
        try:
            status = Int32Value.FromString(await channel.unary(_CHECK, question, timeout_s)).value
        except (GrpcError, DecodeError) as error:
            return f"health rpc probe failed: {error}"
        finally:
            tasks.cancel_scope.cancel()
    if status == _SERVING:
        return ""
    return f'service unhealthy (responded with "{_OTHERS.get(status, "UNKNOWN")}")'
