"""A simulated store disk that can be slow, full, failing, torn, corrupt or lost.

A power cut loses unsynced writes, except for a random prefix: blocks reach the disk in order, and a
partial record is discarded. Corruption is detected when the disk is opened, as by checksums.
"""

import math
from collections.abc import Sequence
from random import Random

import anyio

from kube_actors.raft import ConfigState, Entry, EntryType, HardState, decode_config
from kube_actors.store import CorruptLog, DiskFailed, MemoryDisk
from kube_actors.store.disk import Recovered, StateSnapshot

IN_FLIGHT_S = 0.5
"""The time for which messages sent before a member detected damage may still be in flight."""

DiskOperation = Recovered | StateSnapshot | tuple[HardState | None, Sequence[Entry]]
"""One operation on a disk: the result of opening it, or a write that became durable."""


class SimulatedDisk(MemoryDisk):
    """A ``MemoryDisk`` with more faults.

    While ``full``, writes fail. With ``misdirect_next``, the next write is acknowledged but lands
    on older records. ``reused_identity`` is set if a member votes or
    stores entries under the ID of a disk that it lost. If ``operations`` is a list, it records the
    operations since the disk was last empty.
    """

    def __init__(self, seed: str, *, sync_s: float = 0.0) -> None:
        super().__init__(sync_s=sync_s)
        self.usual_sync_s = sync_s
        self.full = False
        self.misdirect_next = False
        self.reused_identity = False
        self.operations: list[DiskOperation] | None = None
        self._lost = self._was_replaced = False
        self._silent_from_s = math.inf
        self._random = Random(seed)
        self._in_flight: list[tuple[HardState | None, Sequence[Entry]]] = []

    async def open(self) -> Recovered:
        """Return what survived, which after a power cut includes a part of the pending writes.

        Raises CorruptLog if the disk is damaged; shortly afterwards its member must be silent.
        """
        if not self._failed and not self._open:
            self._tear()
        try:
            recovered = await super().open()
        except CorruptLog:
            self._expect_silence()
            raise
        self._record_operation(recovered)
        return recovered

    async def save(self, hard_state: HardState | None, entries: Sequence[Entry]) -> None:
        """Write; what a power cut interrupts may be kept in part.

        Raises DiskFailed when it is ``full``, and then keeps nothing of it.
        """
        if self.full:
            raise DiskFailed("no space left on this simulated disk")
        if self._lost and (entries or (hard_state is not None and hard_state.vote)):
            self.reused_identity = True
        self._in_flight.append((hard_state, entries))
        await super().save(hard_state, entries)
        self._record_operation((hard_state, entries))
        self._in_flight.clear()
        if self.misdirect_next:
            self.misdirect_next = False
            self.damage()

    async def save_snapshot(self, snapshot: StateSnapshot) -> None:
        """Keep a snapshot. Raises DiskFailed."""
        await super().save_snapshot(snapshot)
        self._record_operation(snapshot)

    def wipe(self) -> None:
        """Erase the disk and its recorded operations."""
        super().wipe()
        if self.operations:
            self.operations.clear()

    def lose(self) -> None:
        """Replace the disk with an empty one.

        If its member had not started yet, nothing depends on the old content, though the group may
        reject its ID.
        """
        had_durable_state = self._identity.begun or self.is_damaged or not self.is_intact
        self.renew()
        self._was_replaced = True
        if had_durable_state:
            self._lost = True
            self._expect_silence()

    def renew(self) -> None:
        """Reset the disk for another member, clearing all damage."""
        self._in_flight.clear()
        self.wipe()
        self._lost = self._was_replaced = self.misdirect_next = False
        self._silent_from_s = math.inf

    def set_aside(self) -> None:
        """Start again empty; the disk no longer counts as damaged or lost."""
        super().set_aside()
        self._in_flight.clear()
        self._lost = self._was_replaced = self.misdirect_next = False
        self._silent_from_s = math.inf

    def configurations(self, founding: ConfigState) -> list[ConfigState]:
        """List the configurations that a member would start with or fall back to, oldest first."""
        configs = [(0, founding)]
        if self._snapshot is not None:
            metadata = self._snapshot.metadata
            configs = [(metadata.index, metadata.config)]
        for entry in self._entries:
            if entry.type is EntryType.CONFIG:
                config = decode_config(entry.data)[0]
                if entry.index <= self._hard_state.commit:
                    configs.clear()
                configs.append((entry.index, config))
        return [config for _, config in configs]

    @property
    def held(self) -> Recovered:
        """The content that is durable now."""
        return Recovered(self._boots, self._hard_state, self._snapshot, tuple(self._entries))

    @property
    def is_damaged(self) -> bool:
        """True if the disk is damaged, or will be by the next write, and is not yet rebuilt."""
        return self.misdirect_next or self._lost or self._corrupt

    @property
    def is_intact(self) -> bool:
        """True if the disk's member votes and has everything that it ever acknowledged."""
        identity = self._identity
        if self.is_damaged or identity.replacing or identity.rebuild or identity.promote:
            return False
        return identity.begun or not self._was_replaced

    @property
    def may_be_rejected(self) -> bool:
        """True if the group may know another disk for this member, and so reject this one."""
        return self._was_replaced and not self._identity.begun

    @property
    def must_be_silent(self) -> bool:
        """True if the disk's member has detected the damage and must send nothing."""
        return anyio.current_time() > self._silent_from_s

    def _expect_silence(self) -> None:
        self._silent_from_s = min(self._silent_from_s, anyio.current_time() + IN_FLIGHT_S)

    def _record_operation(self, operation: DiskOperation) -> None:
        if self.operations is not None:
            self.operations.append(operation)

    def _tear(self) -> None:
        """Keep a prefix of the writes that were in flight at the power cut."""
        for hard_state, entries in self._in_flight:
            kept_count = self._random.randint(0, len(entries))
            self._append(entries[:kept_count])
            # The log has the hard state after the entries, so a torn write loses it too.
            is_torn = kept_count < len(entries) or self._random.random() < 0.5
            self._record_operation((None if is_torn else hard_state, entries[:kept_count]))
            if is_torn:
                break
            if hard_state is not None:
                self._hard_state = hard_state
        self._in_flight.clear()
