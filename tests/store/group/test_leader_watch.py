"""A dead leader is replaced at once, but one follower's lost connection causes no election."""

import anyio
import pytest

from kube_actors.actor import ActorCrashed, Address
from kube_actors.actor.messaging import CALL, FAIL, Envelope, decode, encode
from kube_actors.store import member_address
from kube_actors.store.group import WatchLeader
from kube_actors.store.group.leader_watch import CAMPAIGN_DELAY_MAX
from tests.store.groups import Group, open_group, put

ELECTION_S = 0.5


class BrokenLinks:
    """Records ``WatchLeader`` calls, and can fail one as a lost connection would."""

    def __init__(self, group: Group) -> None:
        self._send = group.network.send
        self._calls: dict[Address, Envelope] = {}
        group.network.send = self.send  # type: ignore[method-assign]

    def send(self, envelope: Envelope) -> None:
        if envelope.kind == CALL and isinstance(decode(envelope.frame), WatchLeader):
            self._calls[envelope.source] = envelope
        self._send(envelope)

    def lose(self, member: int) -> None:
        call = self._calls.pop(member_address(member))
        crashed = encode(ActorCrashed(str(call.target)))
        self._send(Envelope(FAIL, call.target, call.source, call.number, crashed))


@pytest.mark.anyio
async def test_killed_leader_is_replaced_within_a_fraction_of_the_election_timeout() -> None:
    async with open_group() as group:
        for number in range(5):
            await group.client.txn(put(b"before/%d" % number))
            leader = await group.leader()
            await group.settled()
            others = [member for member in group.numbers if member != leader]
            began_s = anyio.current_time()
            group.kill(leader)
            await group.at(*others).txn(put(b"after/%d" % number))
            assert anyio.current_time() - began_s <= CAMPAIGN_DELAY_MAX * ELECTION_S + 0.1
            assert await group.leader(*others) != leader
            group.revive(leader)
            await group.healthy()
        await group.assert_equal()


@pytest.mark.anyio
async def test_partitioned_leader_is_replaced_only_after_the_election_timeout() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"before"))
        leader = await group.leader()
        others = [member for member in group.numbers if member != leader]
        began_s = anyio.current_time()
        group.network.isolate(member_address(leader))
        assert await group.leader(*others) != leader
        assert anyio.current_time() - began_s >= ELECTION_S / 2


@pytest.mark.anyio
async def test_one_follower_that_lost_its_connection_to_the_leader_causes_no_election() -> None:
    async with open_group() as group:
        leader = await group.leader()
        follower = next(member for member in group.numbers if member != leader)
        links = BrokenLinks(group)
        group.kill(follower)
        group.revive(follower)
        await group.healthy()
        before = await group.status(leader)
        for number in range(5):
            links.lose(follower)
            await group.at(follower).txn(put(b"%d" % number))
            await anyio.sleep(ELECTION_S)
        links.lose(follower)
        group.network.partition(member_address(follower), member_address(leader))
        await anyio.sleep(3 * ELECTION_S)
        group.network.heal()
        await group.healthy()
        after = await group.status(leader)
        assert (after.leader, after.term) == (before.leader, before.term)
        assert (await group.status(follower)).leader == leader
        await group.assert_equal()
