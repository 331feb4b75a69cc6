"""Fuzzed files are either rejected with their name and offset, or recovered intact.

Damage of every kind is done to a member's directory and to a saved snapshot. What comes back is
either ``CorruptLog``, or what was there, short of a last write that was torn; nothing else.
"""

import os
import random
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path

import anyio
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.actor import Blob
from kube_actors.raft import ConfigState, Entry, HardState, SnapshotMetadata
from kube_actors.store import CorruptLog, DiskFailed, FileDisk, Put, Txn, decode_saved, encode_saved
from kube_actors.store.disk import Recovered, StateSnapshot
from kube_actors.store.disk.frames import read_frames
from kube_actors.store.disk.records import BadRecord, unpack_records
from kube_actors.store.disk.wal import WriteAheadLog
from kube_actors.store.messages import ActivateAlarm, AlarmKind, Batch, Command, encode_batch
from kube_actors.store.state import BadSnapshot, State, decode_state, encode_state
from tests.support.property_examples import examples

SEGMENT = 8192
LAST = 60


def command(sequence: int) -> Command:
    put = Put(b"k%d" % (sequence % 9), Blob(b"%d" % sequence + b"x" * (sequence * 37 % 400)))
    return Command(1, 1, sequence, sequence, Txn((), (put,)))


def entry(index: int) -> Entry:
    return Entry(index, 1 + index // 20, encode_batch(Batch((command(index),))))


def snapshot(index: int) -> StateSnapshot:
    state = State()
    for sequence in range(1, index + 1):
        state.apply(command(sequence))
    state.apply(Command(2, 1, 1, 1, ActivateAlarm(3, AlarmKind.NOSPACE, "full")))
    metadata = SnapshotMetadata(index, 1 + index // 20, ConfigState((1, 2, 3), learners=(4,)))
    return StateSnapshot(metadata, state.freeze())


async def write(directory: Path) -> None:
    disk = FileDisk(directory, segment_bytes=SEGMENT)
    await disk.open()
    for index in range(1, LAST + 1):
        await disk.save(HardState(1 + index // 20, 1, index - 1), [entry(index)])
        if index == 30:
            await disk.save_snapshot(snapshot(30))
    await disk.close()


@cache
def template(seed: int = 0) -> dict[str, bytes]:
    """Write a member's directory once; another seed makes another log of the same content."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        anyio.run(write, directory)
        return {
            path.name: path.read_bytes()
            for path in sorted(directory.iterdir())
            if path.name != "lock"
        }


def recover(files: dict[str, bytes]) -> Recovered:
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for file, data in files.items():
            (directory / file).write_bytes(data)

        async def open_and_close() -> Recovered:
            disk = FileDisk(directory, segment_bytes=SEGMENT)
            recovered = await disk.open()
            await disk.close()
            return recovered

        return anyio.run(open_and_close)


Damage = Callable[[random.Random, dict[str, bytes]], None]


def flip(rng: random.Random, files: dict[str, bytes]) -> None:
    name = rng.choice(sorted(files))
    data = bytearray(files[name])
    for _ in range(rng.choice((1, 1, 1, 20))):
        data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
    files[name] = bytes(data)


def truncate(rng: random.Random, files: dict[str, bytes]) -> None:
    name = rng.choice(sorted(files))
    files[name] = files[name][: rng.randrange(len(files[name]))]


def zero(rng: random.Random, files: dict[str, bytes]) -> None:
    name = rng.choice(sorted(files))
    data = files[name]
    begin = rng.randrange(len(data))
    end = min(len(data), begin + rng.choice((1, 32, 512, 4096)))
    files[name] = data[:begin] + bytes(end - begin) + data[end:]


def cut_out(rng: random.Random, files: dict[str, bytes]) -> None:
    name = rng.choice(sorted(files))
    data = files[name]
    begin = rng.randrange(len(data))
    files[name] = data[:begin] + data[begin + rng.choice((1, 32, 64, 512)) :]


def repeat(rng: random.Random, files: dict[str, bytes]) -> None:
    name = rng.choice(sorted(files))
    data = files[name]
    begin = 32 * rng.randrange(len(data) // 32)
    block = data[begin : begin + 32 * rng.randrange(1, 40)]
    files[name] = data[:begin] + block + data[begin:]


def reorder(rng: random.Random, files: dict[str, bytes]) -> None:
    """Swap two frame-aligned blocks of a file."""
    name = rng.choice(sorted(files))
    data = bytearray(files[name])
    size = 32 * rng.randrange(1, 20)
    first = 32 * rng.randrange(max(1, len(data) // 64))
    second = 32 * rng.randrange(len(data) // 64, len(data) // 32)
    left, right = data[first : first + size], data[second : second + size]
    if len(left) == len(right) and first + size <= second:
        data[first : first + size], data[second : second + size] = right, left
    files[name] = bytes(data)


def swap_files(rng: random.Random, files: dict[str, bytes]) -> None:
    left, right = rng.choice(sorted(files)), rng.choice(sorted(files))
    files[left], files[right] = files[right], files[left]


def lose(rng: random.Random, files: dict[str, bytes]) -> None:
    del files[rng.choice(sorted(files))]


def foreign(rng: random.Random, files: dict[str, bytes]) -> None:
    """Take a file, or a part of one, from another member's log of the same content."""
    other = template(1)
    name = rng.choice(sorted(files))
    data, foreign_data = files[name], other[name]
    if rng.random() < 0.5:
        files[name] = foreign_data
    else:
        offset = 32 * rng.randrange(len(data) // 32)
        files[name] = data[:offset] + foreign_data[offset:]


def garbage(rng: random.Random, files: dict[str, bytes]) -> None:
    files[rng.choice(sorted(files))] = rng.randbytes(rng.choice((0, 1, 31, 32, 5000)))


DAMAGES: list[Damage] = [
    flip,
    truncate,
    zero,
    cut_out,
    repeat,
    reorder,
    swap_files,
    lose,
    foreign,
    garbage,
]


def offset_of(index: int) -> int:
    """Return where the frame of an entry begins in the newest segment."""
    newest = template()[max(name for name in template() if name.startswith("log-"))]
    frames = read_frames(newest, sequence=None, log_id=None, last=True)
    return next(frame.offset for frame in frames if entry(index) in unpack_records(frame.payload))


def check(files: dict[str, bytes]) -> str:
    """Recover the files, assert that no wrong data is returned, and return the outcome."""
    try:
        recovered = recover(files)
    except CorruptLog as error:
        size = len(files.get(Path(error.file).name, b""))
        return "refused" if 0 <= error.offset <= size else f"refused at {error.offset} of {size}"
    if not files or (recovered.snapshot is None and not recovered.entries):
        assert not [name for name in files if name.startswith("log-")], "a log read as empty"
        return "empty"
    assert recovered.snapshot == snapshot(30)
    entries = list(recovered.entries)
    last = entries[-1].index
    assert entries == [entry(index) for index in range(31, last + 1)]
    # One write may be torn: the last that left a trace. Its commit index is part of it.
    newest = files[max(name for name in files if name.startswith("log-"))]
    assert last >= LAST - 1 or not any(newest[offset_of(last + 2) :])
    assert recovered.hard_state.commit == last - 1
    return "whole" if last == LAST else "torn"


@pytest.mark.system
@pytest.mark.parametrize("damage", DAMAGES)
@example(seed=5132)  # Zeroes the last eight writes.
@given(seed=st.integers(0, 1 << 32))
@settings(max_examples=examples(25), deadline=None)
def test_corrupted_directory_is_rejected_or_recovered_intact(damage: Damage, seed: int) -> None:
    files = dict(template())
    damage(random.Random(seed), files)
    assert check(files) in ("refused", "torn", "whole", "empty")


@given(seed=st.integers(0, 1 << 48), count=st.integers(1, 4))
@settings(max_examples=examples(30), deadline=None)
def test_directory_with_several_corruptions_is_rejected_or_recovered_intact(
    seed: int, count: int
) -> None:
    rng = random.Random(seed)
    files = dict(template())
    for _ in range(count):
        if files and min(map(len, files.values())) > 200:
            rng.choice(DAMAGES)(rng, files)
    assert check(files) in ("refused", "torn", "whole", "empty")


def test_corruption_fuzzer_produces_both_rejections_and_recoveries() -> None:
    assert check(dict(template())) == "whole"
    outcomes = set()
    for seed in range(60):
        rng = random.Random(seed)
        files = dict(template())
        rng.choice((flip, zero, truncate))(rng, files)
        outcomes.add(check(files))
    assert {"refused", "whole"} <= outcomes


@given(data=st.binary(max_size=400))
@settings(max_examples=examples(100), deadline=None)
def test_invalid_payload_in_an_intact_frame_is_a_bad_record(data: bytes) -> None:
    try:
        unpack_records(data)
    except BadRecord:
        return


@given(seed=st.integers(0, 1 << 32))
@settings(max_examples=examples(100), deadline=None)
def test_invalid_state_is_a_bad_snapshot(seed: int) -> None:
    rng = random.Random(seed)
    encoded = bytearray(b"".join(encode_state(snapshot(8).state)))
    for _ in range(rng.randrange(1, 4)):
        offset = rng.randrange(len(encoded))
        encoded[offset : offset + rng.randrange(4)] = rng.randbytes(rng.randrange(4))
    try:
        decode_state(bytes(encoded))
    except BadSnapshot:
        return


@given(seed=st.integers(0, 1 << 32))
@settings(max_examples=examples(70), deadline=None)
def test_fuzzed_backup_file_is_rejected(seed: int) -> None:
    rng = random.Random(seed)
    encoded = b"".join(encode_saved(snapshot(8)))
    files = {"saved": encoded}
    rng.choice((flip, truncate, zero, cut_out, repeat, reorder, garbage))(rng, files)
    if files["saved"] == encoded:
        return
    with pytest.raises(CorruptLog) as error:
        decode_saved(files["saved"], "saved")
    assert 0 <= error.value.offset <= max(len(files["saved"]), len(encoded))


def append_until_it_fails(log: WriteAheadLog, index: int) -> int:
    """Return the last entry that was durable."""
    while True:
        try:
            log.append(None, [Entry(index + 1, 4, entry(index + 1).data)])
        except DiskFailed:
            return index
        index += 1


def test_crash_before_renaming_a_new_wal_segment_loses_no_entry(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def power_cut(*_: object) -> None:
        raise OSError(5, "power cut")

    log = WriteAheadLog(tmp_path, SEGMENT)
    log.recover()
    log.begin(None)
    index = 0
    with monkeypatch.context() as patch:
        while len(list(tmp_path.glob("*.seg"))) < 2:
            index += 1
            log.append(HardState(4, 1, index - 1), [Entry(index, 4, entry(index).data)])
        patch.setattr(os, "replace", power_cut)
        index = append_until_it_fails(log, index)
    log.close()
    log = WriteAheadLog(tmp_path, SEGMENT)
    contents = log.recover()
    assert contents is not None
    assert contents.entries[-1].index == index
    assert len(contents.segments) == 3
    log.begin(None)
    log.append(None, [Entry(index + 1, 4, entry(9).data)])
    log.close()
    (tmp_path / contents.segments[-1].path.name).unlink()
    log = WriteAheadLog(tmp_path, SEGMENT)
    with pytest.raises(CorruptLog, match="segment 3 is missing"):
        log.recover()
    log.close()
