"""Cases that random operations on a few small files do not reach. Each asserts its own result."""

import ctypes
import fcntl
import multiprocessing
import os
from pathlib import Path

import psutil

from kube_actors.simulation.files import Undone
from kube_actors.simulation.files.fuse.contents import SAVED_BYTES_MAX
from tests.simulation.files.fuse.disks import Ext4Disk, FuseDisk

_fork = multiprocessing.get_context("fork")


def on_both(directory: Path, scenario) -> None:
    for disk in (Ext4Disk(directory / "ext4"), FuseDisk(directory / "fuse")):
        scenario(disk)
        disk.unmount()


def _cut_and_restart(disk, seed: int, *descriptors: int, survivors: str = "random") -> None:
    disk.cut_power(str(seed), survivors)
    for descriptor in descriptors:
        os.closerange(descriptor, descriptor + 1)  # It ignores the error of the dead disk.
    disk.unmount()
    disk.mount()


def a_large_directory_is_listed_once_while_it_is_emptied(disk) -> None:
    names = sorted(f"{number}{'x' * (number % 200)}" for number in range(1200))
    for name in names:
        os.mknod(disk.root / name)
    listed = []
    for entry in os.scandir(disk.root):
        assert entry.inode() == entry.stat().st_ino
        listed.append(entry.name)
        os.unlink(entry)
    assert sorted(listed) == names
    assert os.listdir(disk.root) == []


def a_lock_of_one_process_bars_another_through_a_hard_link(disk) -> None:
    def expect_both_locks_taken() -> None:
        with (disk.root / "link").open("w") as link:
            for lock in (fcntl.flock, fcntl.lockf):
                try:
                    lock(link, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    continue
                raise AssertionError(lock)

    with (disk.root / "file").open("w") as file:
        os.link(disk.root / "file", disk.root / "link")
        fcntl.flock(file, fcntl.LOCK_EX)
        fcntl.lockf(file, fcntl.LOCK_EX)
        (other := _fork.Process(target=expect_both_locks_taken)).start()
        other.join()
    assert other.exitcode == 0


def a_file_that_was_found_opens_after_a_rename_has_replaced_it(disk) -> None:
    """This is what the kernel does when a rename overtakes an open."""
    (disk.root / "file").write_text("old")
    (disk.root / "new").write_text("new")
    found = os.open(disk.root / "file", os.O_PATH)
    (disk.root / "new").rename(disk.root / "file")
    assert os.fstat(found).st_nlink == 0
    assert Path(f"/proc/self/fd/{found}").read_text() == "old"
    os.close(found)


def a_replaced_file_never_returns_without_its_synced_data(disk) -> None:
    for seed in range(3):
        (disk.root / "file").write_text("old")
        (disk.root / "new").write_text("new")
        for name in ("new", "file"):
            descriptor = os.open(disk.root / name, os.O_RDWR)
            os.fsync(descriptor)
            os.close(descriptor)
        descriptor = os.open(disk.root / "file", os.O_RDWR)
        (disk.root / "new").rename(disk.root / "file")
        os.write(descriptor, b"OLD")
        os.fdatasync(descriptor)
        _cut_and_restart(disk, seed, descriptor)
        assert (disk.root / "file").read_text() in ("OLD", "new")


def a_file_too_large_for_the_undo_log_is_whole_or_gone(disk) -> None:
    content, file = b"x" * (SAVED_BYTES_MAX + 1), disk.root / "file"
    for seed, destroy in enumerate((os.unlink, lambda path: os.truncate(path, 0))):
        file.write_bytes(content)
        disk.write_back()
        destroy(file)
        _cut_and_restart(disk, seed)
        assert not file.exists() or file.read_bytes() in (content, b"")
        assert destroy is not os.unlink or not file.exists() or file.stat().st_size


def _synced(path: Path, content: bytes) -> int:
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT)
    os.write(descriptor, content)
    os.fsync(descriptor)
    return descriptor


def an_append_can_leave_zeros(disk) -> None:
    log = _synced(disk.root / "log", b"synced")
    os.write(log, b"new")
    other = _synced(disk.root / "other", b"commits the journal of ext4")
    _cut_and_restart(disk, 0, log, other, survivors="zeros")
    assert (disk.root / "log").read_bytes() == b"synced\0\0\0"


def a_header_can_survive_without_its_page(disk) -> None:
    far = 8 << 20  # Beyond the largest folio, which the kernel writes as a whole.
    file = _synced(disk.root / "file", b"o" * (far + 1))
    os.pwrite(file, b"N", far)
    os.pwrite(file, b"N", 0)
    # This writes one page back, as memory pressure may. It is no sync, and FUSE never sees it.
    ctypes.CDLL(None).sync_file_range(file, ctypes.c_int64(0), ctypes.c_int64(1), 7)
    _cut_and_restart(disk, 0, file, survivors="latest")
    assert (disk.root / "file").read_bytes()[::far] == b"No"


ALL = (
    an_append_can_leave_zeros,
    a_header_can_survive_without_its_page,
    a_large_directory_is_listed_once_while_it_is_emptied,
    a_lock_of_one_process_bars_another_through_a_hard_link,
    a_file_that_was_found_opens_after_a_rename_has_replaced_it,
    a_replaced_file_never_returns_without_its_synced_data,
    a_file_too_large_for_the_undo_log_is_whole_or_gone,
)


def overwrite(directory: Path, total_bytes: int) -> tuple[int, list[Undone]]:
    """Overwrite a file without a sync. Return the server's largest growth, and what a cut loses."""
    disk, chunk = FuseDisk(directory), b"x" * (1 << 20)
    descriptor = os.open(disk.root / "file", os.O_WRONLY | os.O_CREAT)
    server, sizes = psutil.Process(disk.server.pid), []
    for _ in range(total_bytes // len(chunk)):
        sizes.append(server.memory_info().rss)
        os.pwrite(descriptor, chunk, 0)
    return max(sizes) - sizes[0], disk.cut_power("0")
