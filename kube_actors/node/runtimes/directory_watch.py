"""Waits for writes to directories, with inotify(7). Linux only."""

import ctypes
import os
from contextlib import suppress
from pathlib import Path
from typing import Final

import anyio

_IN_MODIFY, _IN_CREATE = 0x2, 0x100
_EVENTS_BYTES: Final = 1 << 16


class DirectoryWatch:
    """An inotify instance. Raises OSError if the system has none left."""

    def __init__(self) -> None:
        self._libc = ctypes.CDLL(None, use_errno=True)
        if not hasattr(self._libc, "inotify_init1"):
            raise OSError("this system has no inotify")
        self._descriptor: int = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        if self._descriptor < 0:
            raise OSError(ctypes.get_errno(), "inotify_init1 failed")

    def add(self, directory: Path) -> None:
        """Also watch a directory, unless it is gone or the system's limit is reached."""
        mask = _IN_MODIFY | _IN_CREATE
        self._libc.inotify_add_watch(self._descriptor, os.fsencode(directory), mask)

    async def changed(self) -> None:
        """Return once a file has been created or written since the last call."""
        await anyio.wait_readable(self._descriptor)
        with suppress(BlockingIOError):
            os.read(self._descriptor, _EVENTS_BYTES)

    def close(self) -> None:
        """Release the instance."""
        os.close(self._descriptor)
