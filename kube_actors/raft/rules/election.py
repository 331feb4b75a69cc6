"""Leader election (paper §5.2, §5.4.1), pre-vote and the leader lease (thesis 4.2.3, 9.6).

Invariant: a member casts one vote per term, only for a candidate whose log is at least as up to
date, and the vote is counted or sent only once it is durable. A voter that heard from a leader
within the election timeout ignores candidates, except during a leadership transfer.
"""

from kube_actors.raft.config import ReadOnly
from kube_actors.raft.messages import PreVote, PreVoteReply, TimeoutNow, Vote, VoteReply
from kube_actors.raft.quorum import VoteResult
from kube_actors.raft.ready import CANDIDATE, FOLLOWER, LEADER, PRE_CANDIDATE
from kube_actors.raft.rules.roles import (
    become_candidate,
    become_follower,
    become_leader,
    become_pre_candidate,
)
from kube_actors.raft.state import RaftState


def tick_election(state: RaftState) -> None:
    """Advance the election timer, and campaign when its random timeout expires (paper §5.2).

    A member that may not campaign forgets its leader instead, so that it can vote.
    """
    state.election_elapsed += 1
    if state.election_elapsed >= state.timeout_ticks:
        if not may_campaign(state):
            # It may be a voter without knowing it, so it must be free to vote. A leader that was
            # silent for a whole timeout has no lease any more.
            state.leader = 0
        campaign(state)


def may_campaign(state: RaftState) -> bool:
    """Check whether this member is allowed to start an election.

    A voter removed by an uncommitted configuration may still be needed to commit it, so it
    campaigns without counting its own vote (thesis 4.2.2).
    """
    if state.log.pending_snapshot is not None:
        return False
    if state.is_voter:
        return True
    configs = state.configs
    if len(configs) < 2 or configs[-1][0] <= state.log.committed:
        return False
    previous_config = configs[-2][1]
    return state.id in previous_config.voters or state.id in previous_config.voters_outgoing


def campaign(state: RaftState, *, force: bool = False) -> None:
    """Try to become the leader; ``force`` (leadership transfer) skips the pre-vote."""
    if state.role is LEADER:
        return
    if not force and state.lease.promises(state.ticks, state.config):
        return
    if not may_campaign(state):
        state.draw_timeout()
    elif state.config.pre_vote and not force:
        _start_pre_vote(state)
    else:
        _start_election(state, force=force)


def _start_pre_vote(state: RaftState) -> None:
    """Ask the voters whether they would elect this member in the next term, without entering it.

    If its own vote is a quorum, the real election starts at once.
    """
    become_pre_candidate(state)
    if _record_vote(state, state.id, granted=True) is VoteResult.WON:
        _start_election(state, force=False)
        return
    log = state.log
    for voter in state.other_voters():
        state.messages.append(
            PreVote(state.id, voter, state.term + 1, log.last_index, log.last_term)
        )


def _start_election(state: RaftState, *, force: bool) -> None:
    """Enter the next term as a candidate and request votes.

    ``force`` marks a leadership transfer, in which voters respond despite a live leader.
    """
    become_candidate(state)
    log = state.log
    # Send after persisting. Otherwise a candidate could crash, lose entries, campaign in the same
    # term again, and be elected by the votes granted for its longer log.
    for voter in state.other_voters():
        state.after_persist.append(
            Vote(state.id, voter, state.term, log.last_index, log.last_term, force)
        )


def vote_became_durable(state: RaftState) -> None:
    """Count the candidate's vote for itself, now that the vote is on disk."""
    if state.role is CANDIDATE and state.id not in state.votes:
        _tally_votes(state, state.id, granted=True)


def _record_vote(state: RaftState, voter: int, *, granted: bool) -> VoteResult:
    state.votes.setdefault(voter, granted)
    return state.quorum.vote_result(state.votes)


def _tally_votes(state: RaftState, voter: int, *, granted: bool) -> None:
    """Count a vote or pre-vote, and change role if it decides the result.

    A won pre-vote starts the election, a won election makes a leader, and a loss a follower.
    """
    result = _record_vote(state, voter, granted=granted)
    if result is VoteResult.LOST:
        become_follower(state, state.term, 0)
    elif result is VoteResult.WON:
        if state.role is PRE_CANDIDATE:
            _start_election(state, force=False)
        else:
            become_leader(state)


def hears_a_leader(state: RaftState) -> bool:
    """Check whether this voter heard from a leader recently enough to ignore candidates."""
    if not state.config.check_quorum:
        return False
    if _is_in_lease(state):
        return True
    return state.leader != 0 and (
        state.is_leader or state.election_elapsed < state.config.election_ticks
    )


def _is_in_lease(state: RaftState) -> bool:
    return state.config.check_quorum and state.lease.promises(state.ticks, state.config)


def forget_leader(state: RaftState) -> bool:
    """Forget the leader without waiting for the timeout; return True if one was forgotten.

    Does nothing with lease reads, because the leader may rely on this voter's promise.
    """
    if state.role is not FOLLOWER or not state.leader or state.config.read_only is ReadOnly.LEASE:
        return False
    state.leader = 0
    return True


def on_pre_vote(state: RaftState, message: PreVote) -> None:
    """Reply whether this member would vote for the candidate (thesis 9.6, with 4.2.3).

    With ``check_quorum``, a request for a newer term is ignored if a leader was heard from within
    the election timeout. The pre-vote is granted if the term is newer and the candidate's log is at
    least as up to date (§5.4.1). Term, vote and election timer do not change. A grant carries the
    candidate's term, a rejection this member's. The reply goes into ``after_persist``, because that
    term may not be durable yet.
    """
    if message.term > state.term and hears_a_leader(state):
        return
    granted = message.term > state.term and state.log.is_up_to_date(
        message.last_index, message.last_term
    )
    term = message.term if granted else state.term
    state.after_persist.append(PreVoteReply(state.id, message.source, term, granted))


def on_vote(state: RaftState, message: Vote) -> None:
    """Vote at most once a term, first come first served (RequestVote; paper §5.2, §5.4.1).

    The vote is granted to the first candidate that asks while no leader of this term is known, and
    again if that candidate repeats its request. The candidate's log must be at least as up to date
    as this member's. With lease reads, a member that has recently heard from a leader rejects all
    requests except those of a leadership transfer (thesis 6.4.1, 4.2.3). Only a grant resets the
    election timer. The reply goes into ``after_persist``, because term and vote must be durable
    first.
    """
    # A lease promise to the leader of an older term still applies in this term.
    vote_is_available = (
        state.vote == 0 and state.leader == 0 and (message.force or not _is_in_lease(state))
    )
    may_vote = state.vote == message.source or vote_is_available
    granted = may_vote and state.log.is_up_to_date(message.last_index, message.last_term)
    if granted:
        state.vote = message.source
        state.draw_timeout()
    state.after_persist.append(VoteReply(state.id, message.source, state.term, granted))


def on_pre_vote_reply(state: RaftState, message: PreVoteReply) -> None:
    """Count a pre-vote reply (thesis 9.6); a majority of grants starts the real election.

    A grant counts only if it is for the next term; a rejection always counts. Replies are ignored
    unless this member is a pre-candidate. Counting persists nothing.
    """
    if state.role is not PRE_CANDIDATE:
        return
    if not message.granted or message.term == state.term + 1:
        _tally_votes(state, message.source, granted=message.granted)


def on_vote_reply(state: RaftState, message: VoteReply) -> None:
    """Count a vote (paper §5.2); become leader if the election is won, follower if it is lost.

    Only a voter's first reply counts. The candidate's own vote is counted by
    ``vote_became_durable``, so that an election never depends on a vote that a crash could erase.
    """
    if state.role is CANDIDATE:
        _tally_votes(state, message.source, granted=message.granted)


def on_timeout_now(state: RaftState, message: TimeoutNow) -> None:
    """Start an election immediately, because the leader is transferring leadership to this member.

    The leader sends TimeoutNow only after it has brought this member's log up to date.
    """
    if state.role is FOLLOWER and message.source == state.leader:
        campaign(state, force=True)
