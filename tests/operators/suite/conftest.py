"""Runs ``kube-actors test`` in a directory that has the example operators and their suites."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.namespaces import offline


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
        command = [sys.executable, "-m", "kube_actors", "test", *words, "--json"]
        own = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "XDG_CACHE_HOME": str(tmp_path / ".cache")}
        done = subprocess.run(
            [*offline(), *command],
            cwd=directory,
            env={**variables, **own, **settings},
            capture_output=True,
            text=True,
            check=False,
        )
        return Done(done.returncode, done.stderr, json.loads(done.stdout or "{}"))

    return run
