"""Delayed commit notices: a forwarding member is notified at once, and the others soon."""

import anyio
import pytest

from kube_actors.actor import Address
from kube_actors.actor.messaging import Envelope
from kube_actors.store import MemberConfig, Range, Watch
from tests.store.groups import Group, open_group, put

NOTICE_S = 0.02


def record_traffic(group: Group) -> list[tuple[Address, Address]]:
    """Record the source and target of every message from now on."""
    sent: list[tuple[Address, Address]] = []
    send = group.network.send

    def recording_send(envelope: Envelope) -> None:
        sent.append((envelope.source, envelope.target))
        send(envelope)

    group.network.send = recording_send  # type: ignore[method-assign]
    return sent


async def messages_for_sequential_writes(notice_s: float) -> int:
    """Count the messages between members for a hundred sequential writes."""
    async with open_group(commit_notice_s=notice_s) as group:
        leader = await group.leader()
        await group.settled()
        sent = record_traffic(group)
        for number in range(100):
            await group.at(leader).txn(put(b"k%d" % number))
        return sum(1 for pair in sent if all(address.startswith("store/") for address in pair))


@pytest.mark.anyio
async def test_delayed_commit_notices_save_a_third_of_the_messages() -> None:
    eager = await messages_for_sequential_writes(0.0)
    lazy = await messages_for_sequential_writes(NOTICE_S)
    assert eager >= 600
    assert lazy <= 410


@pytest.mark.anyio
async def test_watcher_on_a_follower_sees_a_write_within_the_commit_notice_delay() -> None:
    async with open_group(commit_notice_s=NOTICE_S) as group:
        leader = await group.leader()
        await group.settled()
        other = leader % 3 + 1
        async with group.at(other).watch(Watch(b"a")) as items:
            await anext(items)
            began_s = anyio.current_time()
            await group.at(leader).txn(put(b"a"))
            assert anyio.current_time() == began_s
            assert (await anext(items)).events[0].kv.key == b"a"
            assert NOTICE_S <= anyio.current_time() - began_s <= 2 * NOTICE_S


@pytest.mark.anyio
async def test_forwarding_member_gets_its_commit_notice_at_once() -> None:
    async with open_group(commit_notice_s=NOTICE_S) as group:
        leader = await group.leader()
        await group.settled()
        other = leader % 3 + 1
        began_s = anyio.current_time()
        await group.at(other).txn(put(b"a"))
        stale = await group.at(other).range(Range(b"a", serializable=True))
        assert stale.count == 1
        await group.at(leader).txn(put(b"b"))
        third = 6 - leader - other
        assert (await group.at(third).range(Range(b"b"))).count == 1
        assert anyio.current_time() == began_s


@pytest.mark.anyio
async def test_all_members_catch_up_when_writes_stop() -> None:
    async with open_group(commit_notice_s=NOTICE_S) as group:
        leader = await group.leader()
        await group.settled()
        for number in range(10):
            await group.at(leader).txn(put(b"k%d" % number))
        await anyio.sleep(2 * NOTICE_S)
        applied = {(await group.status(member)).applied_index for member in (1, 2, 3)}
        assert len(applied) == 1


def test_negative_commit_notice_delay_is_rejected() -> None:
    with pytest.raises(ValueError, match="commit_notice_s must be 0 or more, not -1"):
        MemberConfig(member=1, commit_notice_s=-1)
