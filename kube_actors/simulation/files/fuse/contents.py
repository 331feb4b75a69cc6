"""The requests that read, write and sync a file. Each change goes into the journal."""

import ctypes
import errno
import os
import stat
from typing import Final

from kube_actors.simulation.files.dirty_file import PAGE_BYTES
from kube_actors.simulation.files.fuse import protocol
from kube_actors.simulation.files.fuse.protocol import TRANSFER, Request
from kube_actors.simulation.files.fuse.tree import Node, Tree
from kube_actors.simulation.files.journal import Journal

SAVED_BYTES_MAX: Final = 16 << 20
"""A truncation or removal of more bytes is durable at once, instead of saving them for an undo."""
_WRITEBACK_ERRORS: Final = (errno.EIO, errno.ENOSPC, errno.EDQUOT)
_NAME_BYTES_MAX: Final = 255
_KEEP_SIZE, _PUNCH_HOLE, _ZERO_RANGE = 1, 2, 16
_libc = ctypes.CDLL(None, use_errno=True)


class Contents:
    """Answers the FUSE requests for a file's data, one method for each. Failures raise OSError."""

    def __init__(self, tree: Tree, journal: Journal, capacity_bytes: int) -> None:
        self._tree, self._journal, self._capacity_bytes = tree, journal, capacity_bytes

    def open(self, node: Node, request: Request) -> bytes:
        """Open a file. It needs no handle of its own."""
        self._tree.open(node)
        return protocol.OPENED.pack(0)

    def release(self, node: Node, request: Request) -> bytes:
        """Close a file."""
        self._tree.close(node)
        return b""

    def read(self, node: Node, request: Request) -> bytes:
        """Read a range of a file."""
        _, offset, size, _ = TRANSFER.unpack_from(request.body)
        return os.pread(node.descriptor, size, offset)

    def write(self, node: Node, request: Request) -> bytes:
        """Write a range of a file."""
        _, offset, size, flags = TRANSFER.unpack_from(request.body)
        status = self._tree.status(node)
        old = os.pread(node.descriptor, size, offset) if offset < status.st_size else b""
        # A hole reads as zeros.
        allocates = len(old) < size or old.count(0) == size
        if allocates and not self.is_allocated(node, offset, size):
            self._require_space(node, max(offset + size, status.st_size), size)
        written = os.pwrite(node.descriptor, request.body[TRANSFER.size :], offset)
        self._record(node, offset, written, old[:written], status.st_size)
        node.has_new_layout |= allocates
        if flags & protocol.WRITE_DROPS_PRIVILEGES:
            drop_privileges(node, status, request)
        return protocol.TWO_WORDS.pack(written, 0)

    def truncate(self, node: Node, size: int) -> None:
        """Change a file's size. Raises OSError."""
        self._tree.open(node)
        try:
            old_size = self._tree.status(node).st_size
            tail = _saved(node, size, old_size)
            os.ftruncate(node.descriptor, size)
        finally:
            self._tree.close(node)
        if size < old_size:
            node.reserved = [range(r.start, min(r.stop, size)) for r in node.reserved]
        if size != old_size:
            self._record(node, size, 0, tail, old_size)
            node.has_new_layout = True

    def fallocate(self, node: Node, request: Request) -> bytes:
        """Allocate or clear a range of a file."""
        _, offset, length, mode = protocol.FALLOCATE.unpack_from(request.body)
        size, end = self._tree.status(node).st_size, offset + length
        if not mode & _PUNCH_HOLE:
            self._require_space(node, max(end, size), length)
        clears = mode & (_PUNCH_HOLE | _ZERO_RANGE)
        old = _saved(node, offset, min(end, size)) if clears else b""
        if _libc.fallocate64(node.descriptor, mode, ctypes.c_int64(offset), ctypes.c_int64(length)):
            raise OSError(ctypes.get_errno(), "fallocate")
        if old != b"" or (end > size and not mode & _KEEP_SIZE):
            self._record(node, end if old == b"" else offset, len(old or b""), old, size)
        _reserve(node, offset, end, is_freed=bool(mode & _PUNCH_HOLE))
        node.has_new_layout = True
        self._tree.status(node)
        return b""

    def fsync(self, node: Node, request: Request) -> bytes:
        """Make a file durable. The kernel also asks for this after ``msync`` and ``O_SYNC``.

        If the inode has changed, ext4 commits its journal, and so all names of the volume.
        """
        _, is_data_only = protocol.SYNC.unpack_from(request.body)
        os.fdatasync(node.descriptor)
        if node.has_new_layout or (node.has_new_data and not is_data_only):
            self._journal.sync_names()
            node.has_new_layout = node.has_new_data = False
        if (path := node.path) is not None:
            self._journal.sync(path)
            self._journal.history.add("fdatasync" if is_data_only else "fsync", path)
        return b""

    def fail_sync(self, node: Node, error: int) -> None:
        """Record that a fault has failed a file's ``fsync`` with an error number."""
        if error in _WRITEBACK_ERRORS and (path := node.path) is not None:
            self._journal.fail_sync(path)

    def is_allocated(self, node: Node, offset: int, length: int) -> bool:
        """Check whether a range of an open file can be written on a full disk."""
        end, size = offset + length, self._tree.status(node).st_size
        if any(offset in reserved and end <= reserved.stop for reserved in node.reserved):
            return True
        # What was reserved before this server started shows only in the number of blocks.
        return end <= size and (
            node.used_bytes >= size or os.lseek(node.descriptor, offset, os.SEEK_HOLE) >= end
        )

    def statfs(self, node: Node, request: Request) -> bytes:
        """Report the volume's size and its free space."""
        total = self._capacity_bytes // PAGE_BYTES
        free = max(0, total - self._tree.used_bytes // PAGE_BYTES)
        inodes = (total + len(self._tree.nodes), total)
        sizes = (PAGE_BYTES, _NAME_BYTES_MAX, PAGE_BYTES)
        return protocol.STATFS.pack(total, free, free, *inodes, *sizes)

    def _require_space(self, node: Node, size: int, length: int) -> None:
        """Raise ENOSPC unless ``length`` bytes fit, or a file of ``size`` has all its blocks."""
        needed = min(length, size - node.used_bytes)
        if needed > 0 and self._tree.used_bytes + needed > self._capacity_bytes:
            raise OSError(errno.ENOSPC, "the volume is full")

    def _record(self, node: Node, offset: int, length: int, old: bytes | None, size: int) -> None:
        node.has_new_data = True
        if (path := node.path) is not None:
            self._journal.write(path, offset, length, old, size)


def drop_privileges(node: Node, status: os.stat_result, request: Request) -> None:
    """Clear the set-user-ID and set-group-ID bits, as a change by an ordinary user does."""
    is_in_group = request.uid == 0 or request.gid == status.st_gid
    keeps_group = is_in_group and not status.st_mode & stat.S_IXGRP
    dropped = stat.S_ISUID if keeps_group else stat.S_ISUID | stat.S_ISGID
    if status.st_mode & dropped and not stat.S_ISDIR(status.st_mode):
        os.chmod(node.target, stat.S_IMODE(status.st_mode) & ~dropped)


def _reserve(node: Node, start: int, end: int, *, is_freed: bool) -> None:
    """Add a range to a file's reserved space, or take it out."""
    touching = [each for each in node.reserved if each.start <= end and start <= each.stop]
    first = min([start, *(each.start for each in touching)])
    stop = max([end, *(each.stop for each in touching)])
    new = [range(first, start), range(end, stop)] if is_freed else [range(first, stop)]
    node.reserved = [each for each in node.reserved if each and each not in touching] + new


def _saved(node: Node, start: int, end: int) -> bytes | None:
    """Return the bytes that a change is about to destroy, or None if they are too many."""
    if end - start > SAVED_BYTES_MAX:
        return None
    return os.pread(node.descriptor, end - start, start) if start < end else b""
