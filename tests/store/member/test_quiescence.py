"""A healthy group in one process sends no heartbeats, yet meets every deadline that it had."""

from collections.abc import Callable

import anyio
import pytest

from kube_actors.actor import ActorSystem, MemoryNetwork
from kube_actors.actor.messaging import Envelope
from kube_actors.store import LeaseGrant, MemoryDisk, Range, Watch, member_address
from tests.store.groups import Group, open_group, put

pytestmark = pytest.mark.anyio

ELECTION_S = 0.5
BEAT_S = 0.05


async def member_messages(group: Group, seconds: float) -> int:
    """Count the messages between members during some time."""
    envelopes: list[Envelope] = []
    send = group.network.send

    def recording_send(envelope: Envelope) -> None:
        if envelope.source.startswith("store/") and envelope.target.startswith("store/"):
            envelopes.append(envelope)
        send(envelope)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(group.network, "send", recording_send)
        await anyio.sleep(seconds)
    return len(envelopes)


async def quiescent(group: Group) -> int:
    """Wait until the group is silent, and return its leader."""
    leader = await group.leader()
    await anyio.sleep(4)
    assert await member_messages(group, 3) == 0
    return leader


async def test_a_quiescent_group_serves_requests_without_waking() -> None:
    async with open_group() as group:
        leader = await quiescent(group)
        term = (await group.status(leader)).term
        for number in group.numbers:
            await group.at(number).txn(put(b"key", b"%d" % number))
            await group.at(number % 3 + 1).range(Range(b"key"))
            await anyio.sleep(0.01)
            assert await member_messages(group, 10) == 0
            status = await group.status(number)
            assert (status.term, status.answering, status.read_only) == (term, 3, False)


async def test_heartbeats_continue_when_quiescence_is_disabled() -> None:
    async with open_group(quiesce=False) as group:
        await anyio.sleep(5)
        assert await member_messages(group, 1) >= 4 / BEAT_S


FAULTS: dict[str, Callable[[Group, str], None]] = {
    "partition": lambda group, address: group.network.partition(address, "store"),
    "one way": lambda group, address: group.network.partition(address, "store", both=False),
    "hold": lambda group, address: group.network.hold(address, "store"),
    "loss": lambda group, address: group.network.set_fault(address, "store", drop=1.0),
    "delay": lambda group, address: group.network.set_fault(address, "store", delay_s=30),
    "pause": lambda group, address: group.supervisor.pause(address),
    "kill": lambda group, address: group.supervisor.kill(address),
}


@pytest.mark.parametrize("fault", FAULTS)
async def test_quiescent_group_replaces_a_failed_leader_without_client_traffic(fault: str) -> None:
    async with open_group() as group:
        old_leader = await quiescent(group)
        FAULTS[fault](group, member_address(old_leader))
        await anyio.sleep(2 * ELECTION_S + BEAT_S)
        others = [number for number in group.numbers if number != old_leader]
        assert (await group.status(others[0])).leader in others


async def test_a_leader_notices_the_death_of_its_followers_within_an_election_timeout() -> None:
    async with open_group() as group:
        leader = await quiescent(group)
        group.kill(*(number for number in group.numbers if number != leader))
        await anyio.sleep(ELECTION_S + 2 * BEAT_S)
        assert (await group.status(leader)).read_only


async def test_a_follower_catches_up_after_a_partition_and_the_group_quiesces_again() -> None:
    async with open_group() as group:
        leader = await quiescent(group)
        group.isolate(leader % 3 + 1)
        await group.at(leader).txn(put(b"missed"))
        group.network.heal()
        assert await quiescent(group) == leader
        await group.assert_equal()


async def test_a_fault_on_other_links_does_not_wake_the_group() -> None:
    async with open_group() as group:
        await quiescent(group)
        group.network.partition("client", "store")
        assert await member_messages(group, 1) == 0


@pytest.mark.parametrize("members", [1, 3])
@pytest.mark.parametrize("ttl_s", [1, 7])
async def test_a_lease_that_was_granted_while_quiescent_expires_on_time(
    members: int, ttl_s: int
) -> None:
    async with open_group(members) as group:
        await quiescent(group)
        lease = await group.client.lease(LeaseGrant(ttl_s))
        await group.client.txn(put(b"key", lease=lease.id))
        await anyio.sleep(ttl_s - BEAT_S)
        assert (await group.client.range(Range(b"key"))).count == 1
        await anyio.sleep(3 * BEAT_S)
        assert (await group.client.range(Range(b"key"))).count == 0


@pytest.mark.parametrize("later_s", [0.0, 0.7, 1.4])
async def test_a_leader_with_a_stuck_disk_steps_down_neither_early_nor_late(later_s: float) -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks) as group:
        leader = await quiescent(group)
        await anyio.sleep(later_s)
        disks[leader - 1].sync_s = 60
        with anyio.move_on_after(0.001):
            await group.at(leader).txn(put(b"key"))
        await anyio.sleep(4 * ELECTION_S - 2 * BEAT_S)
        assert (await group.status(leader)).leader == leader
        await anyio.sleep(4 * BEAT_S)
        assert (await group.status(leader)).leader != leader


async def test_progress_notifications_keep_their_interval_while_quiescent() -> None:
    async with open_group() as group:
        await quiescent(group)
        times_s: list[float] = []
        with anyio.move_on_after(21):
            async with group.client.watch(Watch(b"key", progress_notify=True)) as items:
                async for _ in items:
                    times_s.append(anyio.current_time())  # noqa: PERF401
        assert times_s[-1] - times_s[-2] == pytest.approx(100 * BEAT_S)


async def test_link_monitor_treats_a_network_subclass_as_unreliable() -> None:
    class CustomNetwork(MemoryNetwork):
        pass

    for network, trusted in (MemoryNetwork(), True), (CustomNetwork(), False):
        async with ActorSystem(network) as system:
            addresses = [system.open_port(name).address for name in ("a/1", "a/2")]
            assert system.links.watch(addresses, lambda: None) is trusted
