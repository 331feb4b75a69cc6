"""Streaming for ``exec``, ``attach`` and ``port-forward``: WebSocket, SPDY or tunnelled SPDY.

Buffering is bounded in both directions, and a client disconnect ends the session once the input
that the client has sent is passed on.
"""

from kube_actors.apiserver.endpoints.streaming.actors import ChannelSessions
from kube_actors.apiserver.endpoints.streaming.commands import relay_output
from kube_actors.apiserver.endpoints.streaming.connection import IDLE_S, MESSAGE_BYTES_MAX
from kube_actors.apiserver.endpoints.streaming.negotiation import hold

__all__ = ["IDLE_S", "MESSAGE_BYTES_MAX", "ChannelSessions", "hold", "relay_output"]
