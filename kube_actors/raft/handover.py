"""Hands Raft's output to the caller as ``Ready`` batches, and processes their acknowledgement.

Every Ready with something to write or apply is tracked until it is acknowledged (``Raft.advance``),
in order. Only the acknowledgement advances what counts as durable: the leader's own copy, a
candidate's vote for itself, and what may be applied.
"""

from collections.abc import Sequence

from kube_actors.raft.log import Write
from kube_actors.raft.messages import Entry, HardState
from kube_actors.raft.ready import LEADER, Ready, SoftState
from kube_actors.raft.rules import election, membership, reads, replication
from kube_actors.raft.state import RaftState


def has_ready(state: RaftState) -> bool:
    """Check whether the next ``Ready`` would contain any work."""
    log = state.log
    previous_hard, previous_soft = state.emitted_hard_state, state.given_soft
    return bool(
        state.dirty
        or state.messages
        or state.after_persist
        or state.read_states
        or log.written != log.last_index
        or log.pending_snapshot is not None
        or (log.delivered < log.committed and log.delivered < log.persisted)
        or log.committed != previous_hard.commit
        or state.term != previous_hard.term
        or state.vote != previous_hard.vote
        or state.role is not previous_soft.role
        or state.leader != previous_soft.leader
    )


def take_ready(state: RaftState, number: int) -> Ready:
    """Collect all pending work into a ``Ready``."""
    log = state.log
    if state.dirty:
        _flush(state)
    snapshot = log.pending_snapshot
    if snapshot is not None:
        log.pending_snapshot = None
    entries: Sequence[Entry] = ()
    if log.written != log.last_index:
        entries = log.take_unwritten()
    committed: Sequence[Entry] = ()
    if log.delivered < log.committed:
        committed = _take_committed(state)
    previous_hard = state.emitted_hard_state
    hard_state: HardState | None = None
    must_sync = bool(entries) or snapshot is not None
    term = state.term
    vote = state.vote
    commit = log.committed
    if commit != previous_hard.commit or term != previous_hard.term or vote != previous_hard.vote:
        must_sync = must_sync or term != previous_hard.term or vote != previous_hard.vote
        hard_state = state.emitted_hard_state = HardState(term, vote, commit)
    soft_state: SoftState | None = None
    previous_soft = state.given_soft
    if state.role is not previous_soft.role or state.leader != previous_soft.leader:
        soft_state = state.given_soft = SoftState(state.leader, state.role)
    if hard_state is not None or entries or committed or snapshot is not None:
        log.in_flight.append(Write(number, log.last_index, log.delivered, term, vote))
    ready = Ready(
        number,
        hard_state,
        entries,
        snapshot,
        state.messages,
        state.after_persist,
        committed,
        state.read_states,
        soft_state,
        must_sync,
    )
    state.messages = []
    state.after_persist = []
    state.read_states = []
    return ready


def _flush(state: RaftState) -> None:
    """Generate the messages that were deferred so that one ``Ready`` can batch them."""
    config_change_pending = not state.config_settled and state.committed_in_term
    if config_change_pending:
        membership.leave_joint_if_due(state)
    state.dirty = False
    reads.flush_reads(state)
    if state.role is LEADER:
        replication.flush(state)
        if config_change_pending:
            membership.step_down_if_removed(state)


def _take_committed(state: RaftState) -> Sequence[Entry]:
    committed, size = state.log.take_committed(state.config.committed_bytes_max)
    if size and state.uncommitted_bytes:
        state.uncommitted_bytes = max(0, state.uncommitted_bytes - size)
    return committed


def acknowledge(state: RaftState, number: int) -> None:
    """Record that every Ready up to ``number`` is durable, sent and applied."""
    log = state.log
    in_flight = log.in_flight
    while in_flight and in_flight[0].number <= number:
        write = in_flight.popleft()
        log.acknowledge(write)
        state.durable_term = write.term
        state.durable_vote = write.vote
    if state.role is LEADER:
        replication.own_log_became_durable(state)
    elif state.durable_term == state.term and state.durable_vote == state.id:
        election.vote_became_durable(state)
