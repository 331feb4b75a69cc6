"""A member's disk in a simulated cluster: slow, full, failing, torn, rotten, astray or lost.

What was written and not synced is lost with the power, except for as much of its beginning as the
seed lets through: blocks reach the platter in order here, and a record that is cut is no record.
Damage shows when the disk is opened, as checksums show it.
"""

import math
from collections.abc import Sequence
from random import Random

import anyio

from kube_actors.raft import ConfigState, Entry, EntryType, HardState, decode_config
from kube_actors.store import CorruptLog, DiskFailed, MemoryDisk
from kube_actors.store.disk import Recovered, StateSnapshot

MEETS_S = 0.5
"""The time for which messages sent before a member detected damage may still be in flight."""

Deed = Recovered | StateSnapshot | tuple[HardState | None, Sequence[Entry]]
"""An opening, by what it gave back; or what became durable."""


class SimulatedDisk(MemoryDisk):
    """``full`` refuses writes before anything of them is kept; ``torn`` counts partial losses.

    ``astray``: the next write is acknowledged and lands on top of older ones. ``broke_its_word``:
    a member voted or stored something on it as if it had never had another disk. ``deeds``, if it
    is given a list, are those since it was last empty.
    """

    def __init__(self, seed: str, *, sync_s: float = 0.0) -> None:
        super().__init__(sync_s=sync_s)
        self.usual_sync_s = sync_s
        self.full = False
        self.torn = 0
        self.astray = False
        self.broke_its_word = False
        self.deeds: list[Deed] | None = None
        self._lost = self._exchanged = False
        self._refuses_from_s = math.inf
        self._dice = Random(seed)
        self._under_way: list[tuple[HardState | None, Sequence[Entry]]] = []

    async def open(self) -> Recovered:
        """Give back what survived; after a power cut a part of what was being written is there.

        Raises CorruptLog if it was damaged; from a moment later on its member must refuse.
        """
        if not self._failed and not self._open:
            self._tear()
        try:
            recovered = await super().open()
        except CorruptLog:
            self._refuse()
            raise
        self._note(recovered)
        return recovered

    async def save(self, hard_state: HardState | None, entries: Sequence[Entry]) -> None:
        """Write; what a power cut interrupts may be kept in part.

        Raises DiskFailed when it is ``full``, and then keeps nothing of it.
        """
        if self.full:
            raise DiskFailed("no space left on this simulated disk")
        if self._lost and (entries or (hard_state is not None and hard_state.vote)):
            self.broke_its_word = True
        self._under_way.append((hard_state, entries))
        await super().save(hard_state, entries)
        self._note((hard_state, entries))
        self._under_way.clear()
        if self.astray:
            self.astray = False
            self.damage()

    async def save_snapshot(self, snapshot: StateSnapshot) -> None:
        """Keep a snapshot. Raises DiskFailed."""
        await super().save_snapshot(snapshot)
        self._note(snapshot)

    def wipe(self) -> None:
        """Forget everything, its deeds too."""
        super().wipe()
        if self.deeds:
            self.deeds.clear()

    def lose(self) -> None:
        """Replace the disk with an empty one.

        If its member had not begun, nobody relies on anything that was on it: nothing is lost but,
        perhaps, the right to its number.
        """
        promised = self._identity.begun or self.is_hurt or not self.is_whole
        self.renew()
        self._exchanged = True
        if promised:
            self._lost = True
            self._refuse()

    def renew(self) -> None:
        """Be a new disk for another member: nothing that was wrong with the old one counts."""
        self._under_way.clear()
        self.wipe()
        self._lost = self._exchanged = self.astray = False
        self._refuses_from_s = math.inf

    def set_aside(self) -> None:
        """Start again empty; the disk no longer counts as damaged or lost."""
        super().set_aside()
        self._under_way.clear()
        self._lost = self._exchanged = self.astray = False
        self._refuses_from_s = math.inf

    def configurations(self, founding: ConfigState) -> list[ConfigState]:
        """List those that a member would start with or may fall back to, the oldest first."""
        found = [(0, founding)]
        if self._snapshot is not None:
            metadata = self._snapshot.metadata
            found = [(metadata.index, metadata.config)]
        for entry in self._entries:
            if entry.type is EntryType.CONFIG:
                config = decode_config(entry.data)[0]
                if entry.index <= self._hard_state.commit:
                    found.clear()
                found.append((entry.index, config))
        return [config for _, config in found]

    @property
    def held(self) -> Recovered:
        """The content that is durable now."""
        return Recovered(self._boots, self._hard_state, self._snapshot, tuple(self._entries))

    @property
    def is_hurt(self) -> bool:
        """True if the disk is damaged, or will be by the next write, and is not yet rebuilt."""
        return self.astray or self._lost or self._corrupt

    @property
    def is_whole(self) -> bool:
        """True if the disk's member votes and has everything that it ever acknowledged."""
        identity = self._identity
        if self.is_hurt or identity.replacing or identity.promote:
            return False
        return identity.begun or not self._exchanged

    @property
    def is_refused(self) -> bool:
        """True if the group may know another disk for this member, and so reject this one."""
        return self._exchanged and not self._identity.begun

    @property
    def must_refuse(self) -> bool:
        """True if the disk's member has detected the damage and must send nothing."""
        return anyio.current_time() > self._refuses_from_s

    def _refuse(self) -> None:
        self._refuses_from_s = min(self._refuses_from_s, anyio.current_time() + MEETS_S)

    def _note(self, deed: Deed) -> None:
        if self.deeds is not None:
            self.deeds.append(deed)

    def _tear(self) -> None:
        """Keep a prefix of the writes that were in flight at the power cut."""
        for hard_state, entries in self._under_way:
            kept = self._dice.randint(0, len(entries))
            self._append(entries[:kept])
            self.torn += 1
            # A log file has the state behind its entries: what is cut off takes the state along.
            is_cut = kept < len(entries) or self._dice.random() < 0.5
            self._note((None if is_cut else hard_state, entries[:kept]))
            if is_cut:
                break
            if hard_state is not None:
                self._hard_state = hard_state
        self._under_way.clear()
