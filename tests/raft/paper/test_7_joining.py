"""§7: a snapshot includes the membership, so a member without a configuration takes none."""

import pytest

from kube_actors.raft import ChangeType, ConfigChange, LogCompacted, MemberChange, Raft, Ready
from tests.raft.raft_group import Group


def test_joining_member_cannot_snapshot_before_it_applies_a_configuration() -> None:
    group = Group(3, message_bytes_max=1, committed_bytes_max=1)
    leader = group.elect(1)
    for number in range(4):
        leader.propose(b"%d" % number)
    group.deliver()
    group.join(4)
    leader.propose_change(ConfigChange((MemberChange(ChangeType.ADD_LEARNER, 4),)))
    joined = group[4]
    rejections = 0
    advance = type(joined).advance

    def advance_and_check(raft: Raft, ready: Ready) -> None:
        nonlocal rejections
        advance(raft, ready)
        if 0 < joined.applied_index < 6:
            with pytest.raises(LogCompacted):
                joined.snapshot_metadata()
            rejections += 1

    # The size limits make it apply one entry at a time; check after each.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(type(joined), "advance", advance_and_check)
        group.deliver()
        group.tick(2)
    assert rejections
    assert joined.applied_index == 6
    assert joined.snapshot_metadata().config == leader.config_state
