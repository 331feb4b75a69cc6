"""A removed member stops campaigning, even without pre-vote and check-quorum (thesis 4.2.2)."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from kube_actors.raft import ChangeType, ConfigChange, Heartbeat, MemberChange, Message
from kube_actors.raft.rules import departing
from tests.raft.raft_group import Group

REMOVE_3 = ConfigChange((MemberChange(ChangeType.REMOVE, 3),))


def group_without_pre_vote(count: int = 3) -> Group:
    return Group(count, pre_vote=False, check_quorum=False)


def term_growth(group: Group, ticks: int = 400) -> int:
    """Let time pass; return by how much the term grew."""
    before = max(raft.term for raft in group.members.values())
    group.tick(ticks)
    return max(raft.term for raft in group.members.values()) - before


def removed_while_partitioned(group: Group) -> None:
    """Member 3 is partitioned from before its removal is proposed until long after the commit."""
    group.elect(1)
    group.isolate(3)
    group.members[1].propose_change(REMOVE_3)
    group.deliver()
    group.tick(100, 1, 2)
    assert group[1].config_state.voters == (1, 2)
    group.heal()


def removed_without_commit_notice(group: Group) -> None:
    """Member 3 has the entry, but the messages that carry its commit index are lost."""
    group.elect(1)
    removal_index = group[1].log.last_index + 1

    def reveals_commit(message: Message) -> bool:
        commit = getattr(message, "commit", 0)
        return message.target == 3 and commit >= removal_index

    group.lose = reveals_commit
    group[1].propose_change(REMOVE_3)
    group.deliver()
    group.tick(1)
    group.heal()


@contextmanager
def without_removal_notices(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Stop the leader from telling removed members and non-members of their removal."""
    with monkeypatch.context() as patch:
        patch.setattr(departing, "note_non_member", lambda *_: None)
        patch.setattr("kube_actors.raft.rules.membership.note_leaving", lambda *_: None)
        yield


@pytest.mark.parametrize("removed", [removed_while_partitioned, removed_without_commit_notice])
def test_removed_member_stops_campaigning(
    removed: Callable[[Group], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    group = group_without_pre_vote()
    removed(group)
    term_growth(group)
    assert term_growth(group) == 0
    assert group[3].config_state.voters == (1, 2)
    with without_removal_notices(monkeypatch):
        group = group_without_pre_vote()
        removed(group)
        term_growth(group)
        assert term_growth(group) > 5, "it would campaign for ever"


def test_replication_to_a_removed_member_ends() -> None:
    group = group_without_pre_vote()
    group.elect(1)
    group[1].propose_change(REMOVE_3)
    group.deliver()
    group.tick(50)
    del group.sent[:]
    group.tick(50)
    assert {message.target for message in group.of(Heartbeat)} == {2}


def test_removed_member_can_be_added_again() -> None:
    group = group_without_pre_vote()
    leader = group.elect(1)
    leader.propose_change(REMOVE_3)
    group.deliver()
    leader.propose_change(ConfigChange((MemberChange(ChangeType.ADD_VOTER, 3),)))
    group.deliver()
    group.tick(100)
    assert leader.propose(b"a")
    group.deliver()
    assert group.data(3) == [b"a"]
