"""Linearizable reads with ReadIndex (thesis 6.4), batched per heartbeat round.

A read may be served at the leader's commit index once a quorum has acknowledged a heartbeat sent
after the read arrived, which proves that there is no newer leader. Reads wait until the leader has
committed in its own term, because it does not know the commit index before that. Reads that arrive
during a round share the next one. Periodic heartbeats also start rounds, so a lost round delays
reads by only one heartbeat interval. With a valid lease no round is needed.
"""

from kube_actors.raft.config import ReadOnly
from kube_actors.raft.errors import DropReason, ReadDropped
from kube_actors.raft.messages import Heartbeat, ReadIndex, ReadIndexReply
from kube_actors.raft.ready import LEADER, ReadState
from kube_actors.raft.state import RaftState, ReadRequest, ReadRound


def read_index(state: RaftState, context: bytes) -> None:
    """Queue a read index request. Raises ReadDropped when no leader is known."""
    if state.role is LEADER:
        state.reads.waiting.append(ReadRequest(0, 0, (context,)))
    elif state.leader:
        state.reads.to_forward.append(context)
    else:
        raise ReadDropped(DropReason.NO_LEADER)
    state.dirty = True


def on_read_index(state: RaftState, message: ReadIndex) -> None:
    """Queue a follower's reads for the next round of heartbeats (thesis 6.4).

    A member that does not lead drops them, as a lost message: the follower asks again.
    """
    if state.is_leader:
        request = ReadRequest(message.source, message.incarnation, message.contexts)
        state.reads.waiting.append(request)
        state.dirty = True


def on_read_index_reply(state: RaftState, message: ReadIndexReply) -> None:
    """Turn the leader's reply into a ``ReadState`` for each read (thesis 6.4).

    A read may be served once its index is applied locally. A reply to a request from before a
    restart is dropped, because its contexts may have been reused.
    """
    if message.incarnation == state.incarnation:
        state.read_states.extend(
            [ReadState(message.index, context) for context in message.contexts]
        )


def flush_reads(state: RaftState) -> None:
    """Move the queued linearizable reads on to their next stage.

    A follower forwards them to the leader. A leader answers them at once if its lease is valid, and
    otherwise starts a round of heartbeats to confirm that it still leads.
    """
    reads = state.reads
    if reads.to_forward and state.leader:
        contexts = tuple(reads.to_forward)
        reads.to_forward = []
        state.messages.append(
            ReadIndex(state.id, state.leader, state.term, state.incarnation, contexts)
        )
    if not (reads.waiting and state.committed_in_term and state.role is LEADER):
        return
    if leads_by_lease(state):
        requests, reads.waiting = reads.waiting, []
        _release_reads(state, requests, state.log.committed)
    elif not reads.rounds:
        begin_round(state)
        if not reads.rounds:
            return  # The leader alone is a quorum, so the round is already confirmed.
        for member in state.quorum.members:
            if member != state.id:
                commit = min(state.progress[member].match_index, state.log.committed)
                state.messages.append(Heartbeat(state.id, member, state.term, commit, reads.round))


def leads_by_lease(state: RaftState) -> bool:
    """Check whether the lease guarantees that no other leader exists now (thesis 6.4.1)."""
    holders = state.lease.holders(state.ticks, state.config)
    return bool(holders) and state.quorum.is_met([state.id, *holders])


def number_round(state: RaftState) -> None:
    """Increment the sequence number that heartbeats carry, to tell new replies from older ones."""
    state.reads.round += 1
    if state.config.read_only is ReadOnly.LEASE:
        state.lease.round_began(state.reads.round, state.ticks, state.config)


def begin_round(state: RaftState) -> None:
    """Start confirming leadership for all waiting linearizable reads (ReadIndex).

    The reads are tied to a new heartbeat sequence number. The caller must then send the heartbeats.
    """
    reads = state.reads
    number_round(state)
    reads.rounds.append(ReadRound(reads.round, state.log.committed, {state.id}, reads.waiting))
    reads.waiting = []
    _finish_rounds(state)


def answered_round(state: RaftState, member: int, number: int) -> None:
    """Count a member's heartbeat reply toward the quorum that pending reads wait for.

    ``number`` is the heartbeat round that it answers. The reply also counts for earlier rounds.
    """
    rounds = state.reads.rounds
    if not rounds:
        return
    for read_round in rounds:
        if read_round.number <= number:
            read_round.answered.add(member)
    _finish_rounds(state)


def _finish_rounds(state: RaftState) -> None:
    """Release the reads of every round that a quorum has acknowledged."""
    rounds = state.reads.rounds
    while rounds and state.quorum.is_met(rounds[0].answered):
        confirmed_round = rounds.pop(0)
        _release_reads(state, confirmed_round.requests, confirmed_round.index)
    if state.reads.waiting:
        state.dirty = True


def _release_reads(state: RaftState, requests: list[ReadRequest], index: int) -> None:
    """Deliver the read index: as a ``ReadState`` locally, or in a reply to a follower."""
    for request in requests:
        if request.source == 0:
            state.read_states.extend([ReadState(index, context) for context in request.contexts])
        else:
            state.messages.append(
                ReadIndexReply(
                    state.id,
                    request.source,
                    state.term,
                    request.incarnation,
                    index,
                    request.contexts,
                )
            )
