"""Exclusive file locks that the operating system releases when their process ends."""

import errno
import os
import threading
from contextlib import suppress
from pathlib import Path

from kube_actors.host.files import open_file
from kube_actors.host.forking import close_descriptor, close_on_fork, on_fork
from kube_actors.host.modules import optional_module

fcntl = optional_module("fcntl")
msvcrt = optional_module("msvcrt")

_held: dict[int, tuple[int, int]] = {}
"""Device and inode of each file that this process has locked, by descriptor."""
_mutex = threading.RLock()


def lock_file(path: Path, flags: int = os.O_CREAT) -> int:
    """Open and lock a file without waiting; return the descriptor for ``unlock_file``.

    Raises:
        BlockingIOError: The file is locked already, by this process or another.
        OSError: The file cannot be opened, or its file system has no locks.
    """
    with _mutex:
        # Checked before opening: closing any descriptor of a file drops its process's `lockf`.
        with suppress(FileNotFoundError):
            if _identity(os.stat(path)) in _held.values():
                raise _busy(path)
        descriptor = close_on_fork(open_file(path, os.O_RDWR | flags))
        try:
            _lock(descriptor)
        except OSError as error:
            close_descriptor(descriptor)
            if error.errno in (errno.EAGAIN, errno.EACCES):
                raise _busy(path) from None
            raise
        _held[descriptor] = _identity(os.fstat(descriptor))
        return descriptor


def unlock_file(descriptor: int) -> None:
    """Release the lock and close its file."""
    with _mutex:
        if _held.pop(descriptor, None) and fcntl is not None:
            # Unlock explicitly: a child that was just forked may still share the open file.
            with suppress(OSError):
                fcntl.flock(descriptor, fcntl.LOCK_UN)
        close_descriptor(descriptor)


def _lock(descriptor: int) -> None:
    if fcntl is not None:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    elif msvcrt is not None:
        msvcrt.locking(descriptor, msvcrt.LK_NBLCK, 1)
    elif hasattr(os, "lockf"):
        os.lockf(descriptor, os.F_TLOCK, 0)


def _identity(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino


def _busy(path: Path) -> BlockingIOError:
    return BlockingIOError(errno.EAGAIN, "the file is locked", str(path))


def _forget_parents_locks() -> None:
    global _mutex  # noqa: PLW0603
    _mutex = threading.RLock()
    _held.clear()


on_fork(_forget_parents_locks)
