"""The WAL recovers what was saved, and reports corruption instead of skipping it."""

import errno
import os
import tempfile
from collections.abc import Callable
from contextlib import closing
from functools import cache
from pathlib import Path
from random import Random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kube_actors.actor import Blob
from kube_actors.raft import ConfigState, Entry, EntryType, HardState, SnapshotMetadata
from kube_actors.store import CorruptLog, DiskFailed, DiskInUse, Put, Txn
from kube_actors.store.disk import StateSnapshot, wal
from kube_actors.store.disk.frames import frame_size
from kube_actors.store.disk.records import SnapshotMark
from kube_actors.store.disk.recovery import read_log
from kube_actors.store.disk.snapshot_files import (
    read_newest_snapshot,
    snapshot_path,
    write_snapshot,
)
from kube_actors.store.disk.wal import WriteAheadLog
from kube_actors.store.messages import Batch, Command, encode_batch
from kube_actors.store.state import State
from tests.host.failing_sync import replace_sync
from tests.support.property_examples import examples

SEGMENT = 8192


def entry(index: int, term: int = 1, size: int = 100) -> Entry:
    value = Blob(b"%d" % index + b"x" * size)
    command = Command(1, 1, index, index, Txn((), (Put(b"key", value),)))
    return Entry(index, term, encode_batch(Batch((command,))))


def write_log(directory: Path, entries: list[Entry], *, segment: int = SEGMENT) -> list[bytes]:
    """Write entries one save each; return the segments' bytes after every save."""
    log = WriteAheadLog(directory, segment)
    log.recover()
    log.begin(None)
    for log_entry in entries:
        log.append(HardState(log_entry.term, 1, log_entry.index - 1), [log_entry])
    log.close()
    return [path.read_bytes() for path in segments(directory)]


@cache
def template(last: int) -> dict[str, bytes]:
    """Write a log once, for many tests to damage a copy of."""
    with tempfile.TemporaryDirectory() as directory:
        write_log(Path(directory), [entry(index) for index in range(1, last + 1)])
        return {path.name: path.read_bytes() for path in segments(Path(directory))}


def copy_log(directory: Path, last: int) -> list[bytes]:
    for name, data in template(last).items():
        (directory / name).write_bytes(data)
    return list(template(last).values())


def segments(directory: Path) -> list[Path]:
    return sorted(directory.glob("*.seg"))


def read_back(directory: Path) -> tuple[Entry, ...]:
    log = WriteAheadLog(directory, SEGMENT)
    try:
        contents = log.recover()
    finally:
        log.close()
    assert contents is not None
    return contents.entries


def test_entries_are_recovered_from_several_segments(tmp_path: Path) -> None:
    entries = [
        Entry(1, 1),
        *(entry(index) for index in range(2, 100)),
        Entry(100, 1, b"change", EntryType.CONFIG),
        entry(101, size=3 * SEGMENT),
        entry(102),
    ]
    write_log(tmp_path, entries)
    assert len(segments(tmp_path)) > 3
    log = WriteAheadLog(tmp_path, SEGMENT)
    contents = log.recover()
    assert contents is not None
    assert contents.entries == tuple(entries)
    assert contents.hard_state == HardState(1, 1, 101)
    assert contents.boots == 1
    assert log.begin(None) == 2
    log.close()


def test_later_entries_replace_those_of_the_same_index(tmp_path: Path) -> None:
    write_log(tmp_path, [entry(1), entry(2), entry(3), entry(2, 2)])
    assert read_back(tmp_path) == (entry(1), entry(2, 2))
    write_log(tmp_path, [entry(3, 2)])
    assert read_back(tmp_path) == (entry(1), entry(2, 2), entry(3, 2))


def test_wal_directory_is_locked_while_open(tmp_path: Path) -> None:
    log = WriteAheadLog(tmp_path, SEGMENT)
    with pytest.raises(DiskInUse):
        WriteAheadLog(tmp_path, SEGMENT)
    log.close()
    WriteAheadLog(tmp_path, SEGMENT).close()


def last_frame(directory: Path, entries: list[Entry]) -> tuple[Path, int, int]:
    """Return the last segment, and where its last frame begins and ends."""
    path = segments(directory)[-1]
    before = path.read_bytes()
    log = WriteAheadLog(directory, 1 << 20)
    contents = log.recover()
    assert contents is not None
    start = contents.offset
    log.append(None, entries)
    log.close()
    after = path.read_bytes()
    assert after[:start] == before[:start]
    return path, start, len(after.rstrip(b"\0"))


@pytest.mark.parametrize("lost", ["all", "head", "tail", "middle", "but the last"])
def test_torn_tail_is_truncated_and_the_wal_stays_writable(tmp_path: Path, lost: str) -> None:
    first = [entry(index) for index in range(1, 4)]
    write_log(tmp_path, first, segment=1 << 20)
    path, start, end = last_frame(tmp_path, [entry(4, size=5000)])
    sector = start + -start % 512
    data = bytearray(path.read_bytes())
    ranges = {
        "all": (start, end),
        "head": (start, sector),
        "tail": (sector + 1024, end),
        "middle": (sector + 512, sector + 1024),
        "but the last": (start, end - end % 512),
    }
    low, high = ranges[lost]
    data[low:high] = bytes(high - low)
    path.write_bytes(data)
    assert read_back(tmp_path) == tuple(first)
    write_log(tmp_path, [entry(4, 2), entry(5, 2)])
    assert read_back(tmp_path) == (*first, entry(4, 2), entry(5, 2))


@pytest.mark.parametrize("beyond", [0, 1, 31, 32, 600])
def test_bit_flip_in_preallocated_space_is_ignored(tmp_path: Path, beyond: int) -> None:
    first = [entry(index) for index in range(1, 4)]
    write_log(tmp_path, first, segment=1 << 20)
    path = segments(tmp_path)[-1]
    data = bytearray(path.read_bytes())
    data[len(data.rstrip(b"\0")) + beyond] ^= 1
    path.write_bytes(data)
    assert read_back(tmp_path) == tuple(first)
    write_log(tmp_path, [entry(4)])
    assert read_back(tmp_path) == (*first, entry(4))


@settings(
    max_examples=examples(80),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(st.data())
def test_bit_flip_in_any_wal_segment_is_detected(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    directory = tmp_path_factory.mktemp("log")
    entries = [entry(index) for index in range(1, 60)]
    intact = copy_log(directory, 59)
    segment_index = data.draw(st.integers(0, len(intact) - 1))
    written = len(intact[segment_index].rstrip(b"\0"))
    offset = data.draw(st.one_of(st.integers(0, written - 1), st.integers(0, SEGMENT - 1)))
    corrupted = bytearray(intact[segment_index])
    corrupted[offset] ^= 1 << data.draw(st.integers(0, 7))
    path = segments(directory)[segment_index]
    path.write_bytes(corrupted)
    if offset >= written and segment_index == len(intact) - 1:
        # Only what was never written may change without harm.
        assert read_back(directory) == tuple(entries)
        return
    with pytest.raises(CorruptLog) as caught:
        read_back(directory)
    assert caught.value.file == str(path)
    assert 0 <= caught.value.offset <= SEGMENT


@settings(
    max_examples=examples(30),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(st.data())
def test_missing_swapped_or_truncated_segment_is_detected(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    directory = tmp_path_factory.mktemp("log")
    copy_log(directory, 119)
    paths = segments(directory)
    segment_index = data.draw(st.integers(0, len(paths) - 2))
    other = data.draw(st.integers(segment_index + 1, len(paths) - 1))
    damage: dict[str, Callable[[], object]] = {
        "gone": paths[segment_index].unlink,
        "swapped": lambda: swap(paths[segment_index], paths[other]),
        "repeated": lambda: paths[other].write_bytes(paths[segment_index].read_bytes()),
        "empty": lambda: paths[segment_index].write_bytes(b""),
        "cut": lambda: os.truncate(paths[other], data.draw(st.integers(0, SEGMENT - 1))),
        "zeroed": lambda: paths[segment_index].write_bytes(bytes(SEGMENT)),
        "longer": lambda: paths[other].write_bytes(paths[other].read_bytes() + bytes(512)),
    }
    damage[data.draw(st.sampled_from(sorted(damage)))]()
    with pytest.raises(CorruptLog):
        read_back(directory)


def swap(first: Path, second: Path) -> None:
    first_data = first.read_bytes()
    second_data = second.read_bytes()
    first.write_bytes(second_data)
    second.write_bytes(first_data)


def test_segment_of_another_wal_is_rejected(tmp_path: Path) -> None:
    write_log(tmp_path / "a", [entry(index) for index in range(1, 90)])
    write_log(tmp_path / "b", [entry(index) for index in range(1, 90)])
    own_segments, foreign_segments = segments(tmp_path / "a"), segments(tmp_path / "b")
    own_segments[1].write_bytes(foreign_segments[1].read_bytes())
    with pytest.raises(CorruptLog, match="another log"):
        read_back(tmp_path / "a")


def test_zeroed_record_in_the_middle_is_corruption_not_a_torn_tail(tmp_path: Path) -> None:
    write_log(tmp_path, [entry(1, size=2000)], segment=1 << 20)
    path, start, _ = last_frame(tmp_path, [entry(2, size=2000)])
    last_frame(tmp_path, [entry(3, size=2000)])
    data = bytearray(path.read_bytes())
    data[start : start + 512] = bytes(512)
    path.write_bytes(data)
    with pytest.raises(CorruptLog) as caught:
        read_back(tmp_path)
    assert caught.value.offset == start


def snapshot(index: int) -> StateSnapshot:
    state = State()
    for number in range(1, index + 1):
        txn = Txn((), (Put(b"key-%d" % (number % 7), Blob(b"%d" % number)),))
        state.apply(Command(1, 1, number, number, txn))
    config = ConfigState((1, 2, 3), learners=(4,))
    return StateSnapshot(SnapshotMetadata(index, 1, config), state.freeze())


def test_a_snapshot_replaces_the_segments_that_it_covers(tmp_path: Path) -> None:
    entries = [entry(index) for index in range(1, 121)]
    write_log(tmp_path, entries)
    before = len(segments(tmp_path))
    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)
    write_snapshot(tmp_path, log.log_id, snapshot(60))
    log.mark_snapshot(SnapshotMark(60, 1))
    log.append(None, [entry(121)])
    log.close()
    assert len(segments(tmp_path)) < before
    indexes = [log_entry.index for log_entry in read_back(tmp_path)]
    assert indexes == list(range(61, 122))
    assert read_newest_snapshot(tmp_path, log.log_id) == snapshot(60)


def test_a_snapshot_from_the_leader_replaces_the_whole_log(tmp_path: Path) -> None:
    write_log(tmp_path, [entry(1), entry(2)])
    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)
    log.mark_snapshot(SnapshotMark(50, 1))
    log.append(None, [entry(51)])
    log.close()
    assert [log_entry.index for log_entry in read_back(tmp_path)] == [51]


@settings(
    max_examples=examples(30),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(st.data())
def test_corrupt_snapshot_file_is_rejected(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    directory = tmp_path_factory.mktemp("snapshot")
    size = write_snapshot(directory, 77, snapshot(20))
    path = snapshot_path(directory, 20)
    intact = path.read_bytes()
    if data.draw(st.booleans()):
        path.write_bytes(intact[: data.draw(st.integers(0, size - 1))])
    else:
        corrupted = bytearray(intact)
        corrupted[data.draw(st.integers(0, size - 1))] ^= 1 << data.draw(st.integers(0, 7))
        path.write_bytes(corrupted)
    with pytest.raises(CorruptLog) as caught:
        read_newest_snapshot(directory, 77)
    assert caught.value.file == str(path)


def test_a_failed_sync_is_never_tried_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)
    calls = 0

    def fail(_: int) -> None:
        nonlocal calls
        calls += 1
        raise OSError(5, "Input/output error")

    replace_sync(monkeypatch, fail)
    with pytest.raises(DiskFailed, match="Input/output"):
        log.append(None, [entry(1)])
    monkeypatch.undo()
    with pytest.raises(DiskFailed):
        log.append(None, [entry(1)])
    assert calls == 1
    log.close()


def test_crash_during_segment_rollover_persists_no_commit_index_beyond_the_log(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_log(tmp_path, [entry(1)])
    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)

    put = WriteAheadLog._put
    frames = 0

    def crash(self: WriteAheadLog, frame: list[bytes]) -> None:
        nonlocal frames
        frames += 1
        if frames > 1:  # The first one closes the segment before.
            raise OSError(5, "the power is gone")
        put(self, frame)

    monkeypatch.setattr(WriteAheadLog, "_put", crash)
    before = len(segments(tmp_path))
    with pytest.raises(DiskFailed):
        log.append(HardState(2, 1, 3), [entry(2, 2, SEGMENT), entry(3, 2)])
    monkeypatch.undo()
    log.close()
    assert len(segments(tmp_path)) == before + 1
    reopened = WriteAheadLog(tmp_path, SEGMENT)
    contents = reopened.recover()
    reopened.close()
    assert contents is not None
    assert contents.entries == (entry(1),)
    assert contents.hard_state.commit <= 1


def test_stale_snapshot_mark_does_not_truncate_the_wal(
    tmp_path: Path,
) -> None:
    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)
    log.append(None, [entry(1), entry(2)])
    write_snapshot(tmp_path, log.log_id, snapshot(50))
    log.mark_snapshot(SnapshotMark(50, 1))
    log.append(None, [entry(51)])
    log.mark_snapshot(SnapshotMark(2, 1))
    log.close()
    assert [log_entry.index for log_entry in read_back(tmp_path)] == [51]


def test_frames_are_aligned_so_that_headers_never_straddle_a_sector() -> None:
    assert all(frame_size(length) % 32 == 0 for length in range(200))


def test_failure_to_delete_a_segment_is_a_disk_failure(tmp_path, monkeypatch):
    def unlink(path):
        raise OSError(errno.EIO, "Input/output error")

    copy_log(tmp_path, 100)
    with closing(WriteAheadLog(tmp_path, SEGMENT)) as log, monkeypatch.context() as patch:
        log.recover()
        log.begin(None)
        write_snapshot(tmp_path, log.log_id, snapshot(60))
        patch.setattr(Path, "unlink", unlink)
        with pytest.raises(DiskFailed, match="Input/output error"):
            log.mark_snapshot(SnapshotMark(60, 1))
    assert read_back(tmp_path)[-1].index == 100


@pytest.mark.parametrize("seed", range(8))
def test_every_entry_after_the_last_snapshot_is_recovered(tmp_path: Path, seed: int) -> None:
    """Snapshots lag behind the log, so a segment outlives the entries of its older marks."""
    rng = Random(seed)
    covered, term, expected = 0, 1, []
    with closing(WriteAheadLog(tmp_path, 4096)) as log:
        log.recover()
        log.begin(None)
        for _ in range(60):
            choice = rng.random()
            if choice < 0.65 or not expected:
                expected.append(entry(covered + len(expected) + 1, term, size=1200))
                log.append(None, expected[-1:])
            elif choice < 0.95:
                covered += 1
                log.mark_snapshot(SnapshotMark(covered, expected.pop(0).term))
            else:  # A new leader's snapshot conflicts with the log.
                covered, term, expected = covered + rng.randint(1, 3), term + 1, []
                log.mark_snapshot(SnapshotMark(covered, term))
            assert [each for each in read_log(tmp_path).entries if each.index > covered] == expected


def test_loss_of_the_segment_with_the_last_snapshots_entry_is_detected(tmp_path: Path) -> None:
    """Without that entry, nothing tells whether the later ones conflict with the snapshot."""
    with closing(WriteAheadLog(tmp_path, SEGMENT)) as log:
        log.recover()
        log.begin(None)
        for index in (1, 2):
            log.append(None, [entry(index, size=5000)])
        log.mark_snapshot(SnapshotMark(1, 1))
    first, _ = segments(tmp_path)
    first.unlink()
    with pytest.raises(CorruptLog, match="begins with entry 2"):
        read_back(tmp_path)


def test_wal_zero_padding_is_written_once_and_never_grows_the_segment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sizes, write_at = [], wal.write_at

    def note(file, parts, offset):
        sizes.append(sum(map(len, parts)))
        return write_at(file, parts, offset)

    monkeypatch.setattr(wal, "write_at", note)
    monkeypatch.setattr(wal, "ZEROS_AHEAD_BYTES", 3000)
    entries = [entry(index) for index in range(1, 61)]
    write_log(tmp_path, entries)
    segments = sorted(tmp_path.glob("*.seg"))
    assert {path.stat().st_size for path in segments} == {SEGMENT}
    assert len(segments) < sum(size > 1000 for size in sizes) <= 3 * len(segments)
    assert list(read_log(tmp_path).entries) == entries
