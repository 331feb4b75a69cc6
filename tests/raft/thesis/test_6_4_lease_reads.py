"""Thesis 6.4.1: lease-based reads, and the conditions that invalidate the lease."""

from random import Random

import pytest

from kube_actors.raft import (
    Heartbeat,
    HeartbeatReply,
    PreVote,
    PreVoteReply,
    Raft,
    RaftConfig,
    ReadOnly,
    ReadState,
    Role,
    TimeoutNow,
    Vote,
    VoteReply,
)
from tests.raft.raft_group import Group

LEASE_TICKS = 10 - 2 - 1
"""Of the default election_ticks, less the two sides' granularity, less lease_drift."""


def group_with_lease(count: int = 3, **options: object) -> Group:
    """A group whose leader holds a lease: one heartbeat of its term has been answered."""
    group = Group(count, **{"read_only": ReadOnly.LEASE, **options})
    group.elect(1)
    group.tick(1, 1)
    return group


def heartbeats_for_a_read(group: Group, reader: int = 1) -> int:
    """Read once and count the heartbeats that it cost."""
    group.sent.clear()
    group[reader].read_index(b"r")
    group.deliver()
    return len(group.of(Heartbeat))


@pytest.mark.parametrize("reader", [1, 2])
def test_lease_read_needs_no_heartbeat_round(reader: int) -> None:
    group = group_with_lease()
    assert heartbeats_for_a_read(group, reader) == 0
    assert group.reads[reader] == [ReadState(1, b"r")]


def test_safe_read_always_needs_a_heartbeat_round() -> None:
    group = group_with_lease(read_only=ReadOnly.SAFE)
    assert heartbeats_for_a_read(group) == 2


def test_the_lease_ends_before_a_voter_on_the_fastest_clock_may_vote() -> None:
    group = group_with_lease()
    group.isolate(1)
    for _ in range(LEASE_TICKS):
        group[1].tick()
    group[1].read_index(b"in time")
    group.deliver()
    assert group.reads[1] == [ReadState(1, b"in time")]
    group[1].tick()
    group[1].read_index(b"too late")
    group.deliver()
    assert group.reads[1] == [ReadState(1, b"in time")]
    assert group[1].is_leader, "it leads still, it is only not sure"


@pytest.mark.parametrize("drift", [0, 1, 3, 7])
def test_the_lease_is_shorter_by_the_drift_bound(drift: int) -> None:
    group = group_with_lease(lease_drift=drift)
    group.isolate(1)
    for tick in range(9):
        group[1].read_index(b"%d" % tick)
        group.deliver()
        group[1].tick()
    assert len(group.reads[1]) == 10 - 2 - drift + 1


def test_the_lease_counts_from_when_the_heartbeat_was_sent_not_answered() -> None:
    group = group_with_lease()
    group.isolate(1)
    group.sent.clear()
    group[1].tick()
    group.deliver()
    (heartbeat,) = [heartbeat for heartbeat in group.of(Heartbeat) if heartbeat.target == 2]
    for _ in range(LEASE_TICKS):
        group[1].tick()
    late_reply = HeartbeatReply(2, 1, heartbeat.term, heartbeat.round)
    group[1].step(late_reply)
    group[1].read_index(b"in time")
    group.deliver()
    assert len(group.reads[1]) == 1
    group[1].tick()
    group[1].step(late_reply)
    group[1].read_index(b"too late")
    group.deliver()
    assert len(group.reads[1]) == 1


def test_heartbeat_replies_from_a_minority_grant_no_lease() -> None:
    group = group_with_lease(5)
    group.isolate(3, 4, 5)
    for _ in range(LEASE_TICKS + 1):
        group[1].tick()
        group.deliver()
    assert heartbeats_for_a_read(group) > 0
    assert group.reads[1] == []


def test_a_leader_just_elected_has_no_lease() -> None:
    group = Group(3, read_only=ReadOnly.LEASE)
    group.elect(1)
    assert heartbeats_for_a_read(group) > 0
    assert group.reads[1] == [ReadState(1, b"r")], "but it reads, by a round"


def test_leader_serves_no_lease_read_before_it_commits_in_its_term() -> None:
    group = Group(3, read_only=ReadOnly.LEASE)
    group.lose = lambda message: type(message).__name__ == "AppendReply"
    group.elect(1)
    group.tick(2, 1)
    group[1].read_index(b"early")
    group.deliver()
    assert group.reads[1] == []


def test_lease_reads_require_check_quorum() -> None:
    assert heartbeats_for_a_read(group_with_lease(check_quorum=False)) > 0


def test_leader_transfer_disables_the_lease_for_the_rest_of_the_term() -> None:
    """The TimeoutNow may arrive long after the leader has given the transfer up."""
    group = group_with_lease()
    group.lose = lambda message: isinstance(message, TimeoutNow)
    group[1].transfer_leadership(3)
    group.deliver()
    assert heartbeats_for_a_read(group) > 0
    group.tick(11, 1, 2)
    group[1].propose(b"the transfer was given up")
    group.deliver()
    assert heartbeats_for_a_read(group) > 0
    delayed = group.of(TimeoutNow) or [TimeoutNow(1, 3, group[1].term)]
    group.isolate(1)
    group[3].step(delayed[0])
    group.deliver()
    assert group.leaders() == [1, 3]
    before = list(group.reads[1])
    group[1].read_index(b"stale")
    group.deliver()
    assert group.reads[1] == before


def test_new_term_resets_the_lease_state() -> None:
    group = group_with_lease()
    group[1].transfer_leadership(2)
    group.deliver()
    group[2].transfer_leadership(1)
    group.deliver()
    assert group.leaders() == [1]
    assert heartbeats_for_a_read(group) > 0
    group.tick(1, 1)
    assert heartbeats_for_a_read(group) == 0


# -- the voter's side ----------------------------------------------------------------------


def test_restarted_voter_withholds_its_vote_for_an_election_timeout() -> None:
    group = group_with_lease()
    group.restart(2)
    group[2].step(Vote(3, 2, 9, 99, 9))
    group.deliver()
    assert group.of(VoteReply)[-1].term == 1, "nothing was answered in term 9"
    assert group[2].vote != 3
    for _ in range(10):
        group[2].tick()
    group[2].step(Vote(3, 2, 9, 99, 9))
    assert group[2].vote == 3


def test_new_member_can_vote_immediately() -> None:
    group = Group(3, read_only=ReadOnly.LEASE)
    group[2].step(Vote(3, 2, 1, 0, 0))
    assert group[2].vote == 3


def test_voter_honours_the_lease_after_a_term_change() -> None:
    group = group_with_lease()
    group[2].step(PreVoteReply(3, 2, 5, granted=False))
    assert (group[2].term, group[2].leader) == (5, 0)
    group[2].step(Vote(3, 2, 6, 99, 9))
    assert group[2].vote == 0


def test_voter_rejects_a_candidate_of_its_current_term_during_the_old_lease() -> None:
    """A vote in that term could elect a leader while the old one relies on its lease."""
    group = group_with_lease()
    group[2].step(PreVoteReply(3, 2, 5, granted=False))
    group[2].step(Vote(3, 2, 5, 99, 9))
    group.deliver()
    assert group[2].vote == 0
    assert not group.of(VoteReply)[-1].granted
    group.lose = lambda message: isinstance(message, PreVote)
    group.isolate(1)
    for _ in range(10):
        group[2].tick()
    group[2].step(Vote(3, 2, 5, 99, 9))
    assert group[2].vote == 3, "it has kept it long enough"


def test_delayed_vote_request_elects_no_second_leader_during_a_lease() -> None:
    """Both followers campaign during a partition; their requests arrive after it heals."""
    group = group_with_lease()
    held: list[PreVote | Vote] = []

    def hold(message: object) -> bool:
        if isinstance(message, PreVote) and message.source == 2 and message.target == 3:
            held.append(message)
            return True
        if isinstance(message, Vote):
            held.append(message)
            return True
        return False

    group.lose = hold
    group.cut = {(1, 2), (1, 3), (3, 1)}
    while group[2].role is Role.FOLLOWER:
        group[2].tick()
    group.deliver()
    while group[3].role is Role.FOLLOWER:
        group[3].tick()
    group.deliver()
    group.cut = {(1, 3), (3, 1)}
    group.tick(1, 1)
    assert (group[2].leader, group[3].role) == (1, Role.CANDIDATE)
    group.heal()
    group.isolate(1)
    pre_vote = next(message for message in held if isinstance(message, PreVote))
    vote = next(message for message in held if isinstance(message, Vote) and message.target == 2)
    group[3].step(pre_vote)
    group.deliver()
    assert group[2].term == group[3].term, "by the answer to what it had asked"
    group[2].step(vote)
    group.deliver()
    group[1].read_index(b"r")
    group.deliver()
    assert group.reads[1] == [ReadState(1, b"r")], "it has its lease"
    assert not group[3].is_leader


def test_voter_does_not_campaign_during_the_leader_lease() -> None:
    group = group_with_lease()
    group[2].campaign()
    assert group[2].role.value == "follower"
    for _ in range(10):
        group[2].tick()
    group[2].campaign()
    assert group[2].role.value == "pre-candidate"


def test_forget_leader_is_a_no_op_with_lease_reads() -> None:
    group = group_with_lease()
    assert not group[2].forget_leader()
    assert group[2].leader == 1


def test_leader_transfer_overrides_the_lease() -> None:
    group = group_with_lease()
    group[1].transfer_leadership(2)
    group.deliver()
    assert group.leaders() == [2]


# -- both together -------------------------------------------------------------------------


@pytest.mark.system
@pytest.mark.parametrize("seed", range(10))
def test_on_drifting_clocks_no_read_is_ever_stale(seed: int) -> None:
    """Clocks drift up to the bound, while random members campaign and are partitioned."""
    random = Random(seed)
    group = Group(5, seed=seed, read_only=ReadOnly.LEASE, lease_drift=2, pre_vote=False)
    clocks = dict.fromkeys(group.members, 0.0)
    speed = {member: random.choice([1.0, 1.2]) for member in group.members}
    issued_reads: list[tuple[int, bytes, int]] = []
    for step in range(400):
        for member, raft in group.members.items():
            clocks[member] += speed[member]
            while clocks[member] >= 1:
                clocks[member] -= 1
                raft.tick()
                group.deliver()
        if random.random() < 0.1:
            group.heal()
            group.isolate(*random.sample(sorted(group.members), random.randint(0, 2)))
        if random.random() < 0.05:
            random.choice(list(group.members.values())).campaign()
        committed = max(raft.commit_index for raft in group.members.values())
        for member, raft in group.members.items():
            if raft.is_leader:
                raft.propose(b"x")
                issued_reads.append((member, b"%d" % step, committed))
                raft.read_index(b"%d" % step)
        group.deliver()
    read_indexes = {
        (member, state.context): state.index
        for member in group.members
        for state in group.reads[member]
    }
    assert len(read_indexes) > 100
    for member, context, committed in issued_reads:
        assert read_indexes.get((member, context), committed) >= committed


@pytest.mark.parametrize("wrong", [{"lease_drift": -1}, {"lease_drift": 8}], ids=str)
def test_out_of_range_lease_drift_is_rejected(wrong: dict[str, int]) -> None:
    with pytest.raises(ValueError, match="lease_drift"):
        RaftConfig(id=1, read_only=ReadOnly.LEASE, **wrong)


def test_single_member_group_reads_without_a_lease() -> None:
    raft = Raft(RaftConfig(id=1, read_only=ReadOnly.LEASE), random=Random(1), members=(1,))
    raft.campaign()
    while raft.has_ready():
        raft.advance(raft.ready())
    raft.read_index(b"r")
    assert list(raft.ready().read_states) == [ReadState(1, b"r")]
