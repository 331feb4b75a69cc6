"""A caller that knows the leader is gone need not wait for the timeout (etcd's ForgetLeader)."""

import pytest

from kube_actors.raft import DropReason, PreVote, ProposalDropped, Role
from tests.raft.raft_group import Group, drain_messages


def test_forget_leader_clears_the_leader_and_keeps_the_term() -> None:
    group = Group(3)
    group.elect(1)
    assert group[2].forget_leader()
    assert (group[2].leader, group[2].term, group[2].role) == (0, 1, Role.FOLLOWER)
    assert not group[2].forget_leader(), "there is nobody left to forget"
    with pytest.raises(ProposalDropped) as caught:
        group[2].propose(b"x")
    assert caught.value.reason is DropReason.NO_LEADER


def test_next_heartbeat_restores_the_forgotten_leader() -> None:
    group = Group(3)
    group.elect(1)
    group[2].forget_leader()
    group.tick(1, 1)
    assert (group[2].leader, group[2].term) == (1, 1)


def test_forget_leader_is_a_no_op_on_leaders_and_candidates() -> None:
    group = Group(3)
    group.elect(1)
    assert not group[1].forget_leader()
    assert group[1].is_leader
    group.isolate(2)
    group[2].campaign()
    assert not group[2].forget_leader()
    assert group[2].role is Role.PRE_CANDIDATE


def test_forget_leader_does_not_reset_the_election_timer() -> None:
    group = Group(3)
    group.elect(1)
    group.isolate(2)
    state = group[2]._state
    remaining_ticks = state.timeout_ticks - state.election_elapsed
    for tick in range(remaining_ticks):
        assert group[2].role is Role.FOLLOWER
        if tick == remaining_ticks - 1:
            group[2].forget_leader()
        group[2].tick()
    assert group[2].role is Role.PRE_CANDIDATE


def test_follower_grants_a_pre_vote_after_forgetting_the_leader() -> None:
    group = Group(3)
    group.elect(1)
    pre_vote = PreVote(3, 2, 2, 1, 1)
    group[2].step(pre_vote)
    assert drain_messages(group[2]) == []
    group[2].forget_leader()
    group[2].step(pre_vote)
    (reply,) = drain_messages(group[2])
    assert getattr(reply, "granted", False)


def test_forgetting_the_leader_keeps_the_election_restriction() -> None:
    group = Group(3)
    group.elect(1).propose(b"x")
    group.deliver()
    group[2].forget_leader()
    group[2].step(PreVote(3, 2, 2, 1, 1))
    (reply,) = drain_messages(group[2])
    assert not getattr(reply, "granted", True)
