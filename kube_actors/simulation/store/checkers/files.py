"""Checks the real write-ahead log against the simulated disk, for any segment size.

Files need threads, which virtual time lacks. So after the run the disk's operations and restarts
are replayed on the real log in a temporary directory.
"""

import os
import tempfile
from collections.abc import Sequence
from typing import Final

import anyio

from kube_actors.simulation.harness import Deed
from kube_actors.store import CorruptLog, FileDisk
from kube_actors.store.disk import Recovered, StateSnapshot

SEGMENT_BYTES: Final = (4 << 10, 8 << 10, 32 << 10, *(0,) * 13)
"""The segment sizes to draw from. 0 skips the file check, which takes as long as the run."""
_MEMORY = "/dev/shm"


def differs_in_files(deeds: Sequence[Deed], segment_bytes: int) -> str:
    """Describe how real files differ, or return "". Raises OSError and DiskFailed."""
    # No power is cut here, and syncs of a real disk would take ten times as long as all the rest.
    inside = _MEMORY if os.access(_MEMORY, os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="kube-actors-", dir=inside) as directory:
        try:
            return anyio.run(_repeat, deeds, FileDisk(directory, segment_bytes=segment_bytes))
        except CorruptLog as error:
            return f"it is refused: {error.reason}"


async def _repeat(deeds: Sequence[Deed], disk: FileDisk) -> str:
    try:
        for deed in deeds:
            if isinstance(deed, Recovered):
                await disk.close()
                found, due = _told(await disk.open()), _told(deed)
                if found != due:
                    return f"it has {found}, not {due}"
            elif isinstance(deed, StateSnapshot):
                await disk.save_snapshot(deed)
            else:
                await disk.save(*deed)
    finally:
        await disk.close()
    return ""


def _told(recovered: Recovered) -> str:
    index = recovered.snapshot.metadata.index if recovered.snapshot else 0
    entries = [f"{one.index}@{one.term}" for one in recovered.entries if one.index > index]
    return f"{recovered.hard_state}, a snapshot up to {index} and entries [{' '.join(entries)}]"
