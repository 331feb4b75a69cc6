"""How a member that was removed learns of it, so that it goes quiet (thesis 4.2.2, 4.2.3).

Once a configuration without it is decided nobody needs it, and nobody would tell it: it would
campaign for ever, and without pre-vote and check-quorum depose every leader. So a leader goes on
replicating to those that its newest configuration drops until an election timeout after that is
committed; and, where no lease on votes restrains it, to any other that asks for votes without
belonging, for as long. They count for nothing. A member that has heard everything is no voter of a
committed configuration and asks no more.
"""

from kube_actors.raft.messages import Message, PreVote, Vote
from kube_actors.raft.rules.election import hears_a_leader
from kube_actors.raft.rules.roles import add_progress
from kube_actors.raft.state import RaftState


def note_leaving(state: RaftState, before: frozenset[int]) -> None:
    """Remember who of the members ``before`` is none in the newest configuration."""
    for member in state.members():
        state.departing.pop(member, None)
    for member in before - set(state.members()) - {state.id}:
        state.departing[member] = state.ticks


def note_stranger(state: RaftState, message: Message) -> None:
    """Remember who asks for votes and does not belong, if who belongs is decided."""
    if not isinstance(message, Vote | PreVote) or message.source in state.members():
        return
    if state.configs[-1][0] > state.log.committed or hears_a_leader(state):
        # Check-quorum restrains it, and to be told by a leader of an older term deposes that one.
        return
    known = message.source in state.departing
    state.departing[message.source] = state.ticks
    if state.is_leader and not known:
        add_progress(state)
        state.dirty = True


def forget_departed(state: RaftState) -> None:
    """Stop replicating to those that have had the time to hear that they were removed."""
    undecided = state.configs[-1][0] > state.log.committed
    since = state.ticks - state.config.election_ticks
    gone = [one for one, tick in state.departing.items() if tick < since and not undecided]
    for member in gone:
        del state.departing[member]
    if undecided:
        state.departing = dict.fromkeys(state.departing, state.ticks)
    elif gone and state.is_leader:
        add_progress(state)
