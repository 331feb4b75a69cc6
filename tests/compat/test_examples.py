"""The examples of every release run unchanged. They come from the repository's history."""

import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest

from tests.compat.conftest import RELEASES

ROOT = Path(__file__).parents[2]


def git(*args):
    return subprocess.run(["git", *args], cwd=ROOT, capture_output=True, check=True).stdout


def unchanged_in_next_release(release):
    successor = dict(pairwise(RELEASES)).get(release)
    if successor is None:
        return set()
    files = git("ls-tree", "-r", "--name-only", release, "examples").decode().split()
    changed = git("diff", "--name-only", "--no-renames", release, successor, "--", "examples")
    return set(files) - set(changed.decode().split())


@pytest.mark.system("git", "tar")
@pytest.mark.parametrize("release", RELEASES)
def test_the_examples_of_a_release_run_unchanged(release, tmp_path):
    try:
        archive = git("archive", release, "examples")
    except (OSError, subprocess.CalledProcessError):
        pytest.skip(f"commit {release} is not here: this needs a clone with its history")
    subprocess.run(["tar", "-x", "-C", str(tmp_path)], input=archive, check=True)
    programs = sorted((tmp_path / "examples").rglob("*.py"))
    assert programs
    unchanged = unchanged_in_next_release(release)
    operators = []
    for path in programs:
        if path.relative_to(tmp_path).as_posix() in unchanged:
            continue  # that release's test runs it
        today = ROOT / path.relative_to(tmp_path)
        if today.exists() and today.read_bytes() == path.read_bytes():
            continue  # the tests of today's examples run it
        if path.name.endswith("_test.py"):
            command = ["-m", "pytest", "-q", "-p", "no:cacheprovider", str(path)]
        elif path.parent.name == "operators":
            # These wait for a cluster when they are run; their imports and definitions must work.
            operators.append(path.stem)
            continue
        elif path.parent.name in ("src", "my_operator"):
            # These run in pods, for ever, and import nothing from kube_actors.
            command = ["-m", "py_compile", str(path)]
        else:
            command = [str(path)]
        run(command, path.parent)
    if operators:
        run(["-c", f"import {', '.join(operators)}"], tmp_path / "examples" / "operators")


def run(command, directory):
    done = subprocess.run(
        [sys.executable, *command], cwd=directory, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
