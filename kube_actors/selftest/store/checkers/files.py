"""Checks the real write-ahead log against the simulated disk, for any segment size.

Files need threads, which virtual time lacks. So after the run the disk's operations and restarts
are replayed on the real log in a temporary directory.
"""

import os
import tempfile
from collections.abc import Sequence
from typing import Final

import anyio

from kube_actors.selftest.harness.disk import DiskOperation
from kube_actors.store import CorruptLog, FileDisk
from kube_actors.store.disk import Recovered, StateSnapshot

SEGMENT_BYTES: Final = (4 << 10, 8 << 10, 32 << 10, *(0,) * 13)
"""The segment sizes to draw from. 0 skips the file check, which takes as long as the run."""
_TMPFS = "/dev/shm"


def differs_in_files(operations: Sequence[DiskOperation], segment_bytes: int) -> str:
    """Describe how real files differ, or return "". Raises OSError and DiskFailed."""
    # No power is cut here, and real syncs would take ten times as long as everything else.
    parent = _TMPFS if os.access(_TMPFS, os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="kube-actors-", dir=parent) as directory:
        try:
            return anyio.run(_replay, operations, FileDisk(directory, segment_bytes=segment_bytes))
        except CorruptLog as error:
            return f"it is refused: {error.reason}"


async def _replay(operations: Sequence[DiskOperation], disk: FileDisk) -> str:
    """Repeat a simulated disk's operations on real files; return the first difference, or "".

    A ``Recovered`` stands for a restart, and holds what reopening the files must return.
    """
    try:
        for operation in operations:
            if isinstance(operation, Recovered):
                await disk.close()
                actual = _summary(await disk.open())
                expected = _summary(operation)
                if actual != expected:
                    return f"it has {actual}, not {expected}"
            elif isinstance(operation, StateSnapshot):
                await disk.save_snapshot(operation)
            else:
                await disk.save(*operation)
    finally:
        await disk.close()
    return ""


def _summary(recovered: Recovered) -> str:
    index = recovered.snapshot.metadata.index if recovered.snapshot else 0
    entries = [f"{entry.index}@{entry.term}" for entry in recovered.entries if entry.index > index]
    return f"{recovered.hard_state}, a snapshot up to {index} and entries [{' '.join(entries)}]"
