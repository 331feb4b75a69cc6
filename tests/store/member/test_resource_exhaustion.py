"""After a transient resource shortage, a member restarts from its disk."""

import os
import resource
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NoReturn

import anyio.to_thread
import pytest

from kube_actors.actor import ActorError
from kube_actors.raft import HardState
from kube_actors.store import FileDisk
from kube_actors.store.disk import DiskShort
from kube_actors.store.state import Keyspace
from tests.store.disk.test_wal import entry
from tests.store.groups import open_group, put, write_until_it_works


@contextmanager
def no_descriptors() -> Iterator[None]:
    """Make every attempt to open a file descriptor fail."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    lowest = os.dup(0)
    os.close(lowest)
    resource.setrlimit(resource.RLIMIT_NOFILE, (lowest, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@pytest.mark.anyio
async def test_wal_can_be_reopened_after_running_out_of_file_descriptors(
    tmp_path: Path,
) -> None:
    disk = FileDisk(tmp_path, segment_bytes=1 << 14)
    await disk.open()
    saved = 0

    async def fill() -> None:
        nonlocal saved
        while saved < 40:
            await disk.save(HardState(1, 1, saved), [entry(saved + 1, size=1000)])
            saved += 1

    with no_descriptors(), pytest.raises(DiskShort, match="Too many open files"):
        await fill()
    assert saved > 5
    await disk.close()
    with no_descriptors(), pytest.raises(DiskShort):
        await disk.open()
    recovered = await disk.open()
    assert [entry.index for entry in recovered.entries] == list(range(1, saved + 1))
    await disk.save(HardState(1, 1, saved), [entry(saved + 1, size=20_000)])
    await disk.close()


@pytest.mark.anyio
async def test_disk_unlocks_its_directory_if_no_thread_can_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail_to_start_thread(*_: object, **__: object) -> NoReturn:
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(anyio.to_thread, "run_sync", fail_to_start_thread)
    for boot in (1, 2):
        disk = FileDisk(tmp_path)
        assert (await disk.open()).boots == boot
        await disk.save(HardState(boot, 1, 0), ())
        await disk.close()


@pytest.mark.anyio
async def test_member_restarts_from_disk_after_memory_error_during_apply(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    commit = Keyspace.commit
    failures = 0

    def no_memory(self: Keyspace) -> int:
        nonlocal failures
        if self.dirty and self.newest(b"b") is not None and failures < 2:
            failures += 1
            raise MemoryError
        return commit(self)

    monkeypatch.setattr(Keyspace, "commit", no_memory)
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        written: Any = None
        with anyio.fail_after(60):
            try:
                written = await group.client.txn(put(b"b"))
            except ActorError:
                await write_until_it_works(group.client, b"c", b"v")
        assert failures == 2
        await group.healthy()
        await group.assert_equal()
        assert written is None or written.succeeded
        crashed = [child.crash for child in group.supervisor.statistics().children]
        assert crashed.count("this process has no more memory") == 2
