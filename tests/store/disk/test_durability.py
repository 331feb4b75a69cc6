"""Durability on real files, including after the process is killed."""

import errno
import os
import signal
import subprocess
import sys
from pathlib import Path

import anyio
import pytest

from kube_actors.actor import ActorCrashed, ActorError
from kube_actors.raft import HardState
from kube_actors.store import CorruptLog, DiskFailed, FileDisk, OutcomeUnknown, Range, Watch
from kube_actors.store.disk import Disk
from kube_actors.store.member.writer import Writer
from tests.host.failing_sync import replace_sync
from tests.store.groups import open_group, put, write_until_it_works

pytestmark = pytest.mark.both_loops

TESTS = Path(__file__).parents[2]


def disks_in(directory: Path, segment_bytes: int = 1 << 16) -> list[Disk]:
    return [FileDisk(directory / str(number), segment_bytes=segment_bytes) for number in (1, 2, 3)]


@pytest.mark.anyio
async def test_group_recovers_its_data_from_files(tmp_path: Path) -> None:
    async with open_group(disks=disks_in(tmp_path), snapshot_entries=20, keep_entries=5) as group:
        for number in range(100):
            await group.client.txn(put(b"k%d" % number, b"x" * 1000))
        await group.client.compact(50)
        await group.settled()
        before = await group.client.hash()
        group.kill(2)
        await group.at(1, 3).txn(put(b"last"))
        group.revive(2)
        await group.assert_equal()
    async with open_group(disks=disks_in(tmp_path), snapshot_entries=20, keep_entries=5) as group:
        read = await group.client.range(Range(b"k", b"l"))
        assert (read.count, read.revision) == (100, 102)
        assert (await group.client.hash(101)).hash == before.hash
        async with group.at(2).watch(Watch(b"k", b"m", 90)) as items:
            await anext(items)
            revisions = [event.kv.mod_revision for event in (await anext(items)).events]
            assert revisions == list(range(90, 103))
        await group.assert_equal()
    for member in ("1", "2", "3"):
        names = os.listdir(tmp_path / member)
        assert sum(name.endswith(".snap") for name in names) == 1
        assert sum(name.endswith(".seg") for name in names) <= 3


@pytest.mark.anyio
async def test_member_recovers_once_its_full_disk_has_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_enospc(*_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    async with open_group(disks=disks_in(tmp_path, 1 << 14)) as group:
        await group.client.txn(put(b"a"))
        with monkeypatch.context() as patch:
            patch.setattr(os, "posix_fallocate", raise_enospc, raising=False)
            written = 0
            for number in range(40):
                try:
                    await group.client.txn(put(b"k%d" % number, b"x" * 1000))
                except ActorError:
                    break
                written += 1
            assert 5 < written < 40
        with anyio.fail_after(120):
            await write_until_it_works(group.client, b"a", b"2")
        assert (await group.client.range(Range(b"k", b"l"))).count >= written
        await group.assert_equal()


@pytest.mark.anyio
async def test_disk_cannot_be_reopened_after_fsync_fails_with_enospc(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_enospc(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    disk = FileDisk(tmp_path)
    await disk.open()
    with monkeypatch.context() as patch:
        replace_sync(patch, raise_enospc)
        with pytest.raises(DiskFailed):
            await disk.save(HardState(1, 1, 0), ())
    await disk.close()
    with pytest.raises(DiskFailed, match="No space"):
        await disk.open()


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("loop_s", [0.0, 10.0])
async def test_member_exits_without_acknowledging_when_fsync_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, loop_s: float
) -> None:
    def raise_eio(_: int) -> None:
        raise OSError(errno.EIO, "Input/output error")

    async with open_group(1, disks=[FileDisk(tmp_path, loop_s=loop_s)]) as group:
        await group.client.txn(put(b"a"))
        with monkeypatch.context() as patch:
            replace_sync(patch, raise_eio)
            with pytest.raises((OutcomeUnknown, ActorCrashed)):
                await group.client.txn(put(b"b"))
        with pytest.raises(ActorError):
            await group.client.range(Range(b"a"))
    async with open_group(1, disks=[FileDisk(tmp_path, loop_s=loop_s)]) as group:
        assert (await group.client.range(Range(b"a"))).count == 1


@pytest.mark.anyio
async def test_a_follower_saves_new_entries_before_it_applies_committed_ones(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    accept, both = Writer.accept, []

    def accept_and_note(writer, ready):
        def apply(entries):
            saved = writer._disk.size_bytes > size
            both.append((writer._replica.raft.is_leader, saved))
            type(writer._applier).apply(writer._applier, entries)

        size = writer._disk.size_bytes
        with monkeypatch.context() as patch:
            if ready.entries and ready.committed_entries:
                patch.setattr(writer._applier, "apply", apply)
            accept(writer, ready)

    disks = [FileDisk(tmp_path / str(number), loop_s=10.0) for number in (1, 2, 3)]
    async with open_group(disks=disks, commit_notice_s=1.0) as group:
        await group.client.txn(put(b"first"))
        monkeypatch.setattr(Writer, "accept", accept_and_note)
        for number in range(10):
            await group.client.txn(put(b"k%d" % number))
        await group.assert_equal()
    assert {saved for is_leader, saved in both if not is_leader} == {True}


@pytest.mark.anyio
async def test_corrupt_wal_fails_to_open_with_file_and_offset(tmp_path: Path) -> None:
    async with open_group(1, disks=[FileDisk(tmp_path)]) as group:
        for number in range(10):
            await group.client.txn(put(b"k%d" % number, b"x" * 1000))
    path = tmp_path / "log-0000000000000001.seg"
    data = bytearray(path.read_bytes())
    data[3000] ^= 1
    path.write_bytes(data)
    disk = FileDisk(tmp_path)
    with pytest.raises(CorruptLog) as caught:
        await disk.open()
    assert caught.value.file == str(path)
    assert caught.value.offset <= 3000


def run_until_killed(directory: Path, start: int, backend: str, acknowledgements: int) -> set[int]:
    """Start the writer, kill it after so many acknowledgements, return all that it printed."""
    program = ("-m", "store.disk.durable_writer")
    command = [sys.executable, *program, str(directory), str(start), backend]
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=TESTS, text=True) as process:
        assert process.stdout is not None
        acknowledged = {int(process.stdout.readline()) for _ in range(acknowledgements)}
        process.send_signal(signal.SIGKILL)
        lines = process.stdout.read().splitlines(keepends=True)
    return acknowledged | {int(line) for line in lines if line.endswith("\n")}


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_nothing_acknowledged_is_lost_when_the_process_is_killed(
    tmp_path: Path, anyio_backend_name: str
) -> None:
    acknowledged: set[int] = set()
    for run_index, count in enumerate((37, 150, 301)):
        acknowledged |= run_until_killed(tmp_path, run_index * 10_000, anyio_backend_name, count)
        async with open_group(disks=disks_in(tmp_path), snapshot_entries=40) as group:
            with anyio.fail_after(120):
                read = await group.client.range(Range(b"k", b"l"))
            stored = {int(kv.key[1:]): kv for kv in read.kvs}
            assert acknowledged <= stored.keys()
            assert all(kv.version == 1 for kv in stored.values())
            await group.assert_equal()
