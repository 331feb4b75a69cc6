"""Role transitions (paper, figure 4; thesis 9.6 for pre-candidates).

Entering any role except pre-candidate resets all state of the previous role. The vote is reset only
when the term changes.
"""

from kube_actors.raft.log import ENTRY_OVERHEAD_BYTES
from kube_actors.raft.messages import Entry
from kube_actors.raft.progress import Progress
from kube_actors.raft.ready import CANDIDATE, FOLLOWER, LEADER, PRE_CANDIDATE
from kube_actors.raft.state import RaftState


def _reset(state: RaftState, term: int) -> None:
    """Enter ``term``, clear the previous role's state and draw a new election timeout.

    The vote is kept if the term is unchanged, so that a member never votes twice in one term.
    """
    if term != state.term:
        state.term = term
        state.vote = 0
    state.leader = 0
    state.heartbeat_elapsed = 0
    state.transferee = 0
    state.uncommitted_bytes = 0
    state.committed_in_term = False
    state.votes = {}
    state.progress = {}
    state.reads.clear()
    state.lease.clear()
    state.draw_timeout()


def become_follower(state: RaftState, term: int, leader: int) -> None:
    """Become a follower of ``leader`` (0: unknown) in ``term``, and reset the election timer.

    The vote is cleared only if the term changes.
    """
    _reset(state, term)
    state.role = FOLLOWER
    state.leader = leader


def become_pre_candidate(state: RaftState) -> None:
    """Become a pre-candidate; neither the term nor the vote changes."""
    state.role = PRE_CANDIDATE
    state.leader = 0
    state.votes = {}
    state.reads.clear()
    state.draw_timeout()


def become_candidate(state: RaftState) -> None:
    """Become a candidate: increment the term and vote for this member (paper §5.2).

    The caller must put vote requests into ``after_persist``: term and vote must be durable first.
    """
    _reset(state, state.term + 1)
    state.role = CANDIDATE
    state.vote = state.id


def become_leader(state: RaftState) -> None:
    """Become the leader of the current term and append an empty entry (§8)."""
    _reset(state, state.term)
    log = state.log
    state.role = LEADER
    state.leader = state.id
    state.config_settled = False
    state.heard = dict.fromkeys(state.quorum.members, state.ticks)
    add_progress(state)
    for entry in log.entries[log.committed - log.offset :]:
        state.uncommitted_bytes += len(entry.data) + ENTRY_OVERHEAD_BYTES
    log.append((Entry(log.last_index + 1, state.term),))
    state.uncommitted_bytes += ENTRY_OVERHEAD_BYTES
    state.dirty = True


def add_progress(state: RaftState) -> None:
    """Update which members the leader tracks replication progress for.

    These are the current members, and removed ones that have yet to learn of their removal.
    """
    config = state.config
    config_state = state.config_state
    previous_progress = state.progress
    state.progress = {}
    for member in sorted({*state.members(), *state.departing}):
        progress = previous_progress.get(member)
        if progress is None:
            progress = Progress(
                state.log.last_index + 1,
                config.inflight_messages_max,
                config.inflight_bytes_max,
            )
            # Count a new member as recently heard from. Otherwise a change that adds
            # half of the voters would make its leader step down at the next tick.
            state.heard[member] = state.ticks
            if member == state.id:
                progress.match_index = state.log.persisted
        progress.is_learner = member in config_state.learners
        state.progress[member] = progress
