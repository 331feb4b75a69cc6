"""Thesis 4.2.3, 6.2 and 9.6: disruptive members, leaders without a quorum, and pre-vote."""

from kube_actors.raft import Role, Vote, VoteReply
from tests.raft.raft_group import Group


def test_partitioned_member_does_not_increment_its_term_with_pre_vote() -> None:
    group = Group(3)
    group.elect(1)
    term = group[1].term
    group.isolate(3)
    group.tick(100)
    assert group[3].role is Role.PRE_CANDIDATE
    assert group[3].term == term
    group.heal()
    group.tick(3)
    assert group.leaders() == [1]
    assert group[3].leader == 1
    assert group[1].term == term


def test_rejoining_member_deposes_the_leader_without_pre_vote() -> None:
    group = Group(3, pre_vote=False, check_quorum=False)
    group.elect(1)
    group.isolate(3)
    group.tick(100)
    assert group[3].term > 1
    group.heal()
    group.tick(1, 1)
    assert not group[1].is_leader


def test_a_voter_that_hears_a_leader_ignores_candidates() -> None:
    group = Group(3)
    group.elect(1)
    group[2].step(Vote(3, 2, 9, 99, 9))
    group[1].step(Vote(3, 1, 9, 99, 9))
    group.sent.clear()
    group.deliver()
    assert group.of(VoteReply) == []
    assert group[1].is_leader
    assert group[2].term == 1


def test_follower_grants_votes_again_after_the_election_timeout() -> None:
    group = Group(3)
    group.elect(1)
    for _ in range(10):
        group[2].tick()
    group[2].step(Vote(3, 2, 9, 99, 9))
    assert group[2].vote == 3


def test_a_leader_without_a_quorum_steps_down_within_an_election_timeout() -> None:
    group = Group(5)
    group.elect(1)
    group.isolate(2, 3, 4)
    group.tick(10, 1)
    assert group[1].is_leader
    group.tick(1, 1)
    assert not group[1].is_leader
    assert group[1].answering == (1, 5)
    assert not group[1].has_quorum


def test_leader_status_reports_responsive_members() -> None:
    group = Group(5)
    group.elect(1)
    group.isolate(4)
    group.tick(20, 1)
    assert group[1].answering == (1, 2, 3, 5)
    assert group[1].has_quorum
    ticks_since_heard = {peer.id: peer.heard_ticks_ago for peer in group[1].status().peers}
    assert ticks_since_heard[2] == 0
    assert ticks_since_heard[4] == 20


def test_remaining_majority_elects_a_leader_after_the_leader_dies() -> None:
    group = Group(3)
    group.elect(1)
    group[1].propose(b"x")
    group.deliver()
    del group.members[1]
    group.tick(60)
    assert len(group.leaders()) == 1


def test_member_with_a_higher_term_rejoins() -> None:
    """A lone higher term, from before pre-vote was on, must not stay out for ever."""
    group = Group(3)
    group.elect(1)
    group.isolate(3)
    group[3]._state.term = 7
    group.deliver()
    group.heal()
    group.tick(60)
    assert len(group.leaders()) == 1
    assert group[1].term >= 7
    assert group[3].leader == group.leaders()[0]
