"""The writer's streaming and directory forms. ``tests/test_outputs.py`` has its callers."""

import errno
import os
from pathlib import Path

import pytest

from kube_actors.serialization import (
    ANY_FILE,
    EMPTY_FILE,
    OutputError,
    check_output,
    open_output,
    output_directory,
    output_files,
    output_kinds,
    write_output,
)


def test_a_block_can_verify_what_it_wrote_and_abort(tmp_path):
    path = write_output(tmp_path / "file", "old", ANY_FILE)

    def write():
        with open_output(path, ANY_FILE) as file:
            file.write(b"new")
            file.seek(0)
            raise KeyboardInterrupt(file.read())

    with pytest.raises(KeyboardInterrupt, match="new"):
        write()
    assert (os.listdir(tmp_path), path.read_text()) == (["file"], "old")


def test_two_writers_at_once_do_not_mix(tmp_path):
    path = tmp_path / ("n" * 255)
    with open_output(path, ANY_FILE) as first:
        first.write(b"first")
        assert write_output(path, "the second", ANY_FILE).read_text() == "the second"
    assert (os.listdir(tmp_path), path.read_text()) == ([path.name], "first")


def test_a_file_that_appears_during_the_block_is_kept(tmp_path):
    path = tmp_path / "file"
    with pytest.raises(FileExistsError, match="is not empty"), open_output(path, EMPTY_FILE):
        path.write_text("theirs")
    assert (os.listdir(tmp_path), path.read_text()) == (["file"], "theirs")


def test_redirected_standard_output_is_continued_not_truncated(capfd):
    print("before")
    write_output("/dev/stdout", "content\n", EMPTY_FILE, private=True)
    assert capfd.readouterr().out == "before\ncontent\n"


def test_a_replaced_file_keeps_its_owner_and_mode(tmp_path):
    path = write_output(tmp_path / "file", "old", ANY_FILE)
    owner = (os.geteuid() or 1234, os.getegid() or 1234)
    os.chown(path, *owner)
    path.chmod(0o660)
    status = write_output(path, "new", ANY_FILE).stat()
    assert (status.st_uid, status.st_gid, status.st_mode & 0o777) == (*owner, 0o660)


def test_a_file_in_a_read_only_directory_is_written_in_place(tmp_path, monkeypatch):
    path = write_output(tmp_path / "file", "older", ANY_FILE)
    monkeypatch.setattr(os, "access", lambda asked, mode: asked != tmp_path)
    with path.open() as reader:
        write_output(path, "new", ANY_FILE, private=True)
        assert (reader.read(), path.stat().st_mode & 0o777) == ("new", 0o600)


@pytest.mark.parametrize("name", [".", "file/below", "loop", "a\0b", "n" * 256, "/dev/fd/987"])
def test_the_check_finds_an_unusable_path_and_creates_nothing(tmp_path, name):
    (tmp_path / "file").touch()
    (tmp_path / "loop").symlink_to("loop")
    check_output(tmp_path / "missing/parents/file", ANY_FILE)
    with pytest.raises(OutputError, match="cannot write /"):
        check_output(tmp_path / name, ANY_FILE)
    assert sorted(os.listdir(tmp_path)) == ["file", "loop"]


@pytest.mark.parametrize("before", ["absent", "empty", "link", "working directory"])
def test_a_directory_is_whole_or_absent(tmp_path, monkeypatch, before):
    path = tmp_path / "data"
    if before == "link":
        path.symlink_to("elsewhere")
    elif before != "absent":
        path.mkdir()
    if before == "working directory":
        monkeypatch.chdir(path)
        path = Path()

    def fill(*names):
        with output_directory(path, private=True) as staged:
            for name in names:
                (staged / name).touch()

    entries = set(tmp_path.rglob("*"))
    with pytest.raises(OutputError):
        fill("a", "missing/b")
    assert set(tmp_path.rglob("*")) == entries
    fill("a", "b")
    with pytest.raises(OutputError, match="not empty"):
        fill("c")
    assert sorted(os.listdir(path)) == ["a", "b"]
    assert path.is_symlink() == (before == "link")


def test_a_file_written_in_place_survives_a_full_disk(tmp_path, monkeypatch):
    def sync(descriptor):
        if os.fstat(descriptor).st_size > len("old"):
            raise OSError(errno.ENOSPC, "full")

    path = write_output(tmp_path / "file", "old", ANY_FILE)
    monkeypatch.setattr(output_files, "mount_points", lambda: [str(path)])
    monkeypatch.setattr(output_files, "sync_file", sync)
    with pytest.raises(OutputError, match="full"):
        write_output(path, "longer", ANY_FILE)
    assert path.read_text() == "old"
    assert write_output(path, "a", ANY_FILE).read_text() == "a"


def test_a_foreign_file_in_a_standard_format_is_not_ours(tmp_path):
    text = '{"traceEvents":[{"ph":"M","pid":1,"name":"process_name"}]}'
    with pytest.raises(FileExistsError):
        check_output(write_output(tmp_path / "file", text, ANY_FILE), output_kinds.PERFETTO)
