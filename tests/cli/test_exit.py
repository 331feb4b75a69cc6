"""A command exits without collecting garbage, unless that would lose what a user's code wrote."""

import subprocess
import sys

import pytest

PROGRAM = """
import atexit, gc, sys
from kube_actors.cli import main

atexit.register(lambda: print("frozen:", gc.get_freeze_count() > 10_000))
file = open("log", "w")
file.write("kept")
if sys.argv.pop() == "True":
    file.close()
main()
"""


@pytest.mark.system
@pytest.mark.parametrize("closed", [True, False])
def test_the_last_collections_are_skipped_unless_a_file_is_open(closed, tmp_path):
    command = [sys.executable, "-c", PROGRAM, "--help", str(closed)]
    assert f"frozen: {closed}" in subprocess.check_output(command, cwd=tmp_path, text=True)
