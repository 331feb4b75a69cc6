"""``Replicated``: a Python object that several processes keep identical, with Raft over TCP.

It uses the store's write-ahead log. Nothing is sent or acknowledged before the records that it
depends on are synced.
"""

from kube_actors.replicated.group import Group, join, node_name, open_disk
from kube_actors.replicated.membership import NodeInfo
from kube_actors.replicated.migration import StoredCall, StoredObject
from kube_actors.replicated.peers import Diverged
from kube_actors.replicated.replica import OutcomeUnknown
from kube_actors.replicated.replicated import Replicated
from kube_actors.replicated.streams import Change

__all__ = [
    "Change",
    "Diverged",
    "NodeInfo",
    "OutcomeUnknown",
    "Replicated",
    "StoredCall",
    "StoredObject",
]
