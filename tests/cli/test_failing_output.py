"""Output that cannot be written never gives a traceback, or the exit code of a finding."""

import os
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.system, pytest.mark.linux("/dev/full and SIGPIPE")]

PASSES = "lab run abd --runs 1 --duration 1 --fault none --jobs 1"


def run(line, unbuffered="", **streams):
    command = [sys.executable, "-m", "kube_actors", *line.split()]
    environment = os.environ | {"PYTHONUNBUFFERED": unbuffered}
    streams = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE} | streams
    return subprocess.run(command, env=environment, text=True, check=False, timeout=60, **streams)


@pytest.mark.parametrize("line", [PASSES, "--help", "lab --help"])
def test_a_closed_pipe_ends_a_command_quietly(line):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as pipe:
        result = run(line, stdout=pipe)
    assert (result.returncode, result.stderr) == (141, "")


@pytest.mark.parametrize(
    ("line", "unbuffered"), [(PASSES, "1"), (f"{PASSES} --json", ""), ("--help", "")]
)
def test_output_to_a_full_disk_gives_a_one_line_error(line, unbuffered):
    with open("/dev/full", "wb") as full:
        result = run(line, unbuffered, stdout=full)
    last = result.stderr.splitlines()[-1]
    assert (result.returncode, result.stderr.lower().count("error")) == (2, 1), result.stderr
    assert last.startswith("error: ")
    assert last.endswith("No space left on device")


@pytest.mark.parametrize("line", [f"{PASSES} --json", "no-such-command"])
def test_an_error_that_cannot_be_printed_keeps_its_exit_code(line):
    with open("/dev/full", "wb") as full:
        assert run(line, stderr=full).returncode == 2
