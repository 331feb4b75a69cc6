"""Small programs behave the same in real time and on skipped time, and no wait ends early."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.host.time_skipping.driver import skipped
from tests.support.programs import find_program

PROGRAMS = Path(__file__).with_name("programs")
C = f"-w {PROGRAMS}/waits.c -o waits -pthread -lrt"
# Go compiles its runtime first. Collections, inlining and debug information are much of that.
GO = "GOGC=800 GOMAXPROCS=1 go build -gcflags='all=-l -dwarf=false' -ldflags=-w"
JAVAC = "javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC"
ROWS = {
    # The programs that it needs, the command that builds it, its own, and its number of waits.
    "C": ("gcc", f"gcc {C}", "./waits", 82),
    "C, static with musl": ("musl-gcc", f"musl-gcc -static {C}", "./waits", 82),
    "Python": ("sleep", "", f"{sys.executable} {PROGRAMS}/waits.py.txt", 10),
    "bash": ("bash", "", f"bash {PROGRAMS}/waits.sh", 7),
    "Node.js": ("node", "", f"node {PROGRAMS}/waits.js", 7),
    "Java": ("javac java", f"{JAVAC} -d . {PROGRAMS}/Waits.java", "java -XX:-UsePerfData Waits", 6),
    "Go": ("go", f"{GO} -o waits {PROGRAMS}/waits.go", "./waits", 5),
}
SKIPPED_UNIT_S = 60


def table(lines):
    rows = [line.split() for line in lines]
    return {row[0]: row[1] for row in rows}, {row[0]: float(row[2]) for row in rows}


@pytest.mark.parametrize(
    "language",
    [pytest.param(name, marks=pytest.mark.system(*row[0].split())) for name, row in ROWS.items()],
)
def test_each_kind_of_wait_lasts_as_long_with_time_skipping_as_in_real_time(
    language, tmp_path, monkeypatch
):
    needs, build, line, count = ROWS[language]
    directory = Path(find_program(needs.split()[0])).parent
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{directory}:{os.environ['PATH']}")
    monkeypatch.setenv("GOCACHE", f"{sys.prefix}/go-cache")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    subprocess.run(build, shell=True, check=True)
    real_unit_s = "1" if language.startswith("C") else "0.3"
    with subprocess.Popen([*line.split(), real_unit_s], stdout=subprocess.PIPE, text=True) as real:
        lines, status = skipped(f"subprocess.run({[*line.split(), str(SKIPPED_UNIT_S)]})")
        expected, real_lengths = table(real.communicate()[0].splitlines())
    outcomes, lengths = table(lines)
    assert len(expected) == count
    assert outcomes == expected
    assert {name: units for name, units in real_lengths.items() if units < 0.95} == {}
    assert {name: units for name, units in lengths.items() if not 0.999 < units < 1.2} == {}
    assert status.skipped_s > count * SKIPPED_UNIT_S / 2
    assert status.notes == []


@pytest.mark.system
def test_time_skipping_does_not_fire_a_timeout_before_an_earlier_kernel_timer():
    words = [sys.executable, "-S", f"{PROGRAMS}/kernel_timers.py.txt"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as real:
        lines, _ = skipped(f"subprocess.run({words})")
        expected = real.communicate()[0].splitlines()
    assert len(expected) == 12
    assert lines == expected
