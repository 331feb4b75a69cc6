"""Corrupts a stored file, as the fault ``disk-corrupt`` does."""

import os
from collections.abc import Iterable
from pathlib import Path
from random import Random
from typing import Final

from kube_actors.simulation.files.dirty_file import Undone

_CANDIDATES_MAX: Final = 5
_CHUNK_BYTES: Final = 1 << 20


def damage_file(files: Iterable[Path], random: Random, *, truncate: bool) -> Undone | None:
    """Flip a bit in one of the regular ``files``, or cut off its end. None if none has data.

    The newest files are the likeliest to hold what a test has written, so the damage goes to a byte
    of those. The zeros at the end of a preallocated log are spared. Raises OSError.
    """
    used: dict[Path, int] = {}
    for path in sorted(files, key=lambda path: (-path.stat().st_mtime_ns, path)):
        if len(used) < _CANDIDATES_MAX and (length := used_bytes(path)):
            used[path] = length
    if not used:
        return None
    path = random.choices(list(used), list(used.values()))[0]
    offset, before = random.randrange(used[path]), path.stat()
    with path.open("r+b", buffering=0) as file:
        if truncate:
            file.truncate(offset)
        else:
            byte = os.pread(file.fileno(), 1, offset)[0] ^ 1 << random.randrange(8)
            os.pwrite(file.fileno(), bytes([byte]), offset)
        os.fsync(file.fileno())
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    if truncate:
        return Undone(str(path), "tail", offset, before.st_size - offset)
    return Undone(str(path), "flipped bit", offset, 1)


def used_bytes(path: Path) -> int:
    """Return a file's size without the zeros at its end."""
    with path.open("rb") as file:
        for start in reversed(range(0, path.stat().st_size, _CHUNK_BYTES)):
            chunk = os.pread(file.fileno(), _CHUNK_BYTES, start)
            if chunk != bytes(len(chunk)):
                return start + len(chunk.rstrip(b"\0"))
    return 0
