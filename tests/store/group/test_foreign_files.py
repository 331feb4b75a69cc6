"""Files of the log and snapshots that were carried by hand from one directory to another."""

import json
import shutil
from pathlib import Path

import anyio
import pytest

from kube_actors.store import FileDisk, ForeignDisk
from kube_actors.store.disk import Identity
from tests.store.group.test_foreign_disks import run_alone
from tests.store.groups import Group, open_group, put

pytestmark = pytest.mark.anyio

SMALL = {"snapshot_entries": 10, "keep_entries": 0}


def disks(root: Path) -> list[FileDisk]:
    return [FileDisk(root / str(number), segment_bytes=1 << 13) for number in (1, 2, 3)]


async def fill_and_stop(group: Group) -> None:
    for number in range(25):
        await group.client.txn(put(b"%d" % number, bytes(1000)))
    await group.assert_equal()
    group.kill(1, 2, 3)
    await anyio.sleep(0.2)


def replace_files(pattern: str, source: Path, target: Path) -> None:
    for file in target.glob(pattern):
        file.unlink()
    assert [shutil.copy(file, target) for file in source.glob(pattern)]


def content(directory: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in directory.iterdir()}


@pytest.mark.parametrize("pattern", ["*-*", "log-*", "snapshot-*"])
async def test_files_of_another_member_are_rejected_and_left_untouched(
    pattern: str, tmp_path: Path
) -> None:
    async with open_group(disks=disks(tmp_path), **SMALL) as group:
        await fill_and_stop(group)
        directory = tmp_path / "1"
        shutil.copytree(directory, tmp_path / "aside")
        replace_files(pattern, tmp_path / "2", directory)
        before = content(directory)
        first = min(directory.glob(pattern))
        expected_error = (
            f"{first} was written by store/2 .* belongs to store/1 .*: restore .* store rebuild"
        )
        with pytest.raises(ForeignDisk, match=expected_error):
            await run_alone(group, 1, FileDisk(directory))
        assert content(directory) == before
        replace_files(pattern, tmp_path / "aside", directory)
        group.revive(1, 2, 3)
        await group.healthy()


async def test_files_of_the_same_member_in_another_cluster_are_rejected(tmp_path: Path) -> None:
    async with open_group(disks=disks(tmp_path / "other"), **SMALL) as other:
        await fill_and_stop(other)
    async with open_group(disks=disks(tmp_path), **SMALL) as group:
        await fill_and_stop(group)
        replace_files("*-*", tmp_path / "other" / "1", tmp_path / "1")
        with pytest.raises(ForeignDisk, match=r"written by store/1 \(incarnation"):
            await run_alone(group, 1, FileDisk(tmp_path / "1"))


async def test_wal_files_without_their_identity_file_are_rejected(tmp_path: Path) -> None:
    async with open_group(disks=disks(tmp_path)) as group:
        await fill_and_stop(group)
        (tmp_path / "new").mkdir()
        replace_files("*-*", tmp_path / "2", tmp_path / "new")
        with pytest.raises(ForeignDisk, match=r"written by store/2 .* belongs to nobody"):
            await run_alone(group, 1, FileDisk(tmp_path / "new"))


@pytest.mark.parametrize("filled", [0, 100])
async def test_files_without_an_owner_are_claimed_once(
    filled: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def large() -> list[FileDisk]:
        return [FileDisk(tmp_path / str(number), segment_bytes=1 << 18) for number in (1, 2, 3)]

    async def unsigned(disk: FileDisk, identity: Identity) -> Identity:
        return identity

    with monkeypatch.context() as patch:
        patch.setattr(FileDisk, "sign", unsigned)
        async with open_group(disks=large()) as group:
            await group.client.txn(put(b"old", b"x" * 1000 * filled))
            await group.assert_equal()
    for path in (tmp_path / slot / "identity.json" for slot in "123"):
        identity = json.loads(path.read_text())
        path.write_text(json.dumps({name: identity[name] for name in identity if name != "signed"}))
    shutil.copytree(tmp_path / "2", tmp_path / "old")
    async with open_group(disks=large()) as group:
        await fill_and_stop(group)
        replace_files("*-*", tmp_path / "2", tmp_path / "1")
        with pytest.raises(ForeignDisk, match="written by store/2"):
            await run_alone(group, 1, FileDisk(tmp_path / "1"))
        replace_files("*-*", tmp_path / "old", tmp_path / "3")
        with pytest.raises(ForeignDisk, match="does not record its owner"):
            await run_alone(group, 3, FileDisk(tmp_path / "3"))
