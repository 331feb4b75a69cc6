"""Snapshot files: written to a temporary file, synced and renamed. Only the newest is kept.

They use the WAL's frame format, so every bit is checksummed. A corrupt or incomplete snapshot
raises ``CorruptLog``, because the log before it may already be deleted.
"""

import os
import re
import struct
from pathlib import Path

from kube_actors.host import sync_directory, sync_file
from kube_actors.raft import ConfigState, SnapshotMetadata
from kube_actors.serialization import private_opener
from kube_actors.store.disk.formats import unreadable
from kube_actors.store.disk.frames import BadFrame, TornTail, pack_frame, read_frames
from kube_actors.store.disk.protocol import StateSnapshot
from kube_actors.store.disk.records import BadRecord, Owner, Record, pack_records, unpack_records
from kube_actors.store.disk.recovery import TEMPORARY_SUFFIX
from kube_actors.store.disk.wal import write_all
from kube_actors.store.state import BadSnapshot, decode_state, encode_state

SNAPSHOT_NAME = re.compile(r"snapshot-([0-9a-f]{16})\.snap")
_HEAD = struct.Struct("<QQIIII?")
_END = b"end of snapshot"


def snapshot_path(directory: Path, index: int) -> Path:
    """Return the path of the snapshot whose last entry is ``index``."""
    return directory / f"snapshot-{index:016x}.snap"


def write_snapshot(
    directory: Path, log_id: int, snapshot: StateSnapshot, owner: Owner | None = None
) -> int:
    """Make a snapshot durable and remove older ones; return its size. Raises OSError."""
    path = snapshot_path(directory, snapshot.metadata.index)
    temporary = path.with_name(path.name + TEMPORARY_SUFFIX)
    file = private_opener(temporary, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    offset = 0
    sequence = 1
    head = b"".join((_pack_metadata(snapshot.metadata), *pack_records([owner] if owner else [])))
    try:
        for part in (head, *encode_state(snapshot.state), _END):
            frame = pack_frame(log_id, sequence, [part])
            write_all(file, frame, offset)
            offset += sum(map(len, frame))
            sequence += 1
        sync_file(file)
    finally:
        os.close(file)
    os.replace(temporary, path)
    sync_directory(directory)
    for index in _snapshot_indexes(directory):
        if index < snapshot.metadata.index:
            snapshot_path(directory, index).unlink()
    return offset


def read_newest_snapshot(directory: Path, log_id: int | None) -> StateSnapshot | None:
    """Read the newest snapshot, None if there is none. Raises CorruptLog."""
    indexes = _snapshot_indexes(directory)
    if not indexes:
        return None
    path = snapshot_path(directory, indexes[-1])
    parts: list[bytes] = []
    offset = 0
    try:
        for frame in read_frames(path.read_bytes(), sequence=1, log_id=log_id, last=False):
            assert not isinstance(frame, TornTail)
            parts.append(frame.payload)
            offset = frame.end
        if len(parts) < 3 or parts[-1] != _END:
            raise BadFrame(offset, "the snapshot is truncated")
        metadata = _unpack_metadata(parts[0])
        if metadata.index != indexes[-1]:
            raise BadFrame(0, f"this is snapshot {metadata.index:x}, named {indexes[-1]:x}")
        return StateSnapshot(metadata, decode_state(b"".join(parts[1:-1])))
    except (BadFrame, BadSnapshot, struct.error) as error:
        raise unreadable(str(path), offset, error) from error


def records_in_head(payload: bytes) -> list[Record]:
    """Decode the records, such as the owner, that follow the metadata in a snapshot file's header.

    ``payload`` is the content of the file's first frame. Raises BadRecord.
    """
    try:
        return unpack_records(payload[len(_pack_metadata(_unpack_metadata(payload))) :])
    except struct.error as error:
        raise BadRecord(str(error)) from error


def _snapshot_indexes(directory: Path) -> list[int]:
    matches = (SNAPSHOT_NAME.fullmatch(name) for name in os.listdir(directory))
    return sorted(int(match[1], 16) for match in matches if match)


def _pack_metadata(metadata: SnapshotMetadata) -> bytes:
    config = metadata.config
    groups = (config.voters, config.voters_outgoing, config.learners, config.learners_next)
    members = tuple(member for group in groups for member in group)
    head = _HEAD.pack(metadata.index, metadata.term, *map(len, groups), config.auto_leave)
    return head + struct.pack(f"<{len(members)}Q", *members)


def _unpack_metadata(data: bytes) -> SnapshotMetadata:
    """Decode index, term and membership from the start of ``data``, ignoring what follows."""
    index, term, *sizes, auto_leave = _HEAD.unpack_from(data)
    members = struct.unpack_from(f"<{sum(sizes)}Q", data, _HEAD.size)
    groups: list[tuple[int, ...]] = []
    start = 0
    for size in sizes:
        groups.append(members[start : start + size])
        start += size
    voters, outgoing, learners, learners_next = groups
    config = ConfigState(voters, outgoing, learners, learners_next, auto_leave)
    return SnapshotMetadata(index, term, config)
