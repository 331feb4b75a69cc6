"""The examples of the last release run unchanged. They come from the repository's history."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.compat.conftest import RELEASES
from tests.fork_server import preloaded_python

ROOT = Path(__file__).parents[2]
PYTEST = ["-m", "pytest", "-q", "-p", "no:cacheprovider", "-k", "not trio"]
"""Today's examples run on trio too."""


def git(*args):
    return subprocess.run(["git", *args], cwd=ROOT, capture_output=True, check=True).stdout


@pytest.mark.system("git", "tar")
def test_the_examples_of_the_last_release_run_unchanged(tmp_path):
    release = RELEASES[-1]
    try:
        archive = git("archive", release, "examples")
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"commit {release} is not here: this needs a clone with its history")
    subprocess.run(["tar", "-x", "-C", str(tmp_path)], input=archive, check=True)
    programs = sorted((tmp_path / "examples").rglob("*.py"))
    assert programs
    operators, tests = [], []
    for path in programs:
        today = ROOT / path.relative_to(tmp_path)
        if today.exists() and today.read_bytes() == path.read_bytes():
            continue  # the tests of today's examples run it
        if path.name.endswith("_test.py"):
            tests.append(path)
            continue
        if path.parent.name == "operators":
            # These wait for a cluster when they are run; their imports and definitions must work.
            operators.append(path.stem)
            continue
        if path.parent.name in ("src", "my_operator"):
            # These run in pods, for ever, and import nothing from kube_actors.
            command = ["-m", "py_compile", str(path)]
        else:
            command = [str(path)]
        run(command, path.parent)
    if tests:
        run([*PYTEST, *tests], tmp_path / "examples")
    if operators:
        run(["-c", f"import {', '.join(operators)}"], tmp_path / "examples" / "operators")


def run(command, directory):
    python = sys.executable if command[0] == "-c" else preloaded_python()
    done = subprocess.run(
        [python, *command], cwd=directory, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
