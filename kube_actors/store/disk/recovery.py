"""WAL recovery: replays a log directory and finds the offset at which writing resumes.

Every segment but the last must be intact. The last may end in one torn write, which was never
acknowledged and is truncated. Any other difference raises ``CorruptLog`` with the file and offset:
nothing is served from a corrupt log.
"""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.raft import Entry, HardState
from kube_actors.store.disk.formats import unreadable
from kube_actors.store.disk.frames import BadFrame, LogFrame, TornTail, read_frames
from kube_actors.store.disk.protocol import CorruptLog
from kube_actors.store.disk.records import (
    BadRecord,
    Boot,
    Continued,
    Record,
    SegmentHead,
    SnapshotMark,
    unpack_records,
)

SEGMENT_NAME = re.compile(r"log-(\d{16})\.seg")
TEMPORARY_SUFFIX = ".new"


@frozen
class Segment:
    """One WAL segment file. ``last_index`` is the highest Raft index in it, or 0 if it has none."""

    number: int
    path: Path
    size: int
    last_index: int


@frozen
class LogContents:
    """The result of replaying the WAL. Writing resumes at ``offset`` in the last segment."""

    log_id: int
    sequence: int
    offset: int
    segments: tuple[Segment, ...]
    boots: int
    hard_state: HardState
    mark: SnapshotMark
    entries: tuple[Entry, ...] = field(repr=False)


class MissingSegment(CorruptLog):
    """The WAL continues in a segment whose file is missing."""

    def __init__(self, path: Path, number: int) -> None:
        super().__init__(str(path), 0, f"segment {number} is missing, but the log continues in it")
        self.number = number


def segment_path(directory: Path, number: int) -> Path:
    """Return the path of the segment with this number."""
    return directory / f"log-{number:016d}.seg"


def read_log(directory: Path, *, read_only: bool = False) -> LogContents | None:
    """Read all segments; None if there is no log yet. Raises CorruptLog, MissingSegment.

    A ``read_only`` caller does not need a next segment that was made but not yet renamed.
    """
    numbers = sorted(
        int(match[1]) for name in os.listdir(directory) if (match := SEGMENT_NAME.fullmatch(name))
    )
    if not numbers:
        return None
    replay = _Replay()
    for position, number in enumerate(numbers):
        path = segment_path(directory, number)
        if number != numbers[0] + position:
            raise CorruptLog(str(path), 0, f"segment {numbers[0] + position} before it is missing")
        replay.read_segment(path, number, last=number == numbers[-1])
    if replay.continued > numbers[-1]:
        path = segment_path(directory, replay.continued)
        if not (read_only and path.with_name(path.name + TEMPORARY_SUFFIX).exists()):
            raise MissingSegment(path, replay.continued)
    return replay.contents()


class _Replay:
    """The state accumulated while the WAL is replayed record by record."""

    def __init__(self) -> None:
        self.log_id: int | None = None
        self.sequence: int | None = None
        self.offset = 0
        self.segments: list[Segment] = []
        self.boots = 0
        self.lacks_mark_entry = False
        self.continued = 0
        self.hard_state = HardState()
        self.mark = SnapshotMark(0, 0)
        self.entries: list[Entry] = []

    def read_segment(self, path: Path, number: int, *, last: bool) -> None:
        """Replay one segment, leaving ``offset`` after its last intact frame.

        Only the ``last`` segment may end in a torn write; other damage raises CorruptLog.
        """
        data = path.read_bytes()
        highest_index = 0
        self.offset = 0
        try:
            for frame in read_frames(data, sequence=self.sequence, log_id=self.log_id, last=last):
                if isinstance(frame, TornTail):
                    if frame.offset == 0:
                        raise BadFrame(0, "the segment's first record is missing")
                    self.offset = frame.offset
                    break
                records = unpack_records(frame.payload)
                if frame.offset == 0:
                    _check_head(records, number, len(data))
                highest_index = max(highest_index, self._apply_frame(frame, records))
        except (BadFrame, BadRecord) as error:
            raise unreadable(str(path), self.offset, error) from error
        if self.offset == 0:
            raise CorruptLog(str(path), 0, "the segment is empty")
        self.segments.append(Segment(number, path, len(data), highest_index))

    def _apply_frame(self, frame: LogFrame, records: Iterable[Record]) -> int:
        """Apply a frame's records and return the highest entry index among them, 0 for none."""
        highest_index = 0
        for record in records:
            if isinstance(record, Entry):
                self._append(frame.offset, record)
                highest_index = max(highest_index, record.index)
            elif isinstance(record, HardState):
                self.hard_state = record
            elif isinstance(record, SnapshotMark) and record != self.mark:
                # Every segment repeats the mark; only a new one replaces entries.
                self.mark = record
                # If the log begins after this mark's entry, a later snapshot has deleted that
                # entry's segment. Its absence is then no conflict, and the later mark decides.
                self.lacks_mark_entry = bool(self.entries) and self.entries[0].index > record.index
                if not self.lacks_mark_entry:
                    self.entries = entries_after_snapshot(self.entries, record)
            elif isinstance(record, Boot):
                self.boots = record.count
            elif isinstance(record, Continued):
                self.continued = record.number
        self.log_id = frame.log_id
        self.sequence = frame.sequence + 1
        self.offset = frame.end
        return highest_index

    def _append(self, offset: int, entry: Entry) -> None:
        """Add a replayed entry, which replaces all entries from its index on.

        Raises BadFrame, at the file position ``offset``, if it would leave a gap.
        """
        entries = self.entries
        if entries and entry.index == entries[-1].index + 1:
            entries.append(entry)
            return
        if entries and entry.index <= entries[-1].index:
            del entries[max(0, entry.index - entries[0].index) :]
        # The oldest segment that is kept begins anywhere before the snapshot's entry; whether
        # the first entry follows the snapshot is known, and checked, at the end.
        if entries and entry.index != entries[-1].index + 1:
            expected = entries[-1].index + 1
            raise BadFrame(offset, f"entry {entry.index} where entry {expected} was expected")
        entries.append(entry)

    def contents(self) -> LogContents:
        """Return the replay's result. Raises CorruptLog for a gap between snapshot and entries."""
        assert self.log_id is not None
        assert self.sequence is not None
        if self.lacks_mark_entry or (self.entries and self.entries[0].index > self.mark.index + 1):
            raise CorruptLog(
                str(self.segments[0].path),
                0,
                f"the log begins with entry {self.entries[0].index}, "
                f"its snapshot ends at {self.mark.index}",
            )
        return LogContents(
            self.log_id,
            self.sequence,
            self.offset,
            tuple(self.segments),
            self.boots,
            self.hard_state,
            self.mark,
            tuple(self.entries),
        )


def entries_after_snapshot(entries: list[Entry], mark: SnapshotMark) -> list[Entry]:
    """Return the log entries that remain after a snapshot is installed.

    ``mark`` gives the snapshot's last index and term. If the log has that entry, the entries after
    it remain. Otherwise none do.
    """
    has_snapshot_entry = any(
        entry.index == mark.index and entry.term == mark.term for entry in entries
    )
    return [entry for entry in entries if entry.index > mark.index] if has_snapshot_entry else []


def _check_head(records: list[Record], number: int, size: int) -> None:
    """Raise BadFrame unless the first record is a header with the file's number and size."""
    head = records[0] if records else None
    if not isinstance(head, SegmentHead):
        raise BadFrame(0, "the segment does not begin with its header")
    if head.number != number:
        raise BadFrame(0, f"this is segment {head.number}, named as {number}")
    if head.size != size:
        raise BadFrame(
            min(head.size, size), f"the file has {size} bytes where {head.size} were written"
        )
