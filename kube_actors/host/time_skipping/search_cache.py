"""Keeps where files read the cycle counter, from one session of skipped time to the next.

The table is in shared memory of the process that asks for skipped time, so its forks use the same.
Their tracers write without a lock: an entry counts only if its checksum is right.
"""

import ctypes
import mmap
import os
import struct
import zlib
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from typing import Final

_ENTRY: Final = struct.Struct("<II1016s")
_ENTRIES, _TRIES = 4096, 4
_CONTENT_MAX: Final = _ENTRY.size - 8


@cache
def _table() -> mmap.mmap:
    return mmap.mmap(-1, _ENTRIES * _ENTRY.size)


def table_address() -> int:
    """Return where this process has the table. Only the pages that are used take memory."""
    return ctypes.addressof(ctypes.c_char.from_buffer(_table()))


def _name(key: object) -> bytes:
    return f"{key!r}\n".encode()


class SearchCache:
    """Lists of numbers by their keys, in the table of the process ``pid``. Raises OSError."""

    def __init__(self, pid: int, address: int) -> None:
        self._memory, self._address = os.open(f"/proc/{pid}/mem", os.O_RDWR), address

    def _places(self, key: object) -> list[int]:
        first = zlib.crc32(_name(key))
        return [self._address + (first + step) % _ENTRIES * _ENTRY.size for step in range(_TRIES)]

    def get(self, key: object) -> list[int] | None:
        """Return what has been put, unless it has been displaced or the process has gone."""
        name = _name(key)
        with suppress(OSError, struct.error):
            for place in self._places(key):
                check, size, content = _ENTRY.unpack(os.pread(self._memory, _ENTRY.size, place))
                if content.startswith(name) and zlib.crc32(content[:size]) == check:
                    return list(memoryview(content[len(name) : size]).cast("q"))
        return None

    def put(self, key: object, numbers: Sequence[int]) -> None:
        """Keep a list, unless it is too long."""
        content, places = _name(key) + struct.pack(f"{len(numbers)}q", *numbers), self._places(key)
        if len(content) > _CONTENT_MAX:
            return
        entry = _ENTRY.pack(zlib.crc32(content), len(content), content)
        with suppress(OSError):
            free = (place for place in places if not any(os.pread(self._memory, 16, place)))
            os.pwrite(self._memory, entry, next(free, places[0]))

    def close(self) -> None:
        """Leave the table as it is."""
        os.close(self._memory)
