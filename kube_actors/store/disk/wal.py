"""WAL (write-ahead log) writer: appends frames to preallocated segment files and syncs them.

Synchronous and single-threaded: ``file_disk.py`` runs it off the loop. A segment is created under a
temporary name, allocated (it reads as zeros), synced and renamed, and then its directory is synced,
so a visible segment is complete. After the first write or sync error nothing more is tried.

``WriteAheadLog.append`` returns after the ``fdatasync`` in ``_put``. Votes and acknowledgements
wait for that sync (``member/writer.py``).
"""

import errno
import os
from collections.abc import Callable, Sequence
from pathlib import Path

from kube_actors.actor.loop import shortage
from kube_actors.host import (
    allocate,
    lock_file,
    open_file,
    read_at,
    rename_open,
    sync_data,
    sync_directory,
    sync_file,
    unlock_file,
    write_at,
)
from kube_actors.raft import Entry, HardState
from kube_actors.serialization import make_private_directory, private_opener
from kube_actors.store.disk.frames import ALIGNMENT, frame_size, pack_log_frame, written_bytes
from kube_actors.store.disk.protocol import DiskFailed, DiskFull, DiskInUse, DiskShort
from kube_actors.store.disk.records import (
    Boot,
    Continued,
    Owner,
    Record,
    SegmentHead,
    SnapshotMark,
    pack_records,
)
from kube_actors.store.disk.recovery import (
    TEMPORARY_SUFFIX,
    LogContents,
    MissingSegment,
    Segment,
    read_log,
    segment_path,
)
from kube_actors.store.disk.sectors import escape_overhead_max

IOV_MAX = 512
SMALL_FRAME_BYTES, ZEROS_AHEAD_BYTES = 16 << 10, 256 << 10
OWNER_WITHIN_BYTES = 1 << 14
"""A file's ``Owner`` record, if it has one, lies within this many bytes of its start."""

CLOSING_BYTES = frame_size(sum(map(len, pack_records([Continued(0)]))))
"""Space reserved at the end of every segment for the ``Continued`` record."""


class WriteAheadLog:
    """An open WAL. Raises DiskInUse if the directory is already locked.

    ``owner`` is recorded at the head of each new segment.
    """

    def __init__(self, directory: Path, segment_bytes: int) -> None:
        self.directory = directory
        self._segment_bytes = segment_bytes
        self._file = -1
        self._failure: str | None = None
        self._segments: list[Segment] = []
        self._highest_index = 0
        """The highest entry index in the current segment."""
        self._offset = self._written_until = 0
        self._sequence = 1
        self.log_id = 0
        self.owner: Owner | None = None
        self._boots = 0
        self._hard_state = HardState()
        self._mark = SnapshotMark(0, 0)
        make_private_directory(directory)
        self._lock = lock_directory(directory)

    def recover(self) -> LogContents | None:
        """Replay the WAL and truncate a torn tail; return None if it is new. Raises CorruptLog."""
        try:
            contents = read_log(self.directory)
        except MissingSegment as missing:
            # It was complete before its predecessor was closed: only the rename is missing.
            path = segment_path(self.directory, missing.number)
            temporary = path.with_name(path.name + TEMPORARY_SUFFIX)
            if not temporary.exists():
                raise
            temporary.rename(path)
            sync_directory(self.directory)
            contents = read_log(self.directory)
        for name in sorted(os.listdir(self.directory)):
            if name.endswith(TEMPORARY_SUFFIX):
                (self.directory / name).unlink()
        if contents is None:
            status = os.fstat(self._lock)
            self.log_id = (status.st_ctime_ns ^ (status.st_ino << 40)) & ((1 << 64) - 1)
            return None
        self.log_id = contents.log_id
        self._sequence = contents.sequence
        self._offset = contents.offset
        self._segments = list(contents.segments)
        self._highest_index = self._segments[-1].last_index
        self._boots = contents.boots
        self._hard_state = contents.hard_state
        self._mark = contents.mark
        # The previous run may have crashed before syncing a new segment's directory entry.
        sync_directory(self.directory)
        self._file = open_file(self._segments[-1].path, os.O_RDWR)
        self._clear_tail()
        return contents

    def begin(self, mark: SnapshotMark | None) -> int:
        """Append a record that counts this opening of the WAL, and return the count so far.

        ``mark`` identifies the newest snapshot on disk. It is recorded too if the log lacks it.
        """
        self._boots += 1
        records: list[Record] = [Boot(self._boots)]
        if mark is not None and mark != self._mark:
            records.append(mark)
            self._mark = mark
        self._write(records)
        return self._boots

    def sign(self, owner: Owner) -> None:
        """Durably write into the WAL which member owns it, from the current segment on.

        Raises DiskFailed.
        """
        self.owner = owner
        if self._offset > OWNER_WITHIN_BYTES // 2:
            self._write_or_fail(lambda: self._roll(0))
        else:
            self._write([owner])

    def append(self, hard_state: HardState | None, entries: Sequence[Entry]) -> None:
        """Write and sync one group commit. Raises DiskFailed, and then on every later call too."""
        records: list[Record] = [*entries]
        if hard_state is not None:
            records.append(hard_state)
        self._write(records)
        if entries and entries[-1].index > self._highest_index:
            self._highest_index = entries[-1].index
        # Not before: the head of a new segment must not commit what is still to be written.
        self._hard_state = hard_state or self._hard_state

    def mark_snapshot(self, mark: SnapshotMark) -> None:
        """Record that a snapshot is durable, and delete the segments that it covers.

        Does nothing if a newer snapshot is already recorded.
        """
        if mark.index < self._mark.index:
            return
        self._mark = mark
        self._write([mark])
        obsolete_segments = []
        for segment in self._segments[:-1]:
            if segment.last_index >= mark.index:
                break
            obsolete_segments.append(segment)
        for segment in obsolete_segments:
            self._write_or_fail(segment.path.unlink)
            self._segments.remove(segment)
        if obsolete_segments:
            self._write_or_fail(lambda: sync_directory(self.directory))

    def close(self) -> None:
        """Close the segment and unlock the directory, without syncing."""
        if self._file >= 0:
            os.close(self._file)
        if self._lock >= 0:
            unlock_file(self._lock)
        self._file = self._lock = -1

    # -- one frame

    def _write(self, records: Sequence[Record]) -> None:
        """Write and sync records as one frame, in a new segment if the current one lacks space.

        A frame's encoding depends on its offset and sequence number, so it is then built again.
        """
        if self._failure is not None:
            raise DiskFailed(self._failure)
        payload = b"".join(pack_records(records))
        frame = self._frame(payload)
        if self._file < 0 or self._offset + len(frame) + CLOSING_BYTES > self._segments[-1].size:
            size = frame_size(len(payload) + escape_overhead_max(len(payload)))
            self._write_or_fail(lambda: self._roll(size))
            frame = self._frame(payload)
        self._write_or_fail(lambda: self._put(frame))
        self._sequence += 1
        self._offset += len(frame)

    def _frame(self, payload: bytes) -> bytes:
        return pack_log_frame(self.log_id, self._sequence, payload, self._offset)

    def _put(self, frame: bytes) -> None:
        """Write a frame and sync it: hard state and entries are durable when this returns.

        It is one write call, so a killed process leaves whole pages, not half a sector.
        """
        write_all(self._file, (frame, self._zeros_after(frame)), self._offset)
        try:
            sync_data(self._file)
        except OSError as error:
            # Fatal even for ENOSPC: the page cache may now differ from the disk.
            raise DiskFailed(f"{self.directory}: {error}") from error

    def _zeros_after(self, frame: bytes) -> bytes:
        """Return zero padding that initializes the disk blocks after a small WAL frame, or b"".

        The first sync into a preallocated block must also commit the file system's journal. The
        padding pays that cost once for many blocks, which the next small frames overwrite.
        """
        end = self._offset + len(frame)
        if end <= self._written_until or len(frame) > SMALL_FRAME_BYTES:
            return b""
        self._written_until = min(end + ZEROS_AHEAD_BYTES, self._segments[-1].size)
        return bytes(self._written_until - end)

    def _roll(self, size: int) -> None:
        """Start a new segment, whose head repeats the state that must outlive older segments."""
        number = self._segments[-1].number + 1 if self._segments else 1
        path = segment_path(self.directory, number)
        reserved_bytes = frame_size(4096)
        file_bytes = max(self._segment_bytes, size + reserved_bytes)
        file_bytes += -file_bytes % ALIGNMENT
        head: list[Record] = [
            SegmentHead(number, file_bytes),
            Boot(self._boots),
            self._mark,
            self._hard_state,
        ]
        if self.owner is not None:
            head.append(self.owner)
        payload = b"".join(pack_records(head))
        closing_frame = self._closing_frame(number)
        temporary = path.with_name(path.name + TEMPORARY_SUFFIX)
        file = private_opener(temporary, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
        try:
            allocate(file, file_bytes)
            sequence = self._sequence + 1 if closing_frame else self._sequence
            head_frame = pack_log_frame(self.log_id, sequence, payload, 0)
            write_all(file, (head_frame,), 0)
            sync_file(file)
            if closing_frame:
                sync_directory(self.directory)
                self._put(closing_frame)
                self._sequence += 1
            rename_open(file, temporary, path)
            sync_directory(self.directory)
        except BaseException:
            os.close(file)
            raise
        if self._file >= 0:
            os.close(self._file)
            last = self._segments[-1]
            self._segments[-1] = Segment(last.number, last.path, last.size, self._highest_index)
        self._file = file
        self._highest_index = 0
        self._segments.append(Segment(number, path, file_bytes, 0))
        self._offset = self._written_until = len(head_frame)
        self._sequence += 1

    def _closing_frame(self, number: int) -> bytes:
        """Build the frame that ends the current segment; empty without a segment or space."""
        if self._file < 0 or self._offset + CLOSING_BYTES > self._segments[-1].size:
            return b""
        return self._frame(b"".join(pack_records([Continued(number)])))

    def _clear_tail(self) -> None:
        """Zero everything after the last intact frame, so that garbage is not read as a write."""
        end = self._segments[-1].size
        tail = read_at(self._file, end - self._offset, self._offset)
        if written_bytes(tail):
            self._write_or_fail(lambda: self._put(bytes(len(tail))))

    def _write_or_fail(self, write: Callable[[], None]) -> None:
        """Run a file operation; if it fails, mark the WAL as failed and raise DiskFailed."""
        try:
            write()
        except (OSError, DiskFailed) as error:
            self._failure = str(error)
            if isinstance(error, DiskFailed):
                raise
            self._failure = f"{self.directory}: {error}"
            raise failure(self.directory, error) from error


def failure(directory: Path, error: OSError) -> DiskFailed:
    """Convert an ``OSError`` to the matching subclass of ``DiskFailed``.

    Do not use this for a failed WAL sync, after which the disk must never be reopened.
    """
    error_type = DiskShort if shortage(error) else DiskFailed
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        error_type = DiskFull
    return error_type(f"{directory}: {error}")


def write_all(file: int, parts: Sequence[bytes], offset: int) -> None:
    """Write ``parts`` consecutively at ``offset``, retrying short writes."""
    for first in range(0, len(parts), IOV_MAX):
        batch = parts[first : first + IOV_MAX]
        size = sum(map(len, batch))
        written = write_at(file, batch, offset)
        if written < size:
            data = b"".join(batch)
            while written < size:
                written += write_at(file, [data[written:]], offset + written)
        offset += size


def lock_directory(directory: Path) -> int:
    """Lock a member's directory until it is unlocked or the process exits. Raises DiskInUse."""
    try:
        return lock_file(directory / "lock")
    except BlockingIOError as error:
        raise DiskInUse(f"{directory} is in use by another member or process") from error


def unlock_directory(lock: int) -> None:
    """Release a lock taken by ``lock_directory``."""
    unlock_file(lock)
