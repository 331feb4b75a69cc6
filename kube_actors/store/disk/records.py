"""WAL record format: a frame holds records, each with a kind, a length and a body.

One frame is one group commit: the hard state and the entries of one save are durable together or
not at all.
"""

import struct
from collections.abc import Iterable
from enum import IntEnum
from typing import cast

from kube_actors._base.frozen import frozen
from kube_actors.actor import MalformedMessage
from kube_actors.raft import Entry, EntryType, HardState
from kube_actors.store.messages import flat_parts, parts_within

FORMAT_VERSION = 1
_HEADER = struct.Struct("<BI")
_SEGMENT = struct.Struct("<IQQ")
_HARD_STATE = struct.Struct("<QQQ")
_ENTRY = struct.Struct("<QQB")
_SNAPSHOT = struct.Struct("<QQ")
_BOOT = struct.Struct("<Q")


class Kind(IntEnum):
    """The type of a WAL record, stored in its first byte. The values must never change."""

    SEGMENT = 1
    HARD_STATE = 2
    ENTRY = 3
    SNAPSHOT = 4
    BOOT = 5
    CONTINUED = 6
    OWNER = 7


# A comparison with a plain number costs a tenth of one with a member of an enumeration.
_ENTRY_KIND = Kind.ENTRY.value
_NORMAL = EntryType.NORMAL.value


@frozen
class SegmentHead:
    """The header record of a WAL segment file, with the segment's number and expected size."""

    number: int
    size: int


@frozen
class SnapshotMark:
    """A WAL record saying that a snapshot up to this entry is durable.

    The log before that entry may then be deleted.
    """

    index: int
    term: int


@frozen
class Boot:
    """A WAL record that is written at every opening of the log and counts the openings."""

    count: int


@frozen
class Continued:
    """The last record of a full segment: the WAL continues in segment ``number``.

    Without it, losing the newest segment would go undetected.
    """

    number: int


@frozen
class Owner:
    """A record that says which member wrote a file.

    ``place`` is the member's address, and ``incarnation`` is the random ID of its disk (see
    ``identity.py``).
    """

    place: str
    incarnation: int

    def __str__(self) -> str:
        return f"{self.place} (incarnation {self.incarnation})"


Record = SegmentHead | HardState | Entry | SnapshotMark | Boot | Continued | Owner


class BadRecord(Exception):
    """A WAL record has a valid checksum, but this version cannot have written its contents.

    ``newer`` is true if a later format version could have written it.
    """

    def __init__(self, reason: str, *, newer: bool = False) -> None:
        super().__init__(reason)
        self.newer = newer


def pack_records(records: Iterable[Record]) -> list[bytes]:
    """Encode records as a list of parts, without copying values."""
    parts: list[bytes] = []
    for record in records:
        if isinstance(record, Entry):
            _pack_entry(record, parts)
        elif isinstance(record, HardState):
            body = _HARD_STATE.pack(record.term, record.vote, record.commit)
            parts.append(_HEADER.pack(Kind.HARD_STATE, len(body)) + body)
        elif isinstance(record, SegmentHead):
            body = _SEGMENT.pack(FORMAT_VERSION, record.number, record.size)
            parts.append(_HEADER.pack(Kind.SEGMENT, len(body)) + body)
        elif isinstance(record, SnapshotMark):
            body = _SNAPSHOT.pack(record.index, record.term)
            parts.append(_HEADER.pack(Kind.SNAPSHOT, len(body)) + body)
        elif isinstance(record, Continued):
            parts.append(_HEADER.pack(Kind.CONTINUED, _BOOT.size) + _BOOT.pack(record.number))
        elif isinstance(record, Owner):
            body = _BOOT.pack(record.incarnation) + record.place.encode()
            parts.append(_HEADER.pack(Kind.OWNER, len(body)) + body)
        else:
            parts.append(_HEADER.pack(Kind.BOOT, _BOOT.size) + _BOOT.pack(record.count))
    return parts


def _pack_entry(entry: Entry, parts: list[bytes]) -> None:
    """Append an entry's record to ``parts``: one header, then its data without copying it."""
    header = _ENTRY.pack(entry.index, entry.term, entry.type)
    if not entry.data:
        parts.append(_HEADER.pack(Kind.ENTRY, _ENTRY.size) + header)
        return
    data = flat_parts(entry.data) if entry.type is EntryType.NORMAL else (entry.data,)
    length = _ENTRY.size + sum(map(len, data))
    parts.append(_HEADER.pack(Kind.ENTRY, length) + header)
    parts.extend(data)


def unpack_records(payload: bytes) -> list[Record]:
    """Read the records of an intact frame. Raises BadRecord."""
    records: list[Record] = []
    offset = 0
    try:
        while offset < len(payload):
            kind, length = _HEADER.unpack_from(payload, offset)
            offset += _HEADER.size
            if offset + length > len(payload):
                raise BadRecord("a record is longer than its frame")
            end = offset + length
            if kind == _ENTRY_KIND:
                records.append(_unpack_entry(payload, offset, end))
            else:
                records.append(_unpack(kind, payload[offset:end]))
            offset = end
    except (struct.error, MalformedMessage) as error:
        raise BadRecord(str(error)) from error
    return records


def _unpack_entry(payload: bytes, offset: int, end: int) -> Entry:
    """Decode an entry, splitting its data once so that its values are shared from here on."""
    start = offset + _ENTRY.size
    if start > end:
        raise BadRecord("an entry is shorter than its header")
    index, term, entry_type = _ENTRY.unpack_from(payload, offset)
    if entry_type == _NORMAL:
        parts: object = parts_within(payload, start, end) if start < end else b""
        return Entry(index, term, cast(bytes, parts))
    if entry_type == EntryType.CONFIG:
        return Entry(index, term, payload[start:end], EntryType.CONFIG)
    raise BadRecord(f"unknown entry type {entry_type}", newer=True)


def _unpack(kind: int, body: bytes) -> Record:
    """Decode any record but an entry. Raises BadRecord for an unknown kind or format version."""
    if kind == Kind.HARD_STATE:
        return HardState(*_HARD_STATE.unpack(body))
    if kind == Kind.SEGMENT:
        version = int.from_bytes(body[:4], "little")
        if version != FORMAT_VERSION:
            reason = f"log format version {version}; this release reads {FORMAT_VERSION}"
            raise BadRecord(reason, newer=version > FORMAT_VERSION)
        return SegmentHead(*_SEGMENT.unpack(body)[1:])
    if kind == Kind.SNAPSHOT:
        return SnapshotMark(*_SNAPSHOT.unpack(body))
    if kind == Kind.BOOT:
        return Boot(*_BOOT.unpack(body))
    if kind == Kind.CONTINUED:
        return Continued(*_BOOT.unpack(body))
    if kind == Kind.OWNER:
        return Owner(body[_BOOT.size :].decode(errors="replace"), *_BOOT.unpack_from(body))
    raise BadRecord(f"unknown record kind {kind}", newer=kind > max(Kind))
