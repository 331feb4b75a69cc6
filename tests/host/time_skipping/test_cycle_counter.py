"""A program that keeps time by the cycle counter sees the skipped time, or holds the clock."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.host.time_skipping.driver import skipped
from tests.programs import find_program

pytestmark = pytest.mark.system("gcc")

PROGRAMS = Path(__file__).with_name("programs")
WITHOUT_RIGHTS = ("setpriv", "--bounding-set=-sys_admin,-checkpoint_restore")


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def build(*options, name="cycles"):
    command = [find_program("gcc"), "-w", PROGRAMS / "cycles.c", "-o", name, "-pthread", "-ldl"]
    subprocess.run([*command, *options], check=True)


def table(lines):
    rows = [line.split() for line in lines]
    return {row[0]: row[1] for row in rows}, {row[0]: float(row[2]) for row in rows}


@pytest.mark.parametrize("options", ["-O0", "-O2 -s -no-pie -Wl,-z,noseparate-code"])
def test_each_read_measures_a_sleep_as_in_real_time(options):
    build(*options.split())
    build("-DLIBRARY", "-shared", name="kept.so")
    for copy in ("real.so", "skipped.so"):
        shutil.copy("kept.so", copy)
    # Root could open even a deleted library.
    prefix = WITHOUT_RIGHTS if os.geteuid() == 0 and shutil.which("setpriv") else ()
    words = ["./cycles", "1", "./kept.so", "./real.so"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as real:
        script = "subprocess.run(['./cycles', '60', './kept.so', './skipped.so'])"
        lines, status = skipped(script, prefix=prefix)
        expected, real_lengths = table(real.communicate()[0].splitlines())
    outcomes, lengths = table(lines)
    assert len(expected) == 16
    assert outcomes == expected
    assert {name: units for name, units in real_lengths.items() if units < 0.99} == {}
    assert {name: units for name, units in lengths.items() if not 0.99 < units < 1.1} == {}
    assert status.skipped_s > 16 * 55
    assert status.notes == []


def test_two_million_reads_are_quick_and_never_step_back():
    build("-O2")
    (line,), status = skipped("subprocess.run(['./cycles', '1000'])")
    steps_back, cpu_s = map(float, line.split())
    assert steps_back == 0
    assert cpu_s < 1  # A trap at each would take many seconds.
    assert status.skipped_s > 900


def test_a_read_without_room_for_a_jump_holds_the_clock_and_is_named():
    build("-DCRAMPED")
    lines, status = skipped("""
        subprocess.run(["./cycles", "2"], stdout=subprocess.DEVNULL)
        print(time_skipping.skipping_status().skipped_s)
        time.sleep(1000)
    """)
    assert lines == ["0.0"]
    assert status.skipped_s > 900
    assert status.notes == [
        "some waiting was in real time: the cycle counter of cycles cannot be shifted in cycles"
    ]
