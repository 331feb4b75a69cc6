"""Saves the served directory and its latest operations in a tar file, for a bug report."""

import os
import tarfile
from collections.abc import Iterable
from contextlib import suppress
from typing import BinaryIO, Final

VOLUME_BYTES_MAX: Final = 512 << 20
"""If a volume's files are larger than this together, none is saved: a part would be of no use."""
_FREE_SHARE: Final = 0.25
"""The most that a copy takes of the free space, which the running volumes need too."""
FILES: Final = "files"
OPERATIONS: Final = "operations.txt"


def save_archive(target: str, operations: Iterable[str]) -> None:
    """Write the members ``OPERATIONS`` and ``FILES``, which is the working directory.

    The tar file has holes where the files have them, so preallocated logs cost nothing. It gets its
    name only when it is complete. Raises OSError.
    """
    paths = ["."]
    for folder, folders, names in os.walk("."):
        paths += (f"{folder}/{name}" for name in sorted(folders + names))
    with (
        open(partial := f"{target}.part", "wb", buffering=0) as file,
        tarfile.open(fileobj=file, mode="w") as tar,
    ):
        text = "".join(f"{line}\n" for line in operations).encode()
        info = tarfile.TarInfo(OPERATIONS)
        info.size = len(text)
        file.write(info.tobuf() + text + bytes(-len(text) % tarfile.BLOCKSIZE))
        # A socket has no entry.
        found = [(path, tar.gettarinfo(path, FILES + path[1:])) for path in paths]
        entries = [(path, info) for path, info in found if info]
        size = sum(info.size for _, info in entries)
        if size <= min(VOLUME_BYTES_MAX, _FREE_SHARE * _free_bytes(partial)):
            for path, info in entries:
                info.uname = info.gname = ""  # The host's names mean nothing in the container.
                file.write(info.tobuf())
                if info.size:
                    _copy_data(path, info.size, file)
    os.rename(partial, target)


def _free_bytes(path: str) -> int:
    status = os.statvfs(path)
    return status.f_bavail * status.f_frsize


def _copy_data(path: str, size: int, archive: BinaryIO) -> None:
    base, offset = archive.tell(), 0
    with open(path, "rb") as file:
        while offset < size:
            start = size
            with suppress(OSError):  # Only a hole is left.
                start = os.lseek(file.fileno(), offset, os.SEEK_DATA)
            offset = os.lseek(file.fileno(), start, os.SEEK_HOLE) if start < size else size
            archive.seek(base + start)
            while start < offset:
                start += os.sendfile(archive.fileno(), file.fileno(), start, offset - start)
    archive.seek(base + size + -size % tarfile.BLOCKSIZE)
