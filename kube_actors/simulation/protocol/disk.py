"""The simulated disk of one node: an append-only log of checksummed records.

Checksums are assumed to detect all damage, so damage is noted beside the records instead of in
them. Only a last write that a crash interrupted is dropped silently.
"""

from collections import deque
from collections.abc import Sequence
from random import Random
from typing import Any

from kube_actors.consensus import split_at_crash, surviving_counts


class CorruptDisk(Exception):
    """A record is damaged, and not by a torn last write: this disk must not be used."""


class Disk:
    """The durable records of a node, and its unfinished writes.

    Attributes:
        pending: The record and the token of each unfinished write, oldest first.
        damage: A description of each damaged record, by its position.
        torn: The record of which the last crash left a part, or None.
        misdirect_next: If not 0, the relative position that the next write overwrites.
    """

    def __init__(self) -> None:
        self.records: list[Any] = []
        self.pending: deque[tuple[Any, Any]] = deque()
        self.damage: dict[int, str] = {}
        self.torn: Any = None
        self.corrupt_next_read = self.corrupt_next_write = self.wiped = False
        self.misdirect_next = 0.0

    def write(self, record: Any) -> None:
        """Make one record durable."""
        self.records.append(record)
        if self.corrupt_next_write:
            self.corrupt_next_write = False
            self.corrupt(1.0)
        if self.misdirect_next:
            last = len(self.records) - 1
            self.damage[int(self.misdirect_next * last)] = f"record {last} was written over it"
            self.misdirect_next = 0.0

    def split(self, record: Any, random: Random) -> Sequence[Any]:
        """Return the parts of a record that reach the disk atomically."""
        return (record,)

    def power_off(self, share: float, torn: bool, random: Random) -> tuple[int, int]:
        """Keep a share of the unfinished writes; return the numbers of parts kept and lost."""
        parts = [part for record, _ in self.pending for part in self.split(record, random)]
        self.pending.clear()
        counts = surviving_counts(len(parts))
        kept, lost = split_at_crash(parts, min(int(share * len(counts)), counts[-1]))
        for part in kept:
            self.write(part)
        if torn and lost:
            self.torn = lost[0]
        return len(kept), len(lost)

    def corrupt(self, position: float) -> None:
        """Damage the record at a relative position from 0 to 1, if there is any."""
        if count := len(self.records):
            self.damage[min(int(position * count), count - 1)] = "the checksum is wrong"

    def wipe(self) -> None:
        """Lose everything."""
        Disk.__init__(self)
        self.wiped = True

    def recover(self) -> tuple[Any, ...]:
        """Read all records, and cut off a torn write. Raises CorruptDisk."""
        if self.corrupt_next_read:
            self.corrupt_next_read = False
            raise CorruptDisk("a record was read with a wrong checksum")
        if self.damage:
            position = min(self.damage)
            raise CorruptDisk(f"record {position} of {len(self.records)}: {self.damage[position]}")
        self.torn = None
        return tuple(self.records)
