"""Disk mutants, which both the store and the cluster simulation must find."""

from typing import Any

import anyio

from kube_actors.raft import HardState
from kube_actors.simulation import Patch, inside
from kube_actors.store import MemoryDisk


def drops_synced_writes(patch: Patch) -> None:
    """A disk acknowledges syncs without writing anything."""

    async def save(self: MemoryDisk, hard_state: Any, entries: Any) -> None:
        await anyio.lowlevel.checkpoint()

    patch.setattr(MemoryDisk, "save", save)


def opens_corrupt_log(patch: Patch) -> None:
    """A damaged log is opened up to the damage, and its member goes on."""
    original = MemoryDisk.open

    async def open_truncated(self: MemoryDisk) -> Any:
        if self._corrupt:
            self._corrupt = False
            del self._entries[len(self._entries) // 2 :]
            self._hard_state = HardState(self._hard_state.term, self._hard_state.vote, 0)
        return await original(self)

    patch.setattr(MemoryDisk, "open", open_truncated)


def rebuilds_with_old_member_id(patch: Patch) -> None:
    """A member whose log is lost silently restarts empty under its old identity."""

    async def replace(self: Any) -> Any:
        await anyio.lowlevel.checkpoint()
        return self._old.id

    maintenance = inside("kube_actors.store.member.maintenance")
    patch.setattr(inside("kube_actors.store.group.rebuild").Rebuild, "_replace", replace)
    patch.setattr(maintenance.Maintenance, "_register_start", lambda self: None)
