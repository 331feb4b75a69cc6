"""The ranges that a power cut of an ext4 volume is about to lose."""

import mmap
import os

import pytest


@pytest.mark.linux("cachestat")
def test_the_range_covers_the_unsynced_writes_and_leaves_synced_files_out(tmp_path):
    from kube_actors.node.runtimes.process.disks.files import unsynced_ranges

    size, first, last = 16 << 20, 5 << 20, (9 << 20) + 7
    for name in ("synced", "changed"):
        with (tmp_path / name).open("wb", buffering=0) as file:
            file.truncate(size)
            file.write(b"old")
            if not any(unsynced_ranges(tmp_path)):
                pytest.skip("this kernel or file system does not report dirty pages")
            os.fsync(file.fileno())
    with (tmp_path / "changed").open("r+b", buffering=0) as file:
        for offset in (first, last):
            os.pwrite(file.fileno(), b"x", offset)
    end = last - last % mmap.PAGESIZE + mmap.PAGESIZE
    assert list(unsynced_ranges(tmp_path)) == [("/changed", "write", first, end - first, "")]
