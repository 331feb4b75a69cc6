"""Frame format of WAL segments and snapshot files, and detection of torn writes versus corruption.

A file is a sequence of frames, each written by one call and synced before the next begins. A frame
has a 32-byte header (magic, length, payload CRC, sequence number, log ID, header CRC), the payload,
and padding to a multiple of 32 that ends in a non-zero byte. So a header never straddles a sector,
and every written sector begins or ends a frame or lies within its payload. Unwritten space reads as
zeros. A power cut can therefore only leave zeroed sectors in the *last* frame; anything else is
corruption and raises ``BadFrame``.

A frame is started only after the previous one was synced, so it proves that all earlier frames are
durable. Nothing proves this of the last frame: a marker written with it could be torn too. But a
frame with all its sectors present, as after a sync, was not torn, and no sector of a WAL frame
looks blank even with one bit flipped (``sectors.py``). Two cases look like a power cut although
they are damage: a whole sector of the last frame reverts to zeros, or the log's whole end does.
"""

import struct
from collections.abc import Iterator, Sequence
from zlib import crc32

from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.store.disk.sectors import (
    SECTOR,
    BadSectorList,
    blank_sectors,
    escape_sectors,
    unescape_sectors,
)

MAGIC = b"kaL"
PLAIN = MAGIC + b"\x01"
"""Magic of frames in files that are renamed into place when complete, and in older WALs."""
FULL = MAGIC + b"\x02"
"""Magic of a WAL frame in which no sector looks blank."""
HIDDEN = MAGIC + b"\x03"
"""Magic of a WAL frame whose blank sectors were inverted; their list follows the payload."""
HEADER = struct.Struct("<4sIIQQI")
ALIGNMENT = HEADER.size
_HEADER_BODY = struct.Struct("<4sIIQQ")
_ZERO_SECTOR = bytes(SECTOR)
_ZERO_HEADER = bytes(ALIGNMENT)
_SCAN_BLOCK_BYTES = 1 << 16
_ZEROS = bytes(_SCAN_BLOCK_BYTES)
_PADDING = tuple(bytes(count) + b"\xff" for count in range(ALIGNMENT))


class BadFrame(Exception):
    """A frame (one checksummed block of a WAL or snapshot file) cannot be read.

    ``offset`` is its position in the file. It is corrupt, which is different from a torn last
    write, or, if ``newer`` is true, a newer release wrote it.
    """

    def __init__(self, offset: int, reason: str, *, newer: bool = False) -> None:
        super().__init__(f"offset {offset}: {reason}")
        self.offset = offset
        self.reason = reason
        self.newer = newer


@frozen
class LogFrame:
    """One intact frame (checksummed block) read from a file; ``end`` is the offset just past it."""

    offset: int
    end: int
    sequence: int
    log_id: int
    payload: bytes = field(repr=False)


@frozen
class TornTail:
    """The last write did not complete: nothing from ``offset`` on was ever acknowledged."""

    offset: int


def pack_frame(log_id: int, sequence: int, parts: Sequence[bytes]) -> list[bytes]:
    """Encode a frame for a snapshot file, as a list of buffers for one vectored write.

    Such a file is renamed into place only when complete, so it needs no detection of torn writes.
    """
    length = 0
    crc = 0
    for part in parts:
        length += len(part)
        crc = crc32(part, crc)
    return [_header(PLAIN, length, crc, sequence, log_id), *parts, _padding(length)]


def pack_log_frame(log_id: int, sequence: int, payload: bytes, offset: int) -> bytes:
    """Encode a WAL frame to be written at ``offset``, such that a torn write is detectable."""
    begin = offset + ALIGNMENT
    magic = FULL
    blank = blank_sectors(payload, begin)
    if blank:
        magic = HIDDEN
        payload = escape_sectors(payload, begin, blank)
    length = len(payload)
    header = _header(magic, length, crc32(payload), sequence, log_id)
    return b"".join((header, payload, _padding(length)))


def _header(magic: bytes, length: int, crc: int, sequence: int, log_id: int) -> bytes:
    body = _HEADER_BODY.pack(magic, length, crc, sequence, log_id)
    return body + crc32(body).to_bytes(4, "little")


def frame_size(length: int) -> int:
    """Return the size of a frame with a payload of ``length`` bytes."""
    return ALIGNMENT + length + len(_padding(length))


def _padding(length: int) -> bytes:
    return _PADDING[-(length + 1) % ALIGNMENT]


def read_frames(
    data: bytes, *, sequence: int | None, log_id: int | None, last: bool
) -> Iterator[LogFrame | TornTail]:
    """Yield the frames (checksummed blocks) in the contents of a file.

    ``last`` says that this is the WAL's newest file. Only that file may end in an incomplete write,
    which is yielded as a ``TornTail``.

    ``sequence`` is the expected first sequence number and ``log_id`` the expected log ID; None
    accepts the file's own. Raises BadFrame for any other irregularity.
    """
    written_end = written_bytes(data)
    offset = 0
    while offset < written_end:
        header = data[offset : offset + ALIGNMENT]
        if len(header) < ALIGNMENT:
            raise BadFrame(offset, "the file ends inside a header")
        if header == _ZERO_HEADER:
            if last and not _has_later_frame(data, offset, written_end, sequence or 0, log_id):
                yield TornTail(offset)
                return
            raise BadFrame(offset, "a record is missing: zeros before the end of the log")
        if last and written_end <= offset + ALIGNMENT and not _is_header(header):
            # Every frame ends in a byte that is not zero: no whole one was ever here.
            yield TornTail(offset)
            return
        frame, intact = _parse(data, offset, header, sequence, log_id)
        if not intact:
            if last and written_end <= frame.end and _has_zero_sector(data, offset, frame.end):
                yield TornTail(offset)
                return
            raise BadFrame(offset, "a record is damaged: its checksum does not match")
        if header.startswith(HIDDEN):
            frame = _unescape_sectors(frame)
        yield frame
        sequence = frame.sequence + 1
        log_id = frame.log_id
        offset = frame.end


def written_bytes(data: bytes) -> int:
    """Return the length of a WAL file's contents without the preallocated zeros at its end."""
    end = len(data)
    while end >= _SCAN_BLOCK_BYTES and data.endswith(_ZEROS, 0, end):
        end -= _SCAN_BLOCK_BYTES
    first = max(0, end - _SCAN_BLOCK_BYTES)
    return first + len(data[first:end].rstrip(b"\0"))


def _is_header(header: bytes) -> bool:
    return crc32(header[:-4]) == int.from_bytes(header[-4:], "little")


def _parse(
    data: bytes, offset: int, header: bytes, sequence: int | None, log_id: int | None
) -> tuple[LogFrame, bool]:
    """Return the frame at ``offset`` and whether its payload is intact. Raises BadFrame."""
    magic, length, crc, frame_sequence, frame_log_id, header_crc = HEADER.unpack(header)
    if crc32(header[:-4]) != header_crc:
        raise BadFrame(offset, "a record's header is damaged: its checksum does not match")
    if magic not in (PLAIN, FULL, HIDDEN):
        if magic.startswith(MAGIC):
            reason = f"frame format version {magic[-1]}; this release reads up to {HIDDEN[-1]}"
            raise BadFrame(offset, reason, newer=True)
        raise BadFrame(offset, f"unknown format {magic!r}")
    if log_id is not None and frame_log_id != log_id:
        raise BadFrame(offset, f"a record of another log, {frame_log_id:016x}")
    if sequence is not None and frame_sequence != sequence:
        raise BadFrame(offset, f"record {frame_sequence} where record {sequence} was expected")
    payload_end = offset + ALIGNMENT + length
    padding = _padding(length)
    end = payload_end + len(padding)
    if end > len(data):
        raise BadFrame(offset, "the file is truncated inside a record")
    payload = data[offset + ALIGNMENT : payload_end]
    intact = crc32(payload) == crc and data[payload_end:end] == padding
    return LogFrame(offset, end, frame_sequence, frame_log_id, payload), intact


def _unescape_sectors(frame: LogFrame) -> LogFrame:
    try:
        payload = unescape_sectors(frame.payload, frame.offset + ALIGNMENT)
    except BadSectorList as error:
        raise BadFrame(frame.offset, str(error)) from error
    return evolve(frame, payload=payload)


def _has_zero_sector(data: bytes, offset: int, end: int) -> bool:
    """Check whether any whole sector, or the final partial one, was never written."""
    first_boundary = offset + -offset % SECTOR  # Rounded up to a multiple of ``SECTOR``.
    for start in range(first_boundary, end, SECTOR):
        length = min(SECTOR, end - start)
        if data[start : start + length] == _ZERO_SECTOR[:length]:
            return True
    return False


def _has_later_frame(
    data: bytes, offset: int, written_end: int, sequence: int, log_id: int | None
) -> bool:
    """Check for a valid header after ``sequence`` later in the file: then the gap was durable."""
    position = data.find(MAGIC, offset, written_end)
    while position >= 0:
        header = data[position : position + ALIGNMENT]
        if position % ALIGNMENT == 0 and len(header) == ALIGNMENT:
            _, _, _, frame_sequence, frame_log_id, _ = HEADER.unpack(header)
            if _is_header(header) and frame_log_id == log_id and frame_sequence > sequence:
                return True
        position = data.find(MAGIC, position + 1, written_end)
    return False
