"""A gRPC server and client over HTTP/2, on anyio byte streams.

``h2`` implements HTTP/2, and this package adds gRPC. It runs on asyncio and trio, also in virtual
time over in-memory streams, and every wait can be cancelled. Messages are bytes; only ``health``
and ``tables`` use protobuf.

Wire format: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md

The etcd API, gRPC probes and the CRI runtime use it.
"""

from kube_actors.net.grpc import health, link
from kube_actors.net.grpc.call import Call
from kube_actors.net.grpc.channel import Channel, Dial, Endpoint, Spawn, Subchannel, dial_tcp
from kube_actors.net.grpc.server import (
    MESSAGE_BYTES_MAX,
    Certificate,
    GrpcServer,
    Methods,
    Peer,
    ResponseWriter,
    Streaming,
    Unary,
    common_name,
)
from kube_actors.net.grpc.signal import Signal
from kube_actors.net.grpc.status import Code, GrpcError, Headers
from kube_actors.net.grpc.tables import messages_of

__all__ = [
    "link",
    "Signal",
    "ResponseWriter",
    "Call",
    "Certificate",
    "Channel",
    "Code",
    "Dial",
    "Endpoint",
    "GrpcError",
    "GrpcServer",
    "Headers",
    "MESSAGE_BYTES_MAX",
    "Methods",
    "Peer",
    "Spawn",
    "Streaming",
    "Subchannel",
    "Unary",
    "common_name",
    "dial_tcp",
    "health",
    "messages_of",
]
