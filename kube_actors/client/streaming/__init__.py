"""Pod streaming: exec, attach, port-forward, logs, copy and proxy.

This package has the session messages, the SPDY framing and the client side.
"""

from kube_actors.client.streaming import spdy
from kube_actors.client.streaming.pod_handle import PodHandle
from kube_actors.client.streaming.pods import PodStreaming
from kube_actors.client.streaming.proxied import OF_ONE_HOP, ProxyResponse, is_forwarded_header
from kube_actors.client.streaming.sessions import (
    OpenSession,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
    send_to_session,
)
from kube_actors.client.streaming.shielding import run_shielded
from kube_actors.client.streaming.stream import PodStream

__all__ = [
    "OF_ONE_HOP",
    "OpenSession",
    "PodHandle",
    "PodStream",
    "PodStreaming",
    "ProxyResponse",
    "SessionEnded",
    "SessionInput",
    "SessionOpened",
    "SessionOutput",
    "SessionSize",
    "is_forwarded_header",
    "run_shielded",
    "send_to_session",
    "spdy",
]
