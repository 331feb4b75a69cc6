"""A member that lost its log is rebuilt from its peers without data loss."""

from pathlib import Path

import anyio
import pytest

from kube_actors.actor import ActorError, ActorSystem, Address, Clock, MemoryNetwork
from kube_actors.store import (
    CorruptLog,
    FileDisk,
    LostLog,
    MemberConfig,
    MemoryDisk,
    NoQuorum,
    OutcomeUnknown,
    Range,
    run_member,
)
from kube_actors.store.disk import Identity
from kube_actors.store.group.rebuild import peers_of
from tests.store.groups import Group, open_group, put, write_until_it_works


def rebuild(group: Group, slot: int) -> None:
    """Mark a member's disk for a rebuild, as ``kube-actors store rebuild`` does."""
    disk = group.disks[slot - 1]
    assert isinstance(disk, MemoryDisk)
    disk.keep(Identity(replacing=disk.load().member or slot))


async def wait_until_voter(group: Group, slot: int, above: int = 3) -> int:
    """Wait until the member in a slot is a voter with a new ID, and return that ID."""
    with anyio.fail_after(30):
        while True:
            try:
                status = await group.status(slot)
                if not status.learner and status.leader and status.member > above:
                    return status.member
            except ActorError:
                pass
            await anyio.sleep(0.05)


@pytest.mark.anyio
@pytest.mark.parametrize("slot", [1, 3])
async def test_corrupt_member_is_rebuilt_at_its_address_under_a_new_id(slot: int) -> None:
    async with open_group(snapshot_entries=20, keep_entries=5) as group:
        others = [member for member in group.numbers if member != slot]
        for number in range(50):
            await group.client.txn(put(b"k%d" % number))
        await group.client.update_member(slot, name="mine", client_urls=("http://c",))
        group.kill(slot)
        group.disks[slot - 1].damage()  # type: ignore[attr-defined]
        rebuild(group, slot)
        group.revive(slot)
        assert await wait_until_voter(group, slot) == 4
        (rebuilt,) = [member for member in await group.client.members() if member.id == 4]
        assert (rebuilt.name, rebuilt.client_urls, rebuilt.learner) == (
            "mine",
            ("http://c",),
            False,
        )
        assert rebuilt.address == f"store/{slot}"
        await group.assert_equal()
        # It counts toward the quorum again, and keeps its new ID across a restart.
        group.kill(others[0])
        await write_until_it_works(group.at(slot), b"a", b"1")
        group.revive(others[0])
        group.crash(slot)
        await group.assert_equal()
        assert (await group.status(slot)).member == 4
        # And once more.
        group.kill(slot)
        rebuild(group, slot)
        group.revive(slot)
        assert await wait_until_voter(group, slot, above=4) == 5
        assert sorted(member.id for member in await group.client.members()) == sorted([*others, 5])
        await group.assert_equal()


@pytest.mark.anyio
async def test_member_is_rebuilt_although_its_first_peer_has_no_quorum() -> None:
    async with open_group(5) as group:
        await group.client.txn(put(b"a"))
        group.kill(5)
        group.left(5)
        group.isolate(1)
        await write_until_it_works(group.at(2), b"a", b"1")
        rebuild(group, 5)
        group.revive(5)
        assert await wait_until_voter(group, 5, above=5) == 6


@pytest.mark.anyio
async def test_rebuild_uses_configured_addresses_when_initial_members_are_gone() -> None:
    addresses = {number: Address(f"store/{number}") for number in (3, 4, 5)}
    config = MemberConfig(member=3, members=3, addresses=addresses)
    async with (
        ActorSystem(MemoryNetwork(1), Clock(0.0), 1) as system,
        system.client("store/3") as actor,
    ):
        assert peers_of(actor, config).known == ("store/1", "store/2", "store/4", "store/5")


@pytest.mark.anyio
async def test_wiped_member_cannot_help_elect_a_leader_that_lacks_a_committed_write() -> None:
    """A write is on 1 and 3 alone. 3 loses its log, 1 dies, 2 and 3 are what is left.

    Why the number must be given up is shown in ``test_incarnation.py``, by rules that lose it.
    """
    async with open_group(election_ticks=10) as group:
        await group.client.txn(put(b"before"))
        if await group.leader() != 1:
            await group.client.move_leader(1)
        await group.settled()
        group.isolate(2)
        assert (await group.at(1).txn(put(b"precious"))).succeeded
        group.kill(1, 3)
        disk = group.disks[2]
        assert isinstance(disk, MemoryDisk)
        disk.wipe()
        rebuild(group, 3)
        group.network.heal()
        group.revive(3)
        await anyio.sleep(5)
        with pytest.raises((NoQuorum, OutcomeUnknown)):
            await group.at(2).txn(put(b"other"))
        group.revive(1)
        await write_until_it_works(group.at(2), b"end", b"")
        await wait_until_voter(group, 3)
        await group.assert_equal()
        assert (await group.at(2).range(Range(b"precious"))).count == 1


@pytest.mark.anyio
@pytest.mark.parametrize("moment", range(8))
async def test_interrupted_rebuild_completes_and_leaves_no_stale_member(moment: int) -> None:
    async with open_group(snapshot_entries=20, keep_entries=5) as group:
        for number in range(50):
            await group.client.txn(put(b"k%d" % number))
        group.kill(3)
        rebuild(group, 3)
        group.network.set_fault("store/3", "store", delay_s=0.01)
        group.network.set_fault("store", "store/3", delay_s=0.01)
        for attempt in range(3):
            group.revive(3)
            await anyio.sleep(0.013 * (moment + 1) * (attempt + 1))
            group.kill(3)
            if moment % 2:
                group.crash(await group.leader(1, 2))
                await group.leader(1, 2)
        group.network.heal()
        group.revive(3)
        number = await wait_until_voter(group, 3)
        members = await group.at(1, 2).members()
        assert [member.id for member in members] == [1, 2, number], "no phantom is left"
        await group.assert_equal()


async def run_alone(group: Group, slot: int) -> None:
    """Run a killed member without its supervisor, to see what it raises."""
    async with group.system.client(f"store/{slot}") as actor:
        await run_member(actor, group.configs[slot - 1], group.disks[slot - 1])


@pytest.mark.anyio
async def test_member_with_a_wiped_disk_raises_lost_log_until_rebuilt() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        await anyio.sleep(2)
        group.kill(3)
        disk = group.disks[2]
        assert isinstance(disk, MemoryDisk)
        disk.wipe()
        await anyio.sleep(0.1)
        with pytest.raises(LostLog, match="store/3 is empty, but its group knows"):
            await run_alone(group, 3)
        await group.client.txn(put(b"b"))
        rebuild(group, 3)
        group.revive(3)
        assert await wait_until_voter(group, 3) == 4
        await group.assert_equal()


@pytest.mark.anyio
async def test_bootstrap_needs_all_initial_members() -> None:
    async with open_group() as group:
        start_s = anyio.current_time()
        await group.client.txn(put(b"a"))
        assert anyio.current_time() - start_s < 0.1
    async with open_group() as group:
        group.kill(3)
        await anyio.sleep(30)
        with pytest.raises(ActorError):
            await group.at(1, 2).txn(put(b"a"))
        group.revive(3)
        await write_until_it_works(group.at(1, 2), b"a", b"1")
        # From then on a majority is enough.
        group.kill(1, 2, 3)
        group.revive(2)
        group.revive(3)
        await write_until_it_works(group.at(2, 3), b"a", b"2")


@pytest.mark.anyio
async def test_rebuild_waits_for_a_quorum_of_the_others() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        group.kill(1, 2, 3)
        rebuild(group, 3)
        group.revive(3)
        group.revive(2)
        await anyio.sleep(5)
        with pytest.raises(ActorError):
            await group.at(2).txn(put(b"b"))
        group.revive(1)
        assert await wait_until_voter(group, 3) == 4
        assert (await group.at(3).range(Range(b"a"))).count == 1


def test_identity_file_round_trips_and_rejects_invalid_content(tmp_path: Path) -> None:
    directory = tmp_path
    identity_file = FileDisk(directory).identity
    assert identity_file.load() == Identity()
    identity_file.keep(Identity(7, promote=True))
    assert identity_file.load() == Identity(7, promote=True)
    for name in ("log-1", "snapshot-1", "lock"):
        (directory / name).write_text(name)
    identity_file.set_aside()
    identity_file.set_aside()
    assert (directory / "damaged-1" / "log-1").read_text() == "log-1"
    assert (directory / "lock").exists()
    assert not (directory / "log-1").exists()
    for text in ("", "{", "[]", '{"member": -1}', '{"member": "x"}', '{"number": 1}', "7"):
        (directory / "identity.json").write_text(text)
        with pytest.raises(CorruptLog, match=r"identity\.json: offset 0"):
            identity_file.load()


@pytest.mark.anyio
async def test_a_member_is_rebuilt_by_a_leader_that_was_rebuilt_itself() -> None:
    # A rebuilt leader's ID does not imply its address, yet a joining member must reach it.
    async with open_group(snapshot_entries=20, keep_entries=5) as group:
        for number in range(50):
            await group.client.txn(put(b"k%d" % number))
        for attempt, slot in enumerate((1, 2, 3)):
            group.kill(slot)
            rebuild(group, slot)
            group.revive(slot)
            number = await wait_until_voter(group, slot, above=3 + attempt)
            await group.client.move_leader(number)
        await group.assert_equal()
