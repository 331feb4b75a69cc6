"""The rules of figure 2 and of the thesis: functions of a member's state, a file a chapter.

They are offered as files and called by their file's name, so that who experiments can put another
in the place of one (``examples/raft/break_a_rule.py``).
"""

from kube_actors.raft.rules.membership import (
    LEAVE_JOINT,
    ChangeType,
    ConfigChange,
    MemberChange,
    Transition,
    changed,
    decode_config,
)
from kube_actors.raft.rules.roles import become_follower
from kube_actors.raft.rules.terms import settle_term

__all__ = [
    "LEAVE_JOINT",
    "ChangeType",
    "ConfigChange",
    "MemberChange",
    "Transition",
    "become_follower",
    "changed",
    "decode_config",
    "departing",
    "election",
    "following",
    "membership",
    "proposals",
    "reads",
    "replication",
    "settle_term",
    "transfer",
]
