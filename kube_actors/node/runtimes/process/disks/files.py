"""Looks at the files of a volume. All functions block."""

import ctypes
import mmap
import os
import stat
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from kube_actors.simulation.files import Undone

_SYS_CACHESTAT: Final = 451
_libc = ctypes.CDLL(None)


def regular_files(root: Path) -> Iterator[Path]:
    """Yield the regular files below ``root`` that this process may read and write."""
    for directory, _, names in os.walk(root):
        for file in (Path(directory, name) for name in names):
            with suppress(FileNotFoundError):
                if stat.S_ISREG(file.lstat().st_mode) and os.access(file, os.R_OK | os.W_OK):
                    yield file


def unsynced_ranges(root: Path) -> Iterator[Undone]:
    """Yield the range of each file from its first to its last dirty page. It needs Linux 6.5."""
    for path in regular_files(root):
        with suppress(OSError), path.open("rb", buffering=0) as file:
            size = os.fstat(file.fileno()).st_size
            if pages := _dirty_span(file.fileno(), -(-size // mmap.PAGESIZE)):
                start, end = pages.start * mmap.PAGESIZE, min(pages.stop * mmap.PAGESIZE, size)
                yield Undone(str(path).removeprefix(str(root)), "write", start, end - start)


def _dirty_span(descriptor: int, page_count: int) -> range:
    def dirty_through(page: int) -> int:
        span = (ctypes.c_uint64 * 2)(0, (page + 1) * mmap.PAGESIZE)
        counts = (ctypes.c_uint64 * 5)()
        _libc.syscall(_SYS_CACHESTAT, descriptor, span, counts, 0)
        return int(counts[1])

    if not (total := dirty_through(page_count)):
        return range(0)
    first, last = (bisect_left(range(page_count), n, key=dirty_through) for n in (1, total))
    return range(first, last + 1)
