"""The tar file of a volume has its files as they are, and its operations with the lost ones."""

import os
import tarfile
from random import Random

import pytest

from kube_actors.simulation.files.fuse import archive
from kube_actors.simulation.files.journal import Journal

pytestmark = pytest.mark.linux("holes in files")


@pytest.fixture
def volume(tmp_path, monkeypatch):
    (root := tmp_path / "volume").mkdir()
    monkeypatch.chdir(root)
    return root


def test_holes_links_and_modes_are_saved_and_holes_take_no_space(volume, tmp_path):
    (volume / "empty").mkdir(0o700)
    with (volume / "log").open("wb") as log:
        for offset in (1 << 20, 3 << 20):
            os.pwrite(log.fileno(), b"data", offset)
        log.truncate((8 << 20) + 1)
    os.link("log", "twin")
    os.symlink("/etc/passwd", "way")
    archive.save_archive(str(saved := tmp_path / "saved"), ["one"])
    assert saved.stat().st_blocks * 512 < 1 << 20
    with tarfile.open(saved) as tar:
        assert tar.extractfile("operations.txt").read() == b"one\n"
        assert tar.extractfile("files/twin").read() == (volume / "log").read_bytes()
        assert tar.getmember("files/empty").mode == 0o700
        assert tar.getmember("files/way").linkname == "/etc/passwd"


def test_only_the_operations_of_a_volume_above_the_limit_are_saved(volume, tmp_path):
    (volume / "large").touch()
    os.truncate("large", archive.VOLUME_BYTES_MAX + 1)
    archive.save_archive(str(tmp_path / "saved"), [])
    with tarfile.open(tmp_path / "saved") as tar:
        assert tar.getnames() == ["operations.txt"]


def test_a_copy_leaves_the_running_volumes_their_space(volume, tmp_path, monkeypatch):
    (volume / "log").write_bytes(b"x" * 1000)
    monkeypatch.setattr(archive, "_free_bytes", lambda path: 2000)
    archive.save_archive(str(tmp_path / "saved"), [])
    with tarfile.open(tmp_path / "saved") as tar:
        assert tar.getnames() == ["operations.txt"]


@pytest.mark.parametrize(
    ("survivors", "marks"),
    [("none", ["LOST"] * 3), ("names", ["", "LOST", "LOST"]), ("torn", ["", "", "PART"])],
)
def test_the_history_marks_what_a_power_cut_has_undone(volume, survivors, marks):
    (volume / "log").write_bytes(b"x" * 5000)
    journal = Journal()
    journal.create("/log")
    journal.write("/log", 0, 10, b"", 0)
    journal.write("/log", 10, 4990, b"", 10)
    journal.lose_changes(volume, Random(0), survivors)
    assert [line[:4].strip() for line in journal.history.lines()] == marks
