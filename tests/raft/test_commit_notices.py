"""Without ``broadcast_commits``, the commit index is piggybacked or sent on request."""

from kube_actors.raft import Append, AppendReply, Raft
from tests.raft.raft_group import Group


def quiet_group() -> tuple[Group, Raft]:
    group = Group(3, broadcast_commits=False)
    leader = group.elect(1)
    group.tick(2)
    group.sent.clear()
    return group, leader


def test_commit_sends_no_extra_append_without_broadcast_commits() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    assert group.data(1) == [b"x"]
    assert [len(message.entries) for message in group.of(Append)] == [1, 1]
    assert group.data(2) == group.data(3) == []


def test_next_append_carries_the_commit_index() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    leader.propose(b"y")
    group.deliver()
    assert group.data(2) == group.data(3) == [b"x"]
    assert len(group.of(Append)) == 4


def test_next_heartbeat_carries_the_commit_index() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    group.tick(1, 1)
    assert group.data(2) == group.data(3) == [b"x"]
    leader.send_commit_index()
    group.deliver()
    assert len(group.of(Append)) == 2


def test_commit_notice_is_sent_once_to_the_requested_member() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    for _ in range(2):
        leader.send_commit_index(3)
        group.deliver()
    assert (group.data(2), group.data(3)) == ([], [b"x"])
    assert len(group.of(Append)) == 3
    leader.send_commit_index()
    group.deliver()
    assert group.data(2) == [b"x"]
    assert len(group.of(Append)) == 4


def test_heartbeat_replaces_a_lost_commit_notice() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    group.isolate(3)
    leader.send_commit_index()
    group.deliver()
    assert (group.data(2), group.data(3)) == ([b"x"], [])
    group.heal()
    group.tick(1, 1)
    assert group.data(3) == [b"x"]


def test_lagging_member_gets_the_commit_index_with_its_entries() -> None:
    group, leader = quiet_group()
    group.isolate(3)
    leader.propose(b"x")
    group.deliver()
    leader.send_commit_index(3)
    group.deliver()
    group.heal()
    group.tick(2)
    assert group.data(3) == [b"x"]


def test_follower_sends_no_commit_notice() -> None:
    group, leader = quiet_group()
    leader.propose(b"x")
    group.deliver()
    group[2].send_commit_index()
    assert not group[2].has_ready()


def test_a_commit_index_alone_need_not_be_acknowledged() -> None:
    group = Group(3, acknowledge_commits=False)
    leader = group.elect(1)
    group.tick(2)
    group.sent.clear()
    leader.propose(b"x")
    group.deliver()
    assert group.data(2) == group.data(3) == [b"x"]
    assert (len(group.of(Append)), len(group.of(AppendReply))) == (4, 2)


def test_heartbeat_recovers_the_match_index_after_a_lost_append_reply() -> None:
    group = Group(3, acknowledge_commits=False)
    leader = group.elect(1)
    group.tick(2)
    group.lose = lambda message: isinstance(message, AppendReply) and message.source == 3
    index = leader.propose(b"x")
    group.deliver()
    group.heal()
    assert min(peer.match_index for peer in leader.status().peers) < index
    group.tick(2)
    assert {peer.match_index for peer in leader.status().peers} == {index}
