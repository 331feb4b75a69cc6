"""Fault injection into the files of a store member that is not running: bit rot and disk loss."""

from pathlib import Path
from random import Random

from kube_actors.store.disk.frames import written_bytes
from kube_actors.store.disk.identity import FILE_NAME
from kube_actors.store.disk.recovery import SEGMENT_NAME
from kube_actors.store.disk.wal import lock_directory, unlock_directory


def flip_bit(directory: Path, random: Random) -> None:
    """Invert one bit in the written part of the WAL, if there is one. Raises DiskInUse, OSError."""
    lock = lock_directory(directory)
    try:
        segments = sorted(path for path in directory.iterdir() if SEGMENT_NAME.fullmatch(path.name))
        if segments:
            with random.choice(segments).open("r+b") as file:
                data = file.read()
                offset = random.randrange(written_bytes(data) or 1)
                bit_mask = 1 << random.randrange(8)
                file.seek(offset)
                file.write(bytes([data[offset] ^ bit_mask]))
    finally:
        unlock_directory(lock)


def wipe(directory: Path) -> None:
    """Delete the WAL, the snapshots and the identity file. Raises DiskInUse, OSError."""
    lock = lock_directory(directory)
    try:
        # The identity first: without it, what an interruption leaves is rejected as foreign.
        (directory / FILE_NAME).unlink(missing_ok=True)
        for path in (*directory.glob("log-*"), *directory.glob("snapshot-*")):
            path.unlink()
    finally:
        unlock_directory(lock)
