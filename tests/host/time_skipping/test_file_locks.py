"""A wait for a file lock prevents clock jumps, unless the lock's holder is traced too."""

import subprocess
import sys

import pytest

from tests.host.time_skipping.driver import skipped

pytestmark = pytest.mark.system

LOCKS = """
import fcntl, os, signal, struct, sys, time

def take(kind, name="file", start=0, is_shared=False):
    descriptor = os.open(name, os.O_RDWR | os.O_CREAT)
    mode = fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX
    if kind == "flock":
        fcntl.flock(descriptor, mode)
    elif kind == "POSIX":
        os.lseek(descriptor, start, os.SEEK_SET)
        fcntl.lockf(descriptor, mode, 1, 0, os.SEEK_CUR)
    elif kind == "OFD":
        mode = fcntl.F_RDLCK if is_shared else fcntl.F_WRLCK
        fcntl.fcntl(descriptor, fcntl.F_OFD_SETLKW, struct.pack("hhqqq", mode, 0, start, 1, 0))
    return descriptor

def take_in_child(*arguments):
    if not (pid := os.fork()):
        signal.alarm(600)
        take(*arguments)
        os._exit(0)
    return pid
"""
RELEASE_ON_REQUEST = """
print(flush=True)
while not os.path.exists("request"):
    time.sleep(0.01)
time.sleep({})
"""


@pytest.fixture(autouse=True)
def _in_an_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def beside_a_holder(holder, script, release_s=0.3):
    """Run ``script`` beside an untraced process that exits once the file "request" exists."""
    code = f"{LOCKS}\n{holder}\n{RELEASE_ON_REQUEST.format(release_s)}"
    with subprocess.Popen([sys.executable, "-Sc", code], stdout=subprocess.PIPE) as outside:
        outside.stdout.readline()
        try:
            return skipped(script, LOCKS)
        finally:
            outside.kill()


@pytest.mark.parametrize(
    ("kind", "other_kind", "release_s"),
    [("flock", "POSIX", 2), ("POSIX", "flock", 0.3), ("OFD", "flock", 0.3)],
)
def test_time_is_not_skipped_while_waiting_for_a_file_lock_that_an_untraced_process_holds(
    kind, other_kind, release_s
):
    script = f"""
        take({kind!r}, "another file", 5), take({other_kind!r}, "file", 5), take("OFD", "file", 6)
        child = take_in_child({kind!r}, "file", 5)
        open("request", "w").close()
        print(os.waitpid(child, 0)[1])
    """
    lines, status = beside_a_holder(f"take({kind!r}, 'file', 5)", script, release_s)
    assert lines == ["0"]
    if release_s > 1:
        assert "waits for a file lock that a program outside holds" in status.notes[0]


def test_time_skipping_stops_once_only_an_untraced_process_holds_the_lock():
    script = """
        shared = take("POSIX", is_shared=True)
        child = take_in_child("POSIX")
        time.sleep(100)
        os.close(shared)
        open("request", "w").close()
        print(os.waitpid(child, 0)[1])
    """
    lines, status = beside_a_holder("take('POSIX', is_shared=True)", script)
    assert lines == ["0"]
    assert status.skipped_s > 90


def test_time_is_not_skipped_while_a_file_lease_is_being_broken():
    holder = (
        "signal.signal(signal.SIGIO, signal.SIG_IGN)\n"
        "fcntl.fcntl(take('none'), fcntl.F_SETLEASE, fcntl.F_WRLCK)"
    )
    script = """
        child = take_in_child("none")
        open("request", "w").close()
        print(os.waitpid(child, 0)[1])
    """
    assert beside_a_holder(holder, script)[0] == ["0"]


def test_time_is_skipped_while_waiting_for_a_file_lock_that_a_traced_process_holds():
    script = """
        pairs = [("flock", "flock"), ("POSIX", "POSIX"), ("OFD", "OFD"), ("POSIX", "OFD")]
        for number, (held, wanted) in enumerate(pairs):
            take(held, f"file{number}", 5)
            take_in_child(wanted, f"file{number}", 5)
        # The process that takes this lock ends, and leaves the lock with the shell.
        subprocess.Popen("exec 9>file; flock 9; flock file true & exec sleep 999", shell=True)
        time.sleep(100)
    """
    _, status = skipped(script, LOCKS)
    assert status.skipped_s > 90
    assert status.notes == []
