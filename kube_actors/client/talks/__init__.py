"""Pod streaming: exec, attach, port-forward, logs, copy and proxy.

This package has the session messages, the SPDY framing and the client side.
"""

from kube_actors.client.talks import spdy
from kube_actors.client.talks.pods import PodTalks
from kube_actors.client.talks.proxied import OF_ONE_HOP, ProxyResponse, is_passed_on
from kube_actors.client.talks.sessions import (
    OpenSession,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
    say,
)
from kube_actors.client.talks.stream import PodStream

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
