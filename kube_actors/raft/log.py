"""The in-memory Raft log of one member, holding the entries since the last compaction.

Its indexes always satisfy ``applied`` (acknowledged by the caller) ≤ ``delivered`` (returned for
applying) ≤ ``committed`` ≤ ``last_index``, and ``persisted`` (acknowledged as on disk) ≤
``written`` (returned for writing) ≤ ``last_index``. An entry is delivered only when it is both
committed and persisted locally. The log may grow or be truncated while writes are in flight:
truncation lowers the indexes immediately, and acknowledging an older write never marks entries as
persisted that have been replaced since.
"""

from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from typing import Final, Protocol

from attrs import define

from kube_actors.raft.errors import CorruptState, LogCompacted, LogUnavailable, SafetyViolation
from kube_actors.raft.messages import Entry, Snapshot

ENTRY_OVERHEAD_BYTES: Final = 16


class LogStorage(Protocol):
    """Read-only interface of the log, used for replication and exposed as ``Raft.log``.

    ``MemoryLog`` is the only implementation: a member keeps all entries since its last compaction
    in memory and reads its disk only at startup. The caller controls the size with ``Raft.compact``
    and ``keep_entries``. ``first_index`` follows the last compacted entry, even if the log is
    empty; ``snapshot`` covers at least all entries before it.
    """

    snapshot: Snapshot
    last_index: int
    committed: int

    @property
    def first_index(self) -> int:
        """The index of the oldest entry that can be read: one after the last compacted."""

    @property
    def last_term(self) -> int:
        """The term of the last log entry, or of the last compacted entry if the log is empty."""

    def term(self, index: int) -> int:
        """Return the term of an entry, which may be the last compacted one.

        Raises LogCompacted or LogUnavailable.
        """

    def matches(self, index: int, term: int) -> bool:
        """Check whether the log is known to hold an entry with this index and term."""

    def slice(self, first: int, bytes_max: int) -> tuple[tuple[Entry, ...], int]:
        """Return entries from ``first`` on (at least one, up to ``bytes_max``) and their size.

        Raises LogCompacted.
        """


@define
class Write:
    """An in-flight disk write; once it completes, the log is durable up to ``last_index``."""

    number: int
    last_index: int
    applied: int
    term: int
    vote: int


class MemoryLog:
    """The Raft log in memory: a list of the entries since the last compaction.

    ``offset`` is the index of the last compacted entry, so entry i is at position i - offset - 1.
    """

    __slots__ = (
        "applied",
        "committed",
        "delivered",
        "entries",
        "in_flight",
        "last_index",
        "offset",
        "offset_term",
        "pending_snapshot",
        "persisted",
        "snapshot",
        "written",
    )

    def __init__(self, snapshot: Snapshot, entries: Sequence[Entry], commit: int) -> None:
        """Rebuild the log from durable state. Raises CorruptState if that is inconsistent."""
        metadata = snapshot.metadata
        self.snapshot = snapshot
        self.offset: int = metadata.index
        self.offset_term: int = metadata.term
        self.entries: list[Entry] = [entry for entry in entries if entry.index > metadata.index]
        _check_recovered(metadata.index, metadata.term, self.entries, commit)
        self.last_index: int = metadata.index + len(self.entries)
        self.committed: int = max(commit, metadata.index)
        self.delivered: int = metadata.index
        self.applied: int = metadata.index
        self.written: int = self.last_index
        self.persisted: int = self.last_index
        self.pending_snapshot: Snapshot | None = None
        self.in_flight: deque[Write] = deque()

    @property
    def first_index(self) -> int:
        """The first index after the compacted prefix, even if the log is empty."""
        return self.offset + 1

    @property
    def last_term(self) -> int:
        """The term of the last log entry, or of the last compacted entry if the log is empty."""
        return self.entries[-1].term if self.entries else self.offset_term

    def term(self, index: int) -> int:
        """Return the term of an entry. Raises LogCompacted or LogUnavailable."""
        position = index - self.offset - 1
        if position >= 0:
            if index <= self.last_index:
                return self.entries[position].term
            raise LogUnavailable(index, self.last_index)
        if position == -1:
            return self.offset_term
        raise LogCompacted(index, self.first_index)

    def matches(self, index: int, term: int) -> bool:
        """Check whether the log is known to hold an entry with this index and term."""
        position = index - self.offset
        if position > 0:
            return index <= self.last_index and self.entries[position - 1].term == term
        return position == 0 and self.offset_term == term

    def is_up_to_date(self, last_index: int, last_term: int) -> bool:
        """Check whether a candidate's log is at least as up to date as this one (paper §5.4.1)."""
        own_last_term = self.last_term
        return last_term > own_last_term or (
            last_term == own_last_term and last_index >= self.last_index
        )

    def last_agreeing(self, index: int, term: int) -> tuple[int, int]:
        """Find the last entry at which this log may still match another, after a rejected append.

        That is the last entry at or before ``index`` whose term is at most ``term``. Returns its
        index and term. The term is 0 if the entry is compacted or beyond the end of the log.
        """
        if index > self.last_index:
            return index, 0
        position = bisect_right(
            self.entries, term, hi=max(index - self.offset, 0), key=lambda entry: entry.term
        )
        agreeing_index = self.offset + position
        if position:
            return agreeing_index, self.entries[position - 1].term
        return agreeing_index, self.offset_term if self.offset_term <= term else 0

    def slice(self, first: int, bytes_max: int) -> tuple[tuple[Entry, ...], int]:
        """Return entries from ``first`` on (at least one, up to ``bytes_max``) and their size."""
        position = first - self.offset - 1
        if position < 0:
            raise LogCompacted(first, self.first_index)
        return bounded(self.entries, position, len(self.entries), bytes_max)

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries, overwriting conflicts. Raises SafetyViolation if one is committed."""
        first = entries[0].index
        if first != self.last_index + 1:
            self._truncate(first - 1)
        self.entries.extend(entries)
        self.last_index += len(entries)

    def _truncate(self, last_index: int) -> None:
        """Discard the entries after ``last_index``. Raises SafetyViolation if one is committed.

        Writes in flight are capped too, so that they never mark the replacing entries as durable.
        """
        if last_index < self.committed or last_index > self.last_index:
            raise SafetyViolation(
                f"the log {self.offset + 1}..{self.last_index}, committed to {self.committed}, "
                f"cannot continue from {last_index}"
            )
        del self.entries[last_index - self.offset :]
        self.last_index = last_index
        self.written = min(self.written, last_index)
        self.persisted = min(self.persisted, last_index)
        for write in self.in_flight:
            write.last_index = min(write.last_index, last_index)

    def new_entries(self, entries: Sequence[Entry]) -> Sequence[Entry]:
        """Given entries from the leader, skip those at the start that this log already contains.

        The remaining entries either extend the log or conflict with it.
        """
        if entries[0].index > self.last_index:
            return entries
        for position, entry in enumerate(entries):
            if not self.matches(entry.index, entry.term):
                return entries[position:] if position else entries
        return ()

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole log with a snapshot that has yet to be written and applied."""
        self.snapshot = self.pending_snapshot = snapshot
        index = snapshot.metadata.index
        self.offset = self.last_index = self.committed = self.delivered = self.written = index
        self.offset_term = snapshot.metadata.term
        self.entries = []
        self.persisted = 0
        for write in self.in_flight:
            write.last_index = 0

    def compact(self, snapshot: Snapshot, keep_entries: int) -> bool:
        """Store a newer snapshot and discard the entries that it covers.

        The last ``keep_entries`` of those entries are kept. Returns False if the log has a newer
        snapshot. Raises LogUnavailable if the snapshot's index has not been applied yet.
        """
        index = snapshot.metadata.index
        if index < self.snapshot.metadata.index:
            return False
        if index > self.applied:
            raise LogUnavailable(index, self.applied)
        self.snapshot = snapshot
        offset = min(index - keep_entries, self.persisted)
        if offset > self.offset:
            self.offset_term = self.term(offset)
            del self.entries[: offset - self.offset]
            self.offset = offset
        return True

    def take_unwritten(self) -> Sequence[Entry]:
        """Return the entries to write to disk next, and mark them as handed to the caller."""
        if self.written == self.last_index:
            return ()
        entries = self.entries[self.written - self.offset :]
        self.written = self.last_index
        return entries

    def take_committed(self, bytes_max: int) -> tuple[Sequence[Entry], int]:
        """Return the next entries to apply, limited by ``bytes_max``, and their size."""
        end = min(self.committed, self.persisted)
        if end <= self.delivered:
            return (), 0
        entries, size = bounded(
            self.entries, self.delivered - self.offset, end - self.offset, bytes_max
        )
        self.delivered += len(entries)
        return entries, size

    def acknowledge(self, write: Write) -> None:
        """Advance the persisted and applied indexes after the caller has completed a disk write."""
        if write.last_index > self.persisted:
            self.persisted = write.last_index
        if write.applied > self.applied:
            self.applied = write.applied


def bounded(
    entries: Sequence[Entry], start: int, end: int, bytes_max: int
) -> tuple[tuple[Entry, ...], int]:
    """Return as many entries of ``entries[start:end]`` as fit in a size limit, and their size.

    The first entry is always included, even if it exceeds ``bytes_max``.
    """
    if end - start == 1:
        entry = entries[start]
        return (entry,), len(entry.data) + ENTRY_OVERHEAD_BYTES
    size = 0
    for position in range(start, end):
        size_next = size + len(entries[position].data) + ENTRY_OVERHEAD_BYTES
        if size_next > bytes_max and position > start:
            return tuple(entries[start:position]), size
        size = size_next
    return tuple(entries[start:end]), size


def _check_recovered(index: int, term: int, entries: Sequence[Entry], commit: int) -> None:
    """Raise CorruptState unless the entries follow the snapshot and reach the commit index."""
    for entry in entries:
        index += 1
        if entry.index != index or entry.term < term:
            raise CorruptState(
                f"entry {entry.index} of term {entry.term} where entry {index} of term {term} "
                "or later was expected"
            )
        term = entry.term
    if commit > index:
        raise CorruptState(f"entry {commit} was committed but the log ends at {index}")
