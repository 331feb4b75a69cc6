"""The GitHub workflow, as far as it can be checked without GitHub."""

import re
import subprocess
from pathlib import Path

import pytest

from tests.support.programs import find_program

ROOT = Path(__file__).parents[1]
WORKFLOW = ROOT / ".github" / "workflows" / "test.yml"


@pytest.mark.system("actionlint")
def test_actionlint_accepts_the_workflow():
    command = [find_program("actionlint"), WORKFLOW]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


def test_the_workflow_calls_only_targets_of_the_makefile():
    called = " ".join(re.findall(r"run: make (.*)", WORKFLOW.read_text("utf-8"))).split()
    targets = re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE)
    assert {"demo", "test"} <= set(called) <= set(targets)
