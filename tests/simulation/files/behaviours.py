"""A table of file behaviours: a program that prints the name of each one that holds.

It needs a writable volume at /data, its part "part" at /etc/table/part, and a read-only volume with
the file "key" at /etc/table/config. The real kernel passes it too.
"""

import errno
import fcntl
import glob
import gzip
import io
import mmap
import os
import pickle
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import time
import traceback
from pathlib import Path

TABLE = []
behaviour = TABLE.append


def error_of(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno], error.filename
    return None


@behaviour
def rename_replaces_and_keeps_open_files(top):
    (top / "a").write_text("old")
    with open(top / "a") as old, open(top / "b", "w") as new:
        os.replace(top / "b", top / "a")
        new.write("new")
        assert old.read() == "old"
    assert ((top / "a").read_text(), os.listdir(top)) == ("new", ["a"])


@behaviour
def modes_of_open(top):
    for mode, data in (("xb", b"12345"), ("ab", b"6"), ("r+b", b"a")):
        with open(top / "f", mode) as file:
            file.write(data)
            assert (file.name, isinstance(file.raw, io.FileIO)) == (str(top / "f"), True)
    with open(top / "f", "a+", encoding="latin-1", newline="\r\n") as file:
        assert (file.tell(), file.mode, file.truncate(2)) == (6, "a+", 2)
        file.write("é\n")
    assert io.FileIO(top / "f").read() == b"a2\xe9\r\n"
    assert error_of(open, top / "f", "x") == ("EEXIST", str(top / "f"))


@behaviour
def descriptors(top):
    folder = os.open(top, os.O_RDONLY)
    number = os.open("f", os.O_RDWR | os.O_CREAT, dir_fd=folder)
    os.writev(number, [b"ab", b"cd"])
    os.pwrite(number, b"x", 1)
    os.ftruncate(number, 3)
    os.rename("f", "g", src_dir_fd=folder, dst_dir_fd=folder)
    os.fsync(folder)
    with os.fdopen(number, "r+b") as file, mmap.mmap(number, 0) as memory:
        memory[:1] = b"y"
        assert file.fileno() == number
    assert (os.listdir(folder), (top / "g").read_bytes()) == (["g"], b"yxc")


@behaviour
def links(top):
    os.symlink("/etc/table/config", top / "soft")
    (top / "a").write_text("1")
    os.link(top / "a", top / "hard")
    assert (top / "soft/key").read_text() == "value"
    assert (os.readlink(top / "soft"), os.stat(top / "a").st_nlink) == ("/etc/table/config", 2)


@behaviour
def trees(top):
    os.makedirs(top / "a/b")
    with gzip.open(top / "a/b/f.gz", "wb") as file:
        file.write(b"1")
    shutil.copytree(top / "a", top / "c")
    shutil.rmtree(top / "a")
    with tarfile.open(top / "t", "w") as archive:
        archive.add(top / "c", "c")
        assert archive.getnames() == ["c", "c/b", "c/b/f.gz"]
    assert glob.glob(f"{top}/**/*.gz", recursive=True) == [f"{top}/c/b/f.gz"]
    assert list(top.rglob("*.gz")) == [top / "c/b/f.gz"]
    assert [entry.path for entry in os.scandir(bytes(top / "c"))] == [bytes(top / "c/b")]
    assert error_of(os.rmdir, top / "c") == ("ENOTEMPTY", str(top / "c"))
    assert shutil.disk_usage(top).total
    assert {isinstance(entry, os.DirEntry) for entry in os.scandir(top)} == {True}
    assert pickle.loads(pickle.dumps([open, os.remove])) == [open, os.remove]


@behaviour
def working_directory(top):
    os.chdir(top)
    Path("module.py").write_text("ANSWER = 42")
    sys.path.append(str(top))
    assert (os.getcwd(), __import__("module").ANSWER) == (str(top), 42)
    assert Path("../../etc/table/config/key").read_text() == "value"


@behaviour
def times_follow_the_clock(top):
    (top / "a").write_text("1")
    (top / "b").touch()
    (top / "b").touch()
    sqlite3.connect(top / "c").execute("create table t (x)")
    for status in (top.stat(), *(entry.stat() for entry in os.scandir(top))):
        assert abs(status.st_mtime - time.time()) + abs(status.st_ctime - time.time()) < 600
    os.utime(top / "a", (5, 7))
    os.chmod(top / "a", 0o600)
    assert (os.path.getmtime(top / "a"), os.stat(top / "a").st_mode) == (7, 0o100600)


@behaviour
def read_only_volume(top):
    key = "/etc/table/config/key"
    assert error_of(open, key, "a") == error_of(os.remove, key) == ("EROFS", key)
    assert error_of(os.mkdir, key + "2") == ("EROFS", key + "2")
    assert not os.access(key, os.W_OK)
    os.makedirs("/etc/table/config", exist_ok=True)


@behaviour
def mount_points(top):
    Path("/etc/table/part/f").write_text("1")
    assert Path("/data/part/f").read_text() == "1"
    assert sorted(os.listdir("/etc/table")) == ["config", "part"]
    assert error_of(os.rename, "/data/part/f", "/tmp/f") == ("EXDEV", "/data/part/f")
    assert error_of(os.rmdir, "/data") == ("EBUSY", "/data")
    assert os.path.isfile("/etc/passwd")


@behaviour
def temporary_files(top):
    with tempfile.NamedTemporaryFile() as named, tempfile.TemporaryFile(dir=top) as unnamed:
        unnamed.write(b"1")
        unnamed.seek(0)
        assert (os.path.dirname(named.name), unnamed.read()) == ("/tmp", b"1")
    assert (os.path.exists(named.name), os.listdir(top)) == (False, [])


@behaviour
def locks(top):
    with open(top / "f", "w") as first, open(top / "f", "w") as second:
        fcntl.flock(first, fcntl.LOCK_EX)
        assert error_of(fcntl.flock, second, fcntl.LOCK_EX | fcntl.LOCK_NB) == ("EAGAIN", None)


@behaviour
def record_lock_outlasts_writes(top):
    number = os.open(top / "f", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(number, fcntl.LOCK_EX)
    with os.fdopen(number, "r+b", 0) as file:
        file.write(b"1")
        file.truncate(0)
        assert "POSIX" in Path(f"/proc/self/fdinfo/{number}").read_text()


@behaviour
def subprocesses_see_volumes(top):
    command = ["cat", "/etc/table/config/key"]
    assert subprocess.run(command, capture_output=True, check=False).stdout == b"value"


if __name__ == "__main__":
    for function in TABLE:
        directory = Path("/data", function.__name__)
        directory.mkdir()
        try:
            function(directory)
            print(function.__name__)
        except Exception:
            traceback.print_exc()
