"""Streaming for ``exec``, ``attach`` and ``port-forward``: WebSocket, SPDY or tunnelled SPDY.

Buffering is bounded in both directions, and a client disconnect ends everything that was started
for it.
"""

from kube_actors.apiserver.doors.talks.actors import ChannelTalks
from kube_actors.apiserver.doors.talks.commands import told
from kube_actors.apiserver.doors.talks.line import IDLE_S, MESSAGE_BYTES_MAX
from kube_actors.apiserver.doors.talks.negotiation import hold

__all__ = ["IDLE_S", "MESSAGE_BYTES_MAX", "ChannelTalks", "hold", "told"]
