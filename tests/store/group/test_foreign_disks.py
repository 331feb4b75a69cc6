"""Directories that were swapped, copied, emptied in part or restored from another day."""

import shutil
from pathlib import Path

import anyio
import attrs
import pytest

from kube_actors.actor import encode
from kube_actors.store import FileDisk, ForeignDisk, LostLog, MemberConfig, MemoryDisk, run_member
from kube_actors.store.disk import Identity
from kube_actors.store.messages import Command, MemberStartedBefore, decode_batch, encode_batch
from kube_actors.store.messages.commands import Batch
from kube_actors.store.state import Roster
from tests.store.groups import Group, open_group, put


async def run_alone(group: Group, slot: int, disk: MemoryDisk | FileDisk) -> None:
    """Run a killed member without its supervisor, to see what it raises."""
    config = group.configs[slot - 1]
    with anyio.fail_after(20):
        async with group.system.client(f"store/{slot}") as actor:
            await run_member(actor, config, disk)


@pytest.mark.anyio
async def test_swapped_disks_are_rejected_before_any_message_is_sent() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        group.kill(1, 2, 3)
        await anyio.sleep(0.1)
        disk = group.disks[1]
        assert isinstance(disk, MemoryDisk)
        with pytest.raises(ForeignDisk, match="the disk of store/2, not of store/1"):
            await run_alone(group, 1, disk)


@pytest.mark.anyio
async def test_disk_of_the_same_member_in_another_cluster_is_rejected() -> None:
    async with open_group(seed=9) as other:
        await other.client.txn(put(b"a"))
        foreign_disk = other.disks[2]
    assert isinstance(foreign_disk, MemoryDisk)
    async with open_group() as group:
        await group.client.txn(put(b"b"))
        group.kill(3)
        await anyio.sleep(0.1)
        with pytest.raises(ForeignDisk, match="knows store/3 by a different disk"):
            await run_alone(group, 3, foreign_disk)
        await group.at(1, 2).txn(put(b"c"))


@pytest.mark.anyio
async def test_outdated_disk_copy_is_detected_by_its_run_id(tmp_path: Path) -> None:
    disks = [FileDisk(tmp_path / str(number)) for number in (1, 2, 3)]
    async with open_group(disks=disks) as group:
        await group.client.txn(put(b"a"))
        group.kill(3)
        await anyio.sleep(0.2)
        shutil.copytree(tmp_path / "3", tmp_path / "old")
        group.revive(3)
        await group.settled()
        # By then the member has committed the ID of this run.
        await anyio.sleep(2)
        group.kill(3)
        await anyio.sleep(0.2)
        with pytest.raises(ForeignDisk, match="has heard from a later run of store/3"):
            await run_alone(group, 3, FileDisk(tmp_path / "old"))
        group.revive(3)
        await group.assert_equal()


@pytest.mark.anyio
async def test_outdated_disk_copy_is_detected_by_acknowledged_entries(
    tmp_path: Path,
) -> None:
    disks = [FileDisk(tmp_path / str(number)) for number in (1, 2, 3)]
    async with open_group(disks=disks) as group:
        await group.client.txn(put(b"a"))
        await group.assert_equal()
        shutil.copytree(tmp_path / "3", tmp_path / "backup")
        await group.client.txn(put(b"b"))
        await group.assert_equal()
        group.kill(3)
        await anyio.sleep(0.2)
        with pytest.raises(ForeignDisk, match="store/3 has acknowledged entry"):
            await run_alone(group, 3, FileDisk(tmp_path / "backup"))
        group.revive(3)
        await group.assert_equal()


@pytest.mark.anyio
async def test_identity_file_without_a_wal_raises_lost_log(tmp_path: Path) -> None:
    disks = [FileDisk(tmp_path / str(number)) for number in (1, 2, 3)]
    async with open_group(disks=disks) as group:
        await group.client.txn(put(b"a"))
        group.kill(3)
        await anyio.sleep(0.2)
        for file in (tmp_path / "3").iterdir():
            if file.name != "identity.json":
                file.unlink()
        with pytest.raises(LostLog, match="store/3 is empty"):
            await run_alone(group, 3, FileDisk(tmp_path / "3"))


@pytest.mark.anyio
async def test_restarted_member_keeps_its_identity(tmp_path: Path) -> None:
    disks = [FileDisk(tmp_path / str(number)) for number in (1, 2, 3)]
    async with open_group(disks=disks) as group:
        for restart in range(3):
            await group.client.txn(put(b"%d" % restart))
            group.kill(1, 2, 3)
            await anyio.sleep(0.2)
            group.revive(1, 2, 3)
            await group.healthy()
        identities = [disk.identity.load() for disk in disks]
        assert all(
            identity.begun and identity.founders == identities[0].founders
            for identity in identities
        )
        assert tuple(identity.incarnation for identity in identities) == identities[0].founders
        assert len(set(identities[0].founders)) == 3


def test_start_records_of_older_logs_are_read() -> None:
    batch = Batch((Command(1, 1, 1, 1, MemberStartedBefore(2)),))
    assert decode_batch(encode_batch(batch)) == batch
    assert encode(MemberStartedBefore(2)).header
    roster = Roster()
    roster.found(attrs.evolve(roster.config, voters=(1, 2, 3)))
    roster.start(2, 0)
    assert roster.started == {2: 0}
    roster.start(2, 7)
    assert roster.started == {2: 7}


def test_an_older_identity_file_is_read(tmp_path: Path) -> None:
    (tmp_path / "identity.json").write_text('{"member": 7, "promote": true}')
    assert FileDisk(tmp_path).identity.load() == Identity(7, promote=True)
    assert MemberConfig(member=1).member == 1
