"""What the fault ``disk-corrupt`` does to a file."""

import os
from pathlib import Path
from random import Random

import pytest

from kube_actors.simulation.files import Undone, damage_file

DATA = b"data" * 25
PREALLOCATED = DATA + bytes(3 << 19)


def stored(path: Path, content: bytes, mtime_s: int = 1000) -> Path:
    path.write_bytes(content)
    os.utime(path, (mtime_s, mtime_s))
    return path


@pytest.mark.parametrize("seed", range(3))
def test_exactly_the_reported_byte_has_one_bit_flipped(tmp_path, seed):
    file = stored(tmp_path / "log", PREALLOCATED)
    undone = damage_file([file], Random(seed), truncate=False)
    assert undone == Undone(str(file), "flipped bit", undone.offset, 1)
    assert undone.offset < len(DATA)
    assert file.stat().st_mtime == 1000
    damaged = bytearray(file.read_bytes())
    assert (damaged[undone.offset] ^ DATA[undone.offset]).bit_count() == 1
    damaged[undone.offset] = DATA[undone.offset]
    assert damaged == PREALLOCATED


@pytest.mark.parametrize("seed", range(3))
def test_a_truncation_cuts_off_data_and_not_only_preallocated_zeros(tmp_path, seed):
    file = stored(tmp_path / "log", PREALLOCATED)
    undone = damage_file([file], Random(seed), truncate=True)
    assert undone == Undone(str(file), "tail", undone.offset, len(PREALLOCATED) - undone.offset)
    assert undone.offset < len(DATA)
    assert file.read_bytes() == DATA[: undone.offset]


def test_files_without_data_are_not_damaged(tmp_path):
    files = [stored(tmp_path / "empty", b""), stored(tmp_path / "zeros", bytes(100))]
    assert damage_file(files, Random(0), truncate=True) is None
    assert files[1].read_bytes() == bytes(100)


def test_the_damage_goes_to_the_five_newest_files_with_data(tmp_path):
    files = [stored(tmp_path / str(age), DATA if age else b"", 1000 - age) for age in range(8)]
    hits = {Path(damage_file(files, Random(seed), truncate=False).path) for seed in range(30)}
    assert hits == set(files[1:6])
