"""The disks of the store members, which survive member restarts.

A failed disk is not silently reopened. A disk with a damaged log is set aside, and its member is
rebuilt from the others.
"""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import anyio

from kube_actors import store
from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.cluster.faults import Faults
from kube_actors.store import Disk, DiskError, DiskInUse, MemoryDisk, prepare_rebuild

CLOSE_S, CLOSE_ATTEMPTS = 0.1, 50
"""How long a member that was told to end may take to close its files."""


class StoreDisks:
    """Provides the storage of each Raft member, and keeps it across the member's restarts.

    Disks are files under ``data_dir``, or in memory if that is None. ``given`` is an optional
    function that creates them instead. ``restored`` holds disks initialised from a snapshot.
    """

    def __init__(
        self,
        data_dir: Path | None,
        given: Callable[[int], Disk] | None = None,
        restored: dict[int, Disk] | None = None,
    ) -> None:
        self._data_dir = data_dir
        self._given = given
        self.is_restored = bool(restored)
        self.loop_s = 0.0
        """How long a sync may block the event loop. An embedded cluster never blocks its host."""
        self._disks: dict[int, Disk] = dict(restored or {})

    def open(self, number: int) -> Disk:
        """Return the disk of a starting member. A custom disk factory is called on every start."""
        if self._given is not None:
            disk = self._disks[number] = self._given(number)
            return disk
        if number not in self._disks:
            self._disks[number] = (
                MemoryDisk()
                if self._data_dir is None
                else store.FileDisk(self.directory(number), loop_s=self.loop_s)
            )
        return self._disks[number]

    async def rebuild(self, faults: Faults, master: int) -> int:
        """Restart a master with its disk marked for a rebuild, and return its member number.

        The member keeps its log until the group has replaced it. Raises DiskError.
        """
        name = f"master/{master}"
        faults.kill(name)
        try:
            if self._data_dir is None:
                disk = self._disks[master]
                assert isinstance(disk, MemoryDisk)
                identity = disk.load()
                number = identity.replacing or identity.member or master
                disk.keep(identity.marked_for_rebuild(number))
            else:
                number = await _prepared(self.directory(master))
                # What failed once is not trusted again; this is another log.
                self._disks.pop(master, None)
            faults.disk_replaced(master)
        except OSError as error:
            raise DiskError(f"cannot rebuild store/{master}: {error}") from error
        finally:
            faults.revive(name)
        return number

    def directory(self, number: int) -> Path:
        """Return a member's directory. The store must be in a data directory."""
        assert self._data_dir is not None
        return self._data_dir / "store" / str(number)


async def _prepared(directory: Path) -> int:
    prepare = partial(run_in_thread_or_inline, partial(prepare_rebuild, directory))
    for _ in range(CLOSE_ATTEMPTS):
        try:
            return await prepare()
        except DiskInUse:
            await anyio.sleep(CLOSE_S)
    return await prepare()
