"""Membership of the store's Raft group, and each member's knowledge of its peers.

Covers membership changes, peer handshakes and addresses, leader failure detection, the corruption
check, and rejoining under a new ID after a disk loss. Each component receives the member's shared
core (``Replica``) and the components that it uses, never the whole member: nothing here imports
``store.member``.
"""

from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.corruption import CorruptionCheck, serve_hash
from kube_actors.store.group.guards import check_caught_up, check_majority
from kube_actors.store.group.handshake import PeerHandshakes
from kube_actors.store.group.incarnation import Incarnation, join, new_run_id, resume, signed
from kube_actors.store.group.leader_watch import LeaderWatch, WatchLeader
from kube_actors.store.group.membership import Change, Membership, Relayed
from kube_actors.store.group.peers import Greeted, Greeting, Peers
from kube_actors.store.group.rebuild import CannotRebuild, LogReplaced, Rebuild, seek_promotion
from kube_actors.store.group.replica import Replica, ServingReplica
from kube_actors.store.group.status import describe_member, describe_state

__all__ = [
    "AddressBook",
    "CannotRebuild",
    "Change",
    "CorruptionCheck",
    "Greeted",
    "Greeting",
    "Incarnation",
    "LeaderWatch",
    "LogReplaced",
    "Membership",
    "PeerHandshakes",
    "Peers",
    "Relayed",
    "Replica",
    "ServingReplica",
    "WatchLeader",
    "check_caught_up",
    "check_majority",
    "describe_member",
    "describe_state",
    "join",
    "new_run_id",
    "Rebuild",
    "resume",
    "seek_promotion",
    "serve_hash",
    "signed",
]
