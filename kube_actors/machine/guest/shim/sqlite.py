"""Gives SQLite the guest's clock, sleep and randomness, through its operating system interface.

Otherwise ``CURRENT_TIMESTAMP`` and ``random()`` would differ between runs, and a thread that waits
for a locked database would keep the lock's holder from running.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from typing import Any

_UNIX_EPOCH_MS = 210_866_760_000_000
"""In milliseconds since the start of the Julian period, as SQLite counts."""
_RANDOMNESS, _SLEEP, _CURRENT_TIME = 11, 12, 15
"""Positions among the pointers of ``struct sqlite3_vfs``."""
_callbacks: dict[int, Any] = {}


def install() -> None:
    """Change the default ``sqlite3_vfs``, if this interpreter has SQLite and exports it."""
    with suppress(ImportError, AttributeError, OSError):
        import _sqlite3
        import ctypes

        _replace(ctypes, ctypes.CDLL(getattr(_sqlite3, "__file__", None)))


def _replace(ctypes: Any, library: Any) -> None:
    integer, pointer = ctypes.c_int, ctypes.c_void_p

    def randomness(_: int, size: int, buffer: int) -> int:
        ctypes.memmove(buffer, os.urandom(size), size)
        return size

    def sleep(_: int, microseconds: int) -> int:
        time.sleep(microseconds / 1e6)
        return microseconds

    def current_time(_: int, result: int) -> int:
        ctypes.c_int64.from_address(result).value = _UNIX_EPOCH_MS + int(time.time() * 1000)
        return 0

    _callbacks[_RANDOMNESS] = ctypes.CFUNCTYPE(integer, pointer, integer, pointer)(randomness)
    _callbacks[_SLEEP] = ctypes.CFUNCTYPE(integer, pointer, integer)(sleep)
    _callbacks[_CURRENT_TIME] = ctypes.CFUNCTYPE(integer, pointer, pointer)(current_time)
    fields = [("numbers", integer * 3), ("pointers", pointer * (_CURRENT_TIME + 1))]
    vfs = type("Vfs", (ctypes.Structure,), {"_fields_": fields})
    library.sqlite3_vfs_find.restype = ctypes.POINTER(vfs)
    default = library.sqlite3_vfs_find(None).contents
    for position, callback in _callbacks.items():
        default.pointers[position] = ctypes.cast(callback, pointer)
