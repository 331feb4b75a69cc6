"""Notifying removed members so that they stop campaigning (thesis 4.2.2, 4.2.3).

A removed member that never learns of it would campaign forever and, without pre-vote and
check-quorum, depose every leader. So the leader keeps replicating to removed members until an
election timeout after the removal commits. It does the same for any non-member that requests votes,
unless the leader lease already blocks it. These members count toward no quorum, and stop
campaigning once they see the committed configuration.
"""

from kube_actors.raft.messages import Message, PreVote, Vote
from kube_actors.raft.rules.election import hears_a_leader
from kube_actors.raft.rules.roles import add_progress
from kube_actors.raft.state import RaftState


def note_leaving(state: RaftState, before: frozenset[int]) -> None:
    """Remember the members that a new configuration removed, so that the leader informs them.

    ``before`` holds the members of the previous configuration.
    """
    for member in state.members():
        state.departing.pop(member, None)
    for member in before - set(state.members()) - {state.id}:
        state.departing[member] = state.ticks


def note_non_member(state: RaftState, message: Message) -> None:
    """Remember a non-member that requests votes, so that the leader tells it of its removal.

    Does nothing while the newest configuration is uncommitted, or while this member ignores
    candidates because it has recently heard from a leader.
    """
    if not isinstance(message, Vote | PreVote) or message.source in state.members():
        return
    if state.configs[-1][0] > state.log.committed or hears_a_leader(state):
        # Check-quorum already blocks it, and contacting it would depose a leader of an older term.
        return
    already_departing = message.source in state.departing
    state.departing[message.source] = state.ticks
    if state.is_leader and not already_departing:
        add_progress(state)
        state.dirty = True


def forget_departed(state: RaftState) -> None:
    """Stop replicating to removed members that have had time to learn of their removal."""
    config_uncommitted = state.configs[-1][0] > state.log.committed
    cutoff_tick = state.ticks - state.config.election_ticks
    departed = [
        member
        for member, tick in state.departing.items()
        if tick < cutoff_tick and not config_uncommitted
    ]
    for member in departed:
        del state.departing[member]
    if config_uncommitted:
        state.departing = dict.fromkeys(state.departing, state.ticks)
    elif departed and state.is_leader:
        add_progress(state)
