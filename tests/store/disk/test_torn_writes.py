"""Torn writes are truncated and bit rot is detected, whatever the payload.

The log's last frame is written over zeros. After a power cut each of its sectors is there or is
not; after a sync all are. Nothing that was synced may be lost, and no bit of it may change.
"""

import random
from pathlib import Path
from zlib import crc32

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.raft import Entry, EntryType
from kube_actors.store import CorruptLog
from kube_actors.store.disk import BadFrame, TornTail, pack_frame, read_frames
from kube_actors.store.disk.frames import ALIGNMENT, FULL, HIDDEN, LogFrame, pack_log_frame
from kube_actors.store.disk.records import pack_records, unpack_records
from kube_actors.store.disk.recovery import read_log
from kube_actors.store.disk.sectors import (
    SECTOR,
    blank_sectors,
    escape_overhead_max,
    escape_sectors,
    unescape_sectors,
)
from kube_actors.store.disk.wal import WriteAheadLog
from tests.support.property_examples import examples

LOG = 7
UNWRITTEN = 4096

pieces = st.one_of(
    st.integers(0, 1600).map(bytes),
    st.integers(1, 700).map(lambda size: b"x" * size),
    st.integers(0, 255).map(lambda byte: bytes((byte,))),
    st.tuples(st.integers(0, 700), st.integers(0, 7), st.integers(0, 700)).map(
        lambda layout: bytes(layout[0]) + bytes((1 << layout[1],)) + bytes(layout[2])
    ),
)
payloads = st.lists(pieces, max_size=6).map(b"".join)


def build_segment(payload: bytes, before: int) -> tuple[bytes, int, int]:
    """Return a file with a frame of ``before`` bytes and one of ``payload``, and where it lies."""
    first = pack_log_frame(LOG, 1, b"y" * before, 0)
    last = pack_log_frame(LOG, 2, payload, len(first))
    end = len(first) + len(last)
    return first + last + bytes(UNWRITTEN - end % SECTOR), len(first), end


def read(data: bytes) -> list[LogFrame | TornTail]:
    return list(read_frames(data, sequence=1, log_id=LOG, last=True))


@given(payloads, st.integers(0, 600))
@settings(max_examples=examples(50), deadline=None)
def test_sector_escaping_round_trips(payload: bytes, begin: int) -> None:
    blank = blank_sectors(payload, begin)
    written = escape_sectors(payload, begin, blank)
    assert unescape_sectors(written, begin) == payload
    assert len(written) <= len(payload) + escape_overhead_max(len(payload))


@given(payloads, st.integers(0, 600))
@settings(max_examples=examples(70), deadline=None)
def test_every_sector_of_a_wal_frame_has_at_least_two_set_bits(payload: bytes, before: int) -> None:
    data, start, end = build_segment(payload, before)
    for offset in range(start + -start % SECTOR, end, SECTOR):
        sector = data[offset : min(offset + SECTOR, end)]
        assert sum(byte.bit_count() for byte in sector) > 1
    assert [frame.payload for frame in read(data) if isinstance(frame, LogFrame)][1:] == [payload]


@given(payloads, st.integers(0, 600), st.data())
@example(b"x" + bytes(2000), 0, None)
@example(bytes(1500) + b"\x01" + bytes(1500), 500, None)
@settings(max_examples=examples(30), deadline=None)
def test_bit_flip_in_a_synced_frame_is_detected(
    payload: bytes, before: int, data: st.DataObject | None
) -> None:
    intact, start, end = build_segment(payload, before)
    bits = range(8 * start, 8 * end)
    flipped_bits = (
        bits[::7] if data is None else [data.draw(st.sampled_from(bits)) for _ in range(10)]
    )
    for bit in flipped_bits:
        corrupted = bytearray(intact)
        corrupted[bit // 8] ^= 1 << bit % 8
        with pytest.raises(BadFrame):
            read(bytes(corrupted))


@given(payloads, st.integers(0, 600), st.integers(0, 1 << 32))
@settings(max_examples=examples(70), deadline=None)
def test_torn_write_is_truncated_without_losing_synced_frames(
    payload: bytes, before: int, seed: int
) -> None:
    intact, start, end = build_segment(payload, before)
    rng = random.Random(seed)
    torn = bytearray(intact)
    lost = False
    for offset in range(start - start % SECTOR, end, SECTOR):
        low = max(offset, start)
        high = min(offset + SECTOR, end)
        if rng.random() < 0.5:
            torn[low:high] = bytes(high - low)
            lost = True
    frames = read(bytes(torn))
    assert isinstance(frames[0], LogFrame)
    assert frames[0].payload == b"y" * before
    if lost:
        assert frames[1:] in ([], [TornTail(start)])
    else:
        assert frames == read(intact)


def zeros(index: int, size: int) -> Entry:
    return Entry(index, 1, bytes(size), EntryType.CONFIG)


def written(directory: Path, sizes: list[int]) -> tuple[Path, int]:
    """Write entries of zeros one by one; return the segment and where the last frame begins."""
    log = WriteAheadLog(directory, 1 << 16)
    log.recover()
    log.begin(None)
    for index, size in enumerate(sizes[:-1], 1):
        log.append(None, [zeros(index, size)])
    start = log._offset
    log.append(None, [zeros(len(sizes), sizes[-1])])
    log.close()
    (path,) = directory.glob("*.seg")
    return path, start


def test_bit_flip_in_a_final_all_zero_entry_is_detected(tmp_path: Path) -> None:
    path, start = written(tmp_path, [600, 5000])
    intact = path.read_bytes()
    end = len(intact.rstrip(b"\0"))
    for bit in range(8 * start, 8 * end, 101):
        corrupted = bytearray(intact)
        corrupted[bit // 8] ^= 1 << bit % 8
        path.write_bytes(corrupted)
        with pytest.raises(CorruptLog) as caught:
            read_log(tmp_path)
        assert caught.value.offset == start


def test_torn_all_zero_entry_is_truncated_and_overwritten(tmp_path: Path) -> None:
    path, start = written(tmp_path, [600, 5000])
    torn = bytearray(path.read_bytes())
    sector = start + -start % SECTOR + 3 * SECTOR
    torn[sector : sector + SECTOR] = bytes(SECTOR)
    path.write_bytes(torn)
    log = WriteAheadLog(tmp_path, 1 << 16)
    contents = log.recover()
    assert contents is not None
    assert contents.entries == (zeros(1, 600),)
    log.begin(None)
    log.append(None, [zeros(2, 700)])
    log.close()
    recovered = read_log(tmp_path)
    assert recovered is not None
    assert recovered.entries == (zeros(1, 600), zeros(2, 700))


@pytest.mark.parametrize("size", [0, 1, 400, 3000, 200_000])
def test_all_zero_entries_round_trip_across_segments(tmp_path: Path, size: int) -> None:
    log = WriteAheadLog(tmp_path, 1 << 13)
    log.recover()
    log.begin(None)
    entries = [zeros(index, size + index) for index in range(1, 20)]
    for entry in entries:
        log.append(None, [entry])
    log.close()
    contents = read_log(tmp_path)
    assert contents is not None
    assert contents.entries == tuple(entries)


def test_wal_in_the_old_frame_format_can_be_read_and_appended_to(tmp_path: Path) -> None:
    path, _ = written(tmp_path, [100, 300, 3000])
    data = path.read_bytes()
    old = b""
    for frame in read_frames(data, sequence=1, log_id=None, last=True):
        assert isinstance(frame, LogFrame)
        assert pack_records(unpack_records(frame.payload))
        old += b"".join(pack_frame(frame.log_id, frame.sequence, [frame.payload]))
    assert HIDDEN in data
    assert FULL not in old
    assert HIDDEN not in old
    path.write_bytes(old + bytes(len(data) - len(old)))
    contents = read_log(tmp_path)
    assert contents is not None
    assert contents.entries == (zeros(1, 100), zeros(2, 300), zeros(3, 3000))
    log = WriteAheadLog(tmp_path, 1 << 16)
    log.recover()
    log.begin(None)
    log.append(None, [zeros(4, 4000)])
    log.close()
    recovered = read_log(tmp_path)
    assert recovered is not None
    assert recovered.entries[-1] == zeros(4, 4000)
    assert recovered.boots == 2


@pytest.mark.parametrize("count", [0, 1, 5, 1 << 20])
def test_invalid_sector_list_is_a_bad_frame(count: int) -> None:
    payload = bytearray(escape_sectors(bytes(4 * SECTOR), ALIGNMENT, [1]))
    payload[-4:] = (0xA0000000 | count).to_bytes(4, "little")
    if count == 1:
        payload[-8:-4] = (0xA0000000 | 9).to_bytes(4, "little")
    frame = b"".join(pack_frame(LOG, 1, [bytes(payload)]))
    head = bytearray(frame[:ALIGNMENT])
    head[:4] = HIDDEN
    head[-4:] = crc32(head[:-4]).to_bytes(4, "little")
    with pytest.raises(BadFrame):
        read(bytes(head) + frame[ALIGNMENT:])
