"""``exec``, ``attach`` and ``port-forward``: over WebSockets, over SPDY, or the one in the other.

Neither end runs ahead of the other by more than a bound, and a client that leaves ends all that
was begun for it.
"""

from kube_actors.apiserver.doors.talks.actors import ChannelTalks
from kube_actors.apiserver.doors.talks.commands import told
from kube_actors.apiserver.doors.talks.line import IDLE_S, MESSAGE_BYTES_MAX
from kube_actors.apiserver.doors.talks.negotiation import hold

__all__ = ["IDLE_S", "MESSAGE_BYTES_MAX", "ChannelTalks", "hold", "told"]
