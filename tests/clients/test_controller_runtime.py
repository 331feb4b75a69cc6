"""A controller-runtime project's own `go test`, unchanged, under ``run --as envtest``."""

import re
import subprocess
import sys

import pytest

from tests.support.go_project import PROJECT, go_environment
from tests.support.namespaces import offline
from tests.support.programs import find_program

pytestmark = pytest.mark.system("go")


def test_an_envtest_suite_passes_and_its_waiting_is_skipped():
    go_test = [find_program("go"), "test", "-count=1", "-vet=off", "-v", "."]
    run = [sys.executable, "-m", "kube_actors", "run", "--as", "envtest", "--skip-idle", "--"]
    # As a Makefile would set it. Certificates allow for a clock that is off by a few minutes.
    variables = go_environment() | {"WARM_UP": "6m"}
    command = [*offline(), *run, "env", "KUBEBUILDER_ASSETS=/nowhere", *go_test]
    done = subprocess.run(
        command, cwd=PROJECT, env=variables, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("--- PASS") == 4
    assert int(re.search(r"(\d+) s of idle time were skipped", done.stderr)[1]) > 0
