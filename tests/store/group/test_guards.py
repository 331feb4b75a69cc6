"""The rule for changes of the members, and the evidence that the leader gives it."""

import anyio
import pytest

from kube_actors.actor import Unreachable
from kube_actors.store import MemberStatus
from kube_actors.store.group.guards import LeaderView, check_change
from kube_actors.store.group.rebuild import is_needed
from kube_actors.store.messages import (
    MembershipRefused,
    PromoteMember,
    Rebuilding,
    RemoveMember,
    RetireMember,
)
from tests.store.groups import open_group, put, write_until_it_works


def view(voters, silent=(), behind=(), rebuilding=()):
    everybody = set(range(1, 9))
    return LeaderView(
        range(1, voters + 1), everybody - {*silent}, everybody - {*behind}, rebuilding
    )


@pytest.mark.parametrize(
    ("group", "change", "reason"),
    [
        (view(3), RemoveMember(1), ""),
        (view(2), RemoveMember(1), ""),
        (view(1), RemoveMember(1), "the last voter"),
        (view(3, silent=[2]), RemoveMember(2), ""),
        (view(3, silent=[2]), RemoveMember(1), "member 2 does not answer"),
        (view(3, behind=[2]), RemoveMember(1), "member 2 has not caught up"),
        (view(5, behind=[2]), RemoveMember(1), ""),
        (view(3, silent=[2]), RemoveMember(4), ""),
        (view(3, silent=[2]), PromoteMember(4), ""),
        (view(3, silent=[2], behind=[4]), PromoteMember(4), "member 4 has not caught up"),
        (view(3), RetireMember(1), ""),
        (view(3, behind=[3]), RetireMember(1), "member 3 has not caught up"),
        (view(2), RetireMember(1), "add a member first"),
        (view(2, rebuilding=[4]), RetireMember(1), "member 4 is still being rebuilt"),
        (view(2, rebuilding=[4]), RetireMember(4), ""),
        (view(4, rebuilding=[6]), RetireMember(1), ""),
        (view(3, rebuilding=[6, 7]), RetireMember(1), "member 7 is still being rebuilt"),
        (view(3, silent=[1], rebuilding=[6, 7]), RetireMember(1), ""),
    ],
)
def test_a_change_needs_a_majority_that_has_caught_up(group, change, reason):
    try:
        check_change(group, change)
    except MembershipRefused as error:
        refusal = str(error)
    else:
        refusal = ""
    assert reason in refusal
    assert bool(refusal) == bool(reason)


def running(voters, read_only=True):
    return MemberStatus(1, voters, 0, 1, 9, 9, 5, 0, 1, read_only)


DOWN, WAITING = Unreachable("store/2"), Rebuilding("store/2")


@pytest.mark.parametrize(
    ("peers", "needed"),
    [
        ([running(3), DOWN], False),
        ([DOWN, DOWN], False),
        ([running(3), WAITING], True),
        ([WAITING, DOWN], True),
        ([running(2), running(0)], True),
        ([running(2, read_only=False)] * 2, False),
        ([running(5), WAITING, DOWN, DOWN], False),
        ([running(5), WAITING, WAITING, DOWN], True),
    ],
)
def test_a_distrusted_log_votes_only_if_waiting_cannot_help(peers, needed):
    assert is_needed(peers, len(peers) + 1) == needed


@pytest.mark.anyio
async def test_a_removal_does_not_rely_on_a_member_that_has_just_stopped():
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        leader = await group.leader()
        dead, other = [member for member in group.numbers if member != leader]
        await anyio.sleep(1)
        group.kill(dead)
        with pytest.raises(MembershipRefused, match=f"member {dead} "):
            await group.at(leader).remove_member(other)
        await write_until_it_works(group.at(leader), b"a", b"2")
