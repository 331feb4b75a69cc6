"""What is kept is its owner's from the moment it exists, whatever the umask of the process."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from kube_actors.serialization import make_private_directory, private_opener, write_private


@pytest.fixture(params=[0o000, 0o022, 0o077])
def umask(request: pytest.FixtureRequest) -> Iterator[int]:
    before = os.umask(request.param)
    yield request.param
    os.umask(before)


def mode(path: Path) -> int:
    return stat.S_IMODE(path.lstat().st_mode)


def test_directories_and_files_are_made_for_their_owner(tmp_path: Path, umask: int) -> None:
    make_private_directory(tmp_path / "a" / "b")
    write_private(tmp_path / "a" / "b" / "file", b"x")
    with open(tmp_path / "a" / "log", "ab", opener=private_opener) as file:
        file.write(b"y")
    assert [mode(tmp_path / name) for name in ("a", "a/b", "a/b/file", "a/log")] == [
        0o700, 0o700, 0o600, 0o600,
    ]  # fmt: skip


def test_no_mode_is_mended_after_the_fact(
    tmp_path: Path, umask: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refused(*args: object, **options: object) -> None:
        raise AssertionError("a mode that is mended has a race")

    for name in ("chmod", "fchmod", "umask"):
        monkeypatch.setattr(os, name, refused)
    make_private_directory(tmp_path / "a")
    write_private(tmp_path / "a" / "file", b"x")
    assert mode(tmp_path / "a" / "file") == 0o600
    monkeypatch.undo()


def test_a_file_that_others_could_read_is_replaced_not_written_into(tmp_path: Path) -> None:
    path, elsewhere = tmp_path / "file", tmp_path / "elsewhere"
    path.write_text("old")
    path.chmod(0o644)
    elsewhere.write_text("kept")
    (tmp_path / "file.new").symlink_to(elsewhere)
    with path.open("rb") as reader:
        write_private(path, b"new")
        assert reader.read() == b"old"
    assert (path.read_bytes(), mode(path)) == (b"new", 0o600)
    assert elsewhere.read_text() == "kept"


def test_a_directory_that_is_there_keeps_its_mode_and_a_file_in_its_place_is_said(
    tmp_path: Path,
) -> None:
    (tmp_path / "open").mkdir(mode=0o755)
    make_private_directory(tmp_path / "open")
    assert mode(tmp_path / "open") == 0o755
    (tmp_path / "file").write_text("")
    with pytest.raises(NotADirectoryError):
        make_private_directory(tmp_path / "file")


def test_what_cannot_be_written_leaves_no_trace(tmp_path: Path) -> None:
    (tmp_path / "taken").mkdir()
    with pytest.raises(OSError, match="taken"):
        write_private(tmp_path / "taken", b"x")
    assert [each.name for each in tmp_path.iterdir()] == ["taken"]
