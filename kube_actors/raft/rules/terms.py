"""Handling of messages whose term differs from the receiver's (paper §5.1).

A newer term makes the receiver a follower in that term, except for pre-votes and for vote requests
during a leader's lease. A message of an older term is rejected, and a stale leader is sent the
current term.
"""

from typing import Final

from kube_actors.raft.errors import UnknownMessage
from kube_actors.raft.messages import (
    Append,
    AppendReply,
    Heartbeat,
    InstallSnapshot,
    Message,
    PreVote,
    PreVoteReply,
    Vote,
)
from kube_actors.raft.rules.election import hears_a_leader
from kube_actors.raft.rules.roles import become_follower
from kube_actors.raft.state import RaftState

TERM_MAX: Final = (1 << 63) - 2
_FROM_LEADER: Final = (Append, Heartbeat, InstallSnapshot)


def settle_term(state: RaftState, message: Message) -> bool:
    """Handle a message whose term differs from this member's (paper §5.1).

    Returns True if the caller should go on to process the message, and False if it is stale or
    ignored.
    """
    kind = type(message)
    if message.term > state.term:
        if message.term > TERM_MAX:
            raise UnknownMessage(
                f"term {message.term} from member {message.source} is out of range"
            )
        if kind is Vote and not message.force and hears_a_leader(state):  # type: ignore[union-attr]
            return False
        if kind is PreVote or (kind is PreVoteReply and message.granted):  # type: ignore[union-attr]
            return True
        elapsed, timeout = state.election_elapsed, state.timeout_ticks
        was_leader = state.is_leader
        become_follower(state, message.term, message.source if kind in _FROM_LEADER else 0)
        if kind is Vote and not was_leader:
            # Only a granted vote resets the timer (§5.2): a candidate that cannot win must not
            # keep the one that can from campaigning.
            state.election_elapsed = elapsed
            state.timeout_ticks = timeout
        return True
    if kind in _FROM_LEADER:
        # The sender leads an older term; the reply tells it the current one.
        state.after_persist.append(AppendReply(state.id, message.source, state.term, 0))
        return False
    return kind is PreVote
