"""Pod streaming: exec, attach, port-forward, logs, copy and proxy.

This package has the session messages, the SPDY framing and the client side.
"""

from kube_actors.client.streaming import spdy
from kube_actors.client.streaming.pods import PodTalks
from kube_actors.client.streaming.proxied import OF_ONE_HOP, ProxyResponse, is_passed_on
from kube_actors.client.streaming.sessions import (
    OpenSession,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
    say,
)
from kube_actors.client.streaming.stream import PodStream

__all__ = [
    "OF_ONE_HOP",
    "OpenSession",
    "PodStream",
    "PodTalks",
    "ProxyResponse",
    "SessionEnded",
    "SessionInput",
    "SessionOpened",
    "SessionOutput",
    "SessionSize",
    "is_passed_on",
    "say",
    "spdy",
]
