"""Runs ``kube-actors test`` in a directory that has the example operators and their suites."""

import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.fork_server import offline_module
from tests.support.quick_pytest import QUICK_PYTEST


class Done(NamedTuple):
    code: int
    output: str
    data: dict

    def command_after(self, label):
        """Return the words after `kube-actors test` in a command that the output suggests."""
        return shlex.split(re.search(rf"{label}.*:\s+kube-actors test (.*)", self.output)[1])


@pytest.fixture
def search(tmp_path):
    for name in ("project.py", "task_project.py"):
        shutil.copy(Path(__file__).with_name(name), tmp_path)

    def run(*words, directory=tmp_path, variables=os.environ, **settings):
        # While one worker confirms a finding, a second would only use up processor time.
        words = words if "--jobs" in words else (*words, "--jobs", "1")
        own = QUICK_PYTEST | {"XDG_CACHE_HOME": str(tmp_path / ".cache")}
        done = subprocess.run(
            [*offline_module("kube_actors"), "test", *words, "--json"],
            cwd=directory,
            env={**variables, **own, **settings},
            capture_output=True,
            text=True,
            check=False,
        )
        return Done(done.returncode, done.stderr, json.loads(done.stdout or "{}"))

    return run
