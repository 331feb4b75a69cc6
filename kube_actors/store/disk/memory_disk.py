"""``MemoryDisk``: an in-memory disk that survives its member's crash and supports fault injection.

Unsynced writes can be lost as in a power cut, and syncs can be made to fail or take time. It uses
no threads and copies nothing, so runs on virtual time are deterministic. It drops the entries that
its snapshot covers.
"""

from collections.abc import Sequence
from random import Random
from zlib import crc32

import anyio
from attrs import evolve

from kube_actors.raft import Entry, HardState
from kube_actors.store.disk.identity import Identity
from kube_actors.store.disk.protocol import (
    CorruptLog,
    DiskFailed,
    DiskInUse,
    Recovered,
    StateSnapshot,
)
from kube_actors.store.messages import flat_parts


class MemoryDisk:
    """A ``Disk`` in memory.

    Args:
        sync_s: Duration of one sync on the event loop's clock.
        snapshot: The initial snapshot.
        hard_state: The initial Raft hard state.
    """

    def __init__(
        self,
        *,
        sync_s: float = 0.0,
        snapshot: StateSnapshot | None = None,
        hard_state: HardState | None = None,
    ) -> None:
        self.sync_s = sync_s
        self.syncs = 0
        self._boots = 0
        self._open = False
        self._fail_next_sync = False
        self._failed = False
        self._hard_state = hard_state or HardState()
        self._snapshot = snapshot
        self._entries: list[Entry] = []
        self._bytes = 0
        self._unsynced: list[tuple[HardState | None, Sequence[Entry]]] = []
        self._identity = Identity()
        self._corrupt = False
        self._checksum: int | None = None

    @property
    def identity(self) -> "MemoryDisk":
        """The storage for the member's identity. A memory disk stores that itself."""
        return self

    def load(self) -> Identity:
        """Return the stored identity."""
        return self._identity

    def keep(self, identity: Identity) -> None:
        """Store the identity; no sync is needed."""
        self._identity = identity

    def set_aside(self) -> None:
        """Discard the log and snapshot but keep the identity."""
        identity = self._identity
        self.wipe()
        self._identity = identity

    def draw(self, random: Random) -> int:
        """Generate an incarnation ID from the actor's random generator, so that runs repeat."""
        return random.getrandbits(62) or 1

    def wipe(self) -> None:
        """Forget everything, as if the directory had been emptied."""
        self._identity = Identity()
        self._boots = 0
        self._hard_state = HardState()
        self._snapshot = None
        self._entries = []
        self._bytes = 0
        self._unsynced.clear()
        self._checksum = None
        self._corrupt = self._fail_next_sync = self._failed = False

    def damage(self) -> None:
        """Make the next ``open`` raise CorruptLog."""
        self._corrupt = True

    def flip_bit(self, random: Random) -> None:
        """Invert one bit of a stored entry, or of the term if no entry has data.

        The disk must be closed. The log's checksum is computed just before the flip, so that the
        next ``open`` detects the damage and normal writes need no checksums.
        """
        if self._checksum is None:
            self._checksum = self._log_checksum()
        positions = [position for position, entry in enumerate(self._entries) if entry.data]
        if positions:
            position = random.choice(positions)
            entry = self._entries[position]
            data = bytearray(_stored_bytes(entry))
            data[random.randrange(len(data))] ^= 1 << random.randrange(8)
            self._entries[position] = evolve(entry, data=bytes(data))
        else:
            self._hard_state = evolve(self._hard_state, term=self._hard_state.term ^ 1)

    def _log_checksum(self) -> int:
        checksum = crc32(repr(self._hard_state).encode())
        for entry in self._entries:
            checksum = crc32(_stored_bytes(entry), checksum)
        return checksum

    @property
    def size_bytes(self) -> int:
        """Bytes of the entries that the snapshot does not cover."""
        return self._bytes

    def fail_syncs(self) -> None:
        """Make the next sync fail, and with it everything after it until ``repair``."""
        self._fail_next_sync = True

    def repair(self) -> None:
        """Clear an injected failure. Data that was durable before it is kept."""
        self._fail_next_sync = self._failed = False

    async def open(self) -> Recovered:
        """Return what was synced. Raises DiskInUse, DiskFailed (until repaired), CorruptLog."""
        if self._open:
            raise DiskInUse("this memory disk is open already")
        if self._failed:
            raise DiskFailed("this memory disk has failed")
        if self._corrupt:
            raise CorruptLog("memory", 0, "this memory disk was damaged on purpose")
        if self._checksum is not None and self._checksum != self._log_checksum():
            raise CorruptLog("memory", 0, "a record is damaged: its checksum does not match")
        self._checksum = None
        self._open = True
        self._unsynced.clear()
        self._boots += 1
        return Recovered(self._boots, self._hard_state, self._snapshot, tuple(self._entries))

    async def save(self, hard_state: HardState | None, entries: Sequence[Entry]) -> None:
        """Store the data after ``sync_s``; an earlier crash loses it. Raises DiskFailed."""
        self._check_usable()
        self._unsynced.append((hard_state, entries))
        await self._sync()
        for durable_state, durable_entries in self._unsynced:
            if durable_state is not None:
                self._hard_state = durable_state
            self._append(durable_entries)
        self._unsynced.clear()

    async def save_snapshot(self, snapshot: StateSnapshot) -> None:
        """Wait ``sync_s``, then store the snapshot unless a newer one exists. Raises DiskFailed."""
        self._check_usable()
        await self._sync()
        metadata = snapshot.metadata
        if self._snapshot is not None and metadata.index < self._snapshot.metadata.index:
            return
        self._snapshot = snapshot
        remaining = [entry for entry in self._entries if entry.index > metadata.index]
        snapshot_entry = next(
            (entry for entry in self._entries if entry.index == metadata.index), None
        )
        if snapshot_entry is None or snapshot_entry.term != metadata.term:
            remaining = []
        self._entries = remaining
        self._bytes = sum(len(entry.data) for entry in remaining)

    async def close(self) -> None:
        """Close the disk so that it can be reopened. Unsynced data is lost."""
        self._open = False
        self._unsynced.clear()

    def _check_usable(self) -> None:
        if self._failed or not self._open:
            raise DiskFailed("this memory disk has failed" if self._failed else "it is not open")

    async def _sync(self) -> None:
        """Wait for ``sync_s``. After ``fail_syncs``, fail the disk and raise DiskFailed."""
        if self.sync_s:
            await anyio.sleep(self.sync_s)
        else:
            await anyio.lowlevel.checkpoint()
        self.syncs += 1
        if self._fail_next_sync:
            self._fail_next_sync = False
            self._failed = True
            raise DiskFailed("the sync was made to fail")

    def _append(self, entries: Sequence[Entry]) -> None:
        """Store entries, replacing all that are stored from the first new index on."""
        if not entries:
            return
        stored = self._entries
        if stored and entries[0].index <= stored[-1].index:
            keep_count = max(0, entries[0].index - stored[0].index)
            self._bytes -= sum(len(entry.data) for entry in stored[keep_count:])
            del stored[keep_count:]
        stored.extend(entries)
        self._bytes += sum(len(entry.data) for entry in entries)


def _stored_bytes(entry: Entry) -> bytes:
    """Return an entry's data as a file would hold it; in memory, its parts are shared."""
    data: object = entry.data
    return data if isinstance(data, bytes) else b"".join(flat_parts(entry.data))
