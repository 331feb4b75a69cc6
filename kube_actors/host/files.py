"""Portable file I/O at given offsets, and syncing to disk. Every function may raise OSError."""

import errno
import os
from collections.abc import Sequence
from pathlib import Path

from kube_actors.host.modules import optional_module

fcntl = optional_module("fcntl")

_UNSUPPORTED = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOTTY)
_ZEROS_BYTES = 1 << 20


def open_file(path: "str | os.PathLike[str]", flags: int, mode: int = 0o600) -> int:
    """Open a file without Windows' translation of newlines; no subprocess inherits it."""
    return os.open(path, flags | getattr(os, "O_BINARY", 0), mode)


def sync_file(descriptor: int) -> None:
    """Make a file's data and metadata durable.

    On macOS ``fsync`` leaves them in the drive's cache, so ``F_FULLFSYNC`` is used wherever the
    file system supports it.
    """
    if (full := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
        try:
            fcntl.fcntl(descriptor, full)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
        else:
            return
    os.fsync(descriptor)


def sync_data(descriptor: int) -> None:
    """Make a file's data durable, and its metadata only as far as reading it back requires."""
    if hasattr(os, "fdatasync") and not hasattr(fcntl, "F_FULLFSYNC"):
        os.fdatasync(descriptor)
    else:
        sync_file(descriptor)


def sync_directory(path: Path) -> None:
    """Make creations, renames and removals in a directory durable; Windows has no such call."""
    if not hasattr(os, "O_DIRECTORY"):
        return
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync_file(directory)
    finally:
        os.close(directory)


def allocate(descriptor: int, size: int) -> None:
    """Preallocate ``size`` bytes of zeros for an empty file, so that a full disk fails early."""
    if hasattr(os, "posix_fallocate"):
        try:
            os.posix_fallocate(descriptor, 0, size)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
        else:
            return
    zeros, offset = bytes(_ZEROS_BYTES), 0
    while offset < size:
        offset += write_at(descriptor, [zeros[: size - offset]], offset)


def write_at(descriptor: int, parts: Sequence[bytes], offset: int) -> int:
    """Write the buffers ``parts`` at ``offset`` in one call; return the number of bytes written.

    That may be fewer than were given. The file's position is undefined afterwards.
    """
    if hasattr(os, "pwritev"):
        return os.pwritev(descriptor, parts, offset)
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.write(descriptor, b"".join(parts))


def read_at(descriptor: int, size: int, offset: int) -> bytes:
    """Read up to ``size`` bytes at ``offset``, which moves the file's position."""
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.read(descriptor, size)


def rename_open(descriptor: int, source: Path, target: Path) -> None:
    """Rename a file that is open for reading and writing; ``descriptor`` stays valid."""
    if os.name != "nt":
        os.replace(source, target)
        return
    # Windows cannot rename an open file. The null device keeps the descriptor's number meanwhile.
    _reopen(descriptor, os.devnull)
    os.replace(source, target)
    _reopen(descriptor, target)


def _reopen(descriptor: int, path: str | Path) -> None:
    opened = open_file(path, os.O_RDWR)
    os.dup2(opened, descriptor, inheritable=False)
    os.close(opened)
