"""Benchmarks of the start-up time of ``kube-actors run`` and of the pytest fixtures."""

import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.harness.compared.costs import Costs, seconds_of
from benchmarks.harness.compared.servers import KUBE_ACTORS, Ours, Side

_TESTS = """
import pytest

OBJECT = {{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {{"name": "a"}}}}

@pytest.mark.parametrize("number", range({count}))
def test_blocking(cluster, number):
    cluster.create(OBJECT)
    assert cluster.get("configmaps", "a")

@pytest.mark.asyncio
@pytest.mark.parametrize("number", range({count}))
async def test_async(async_cluster, number):
    await async_cluster.client.create(OBJECT)
    assert await async_cluster.client.get("configmaps", "a")
"""
_CLOCK = """
import time

ends_s = []

def pytest_runtest_logfinish():
    ends_s.append(time.perf_counter())

def pytest_sessionfinish():
    with open("each_s", "w") as file:
        print((ends_s[-1] - ends_s[0]) / max(1, len(ends_s) - 1), file=file)
"""
_RUN, _PYTEST = "run -- true", "pytest with one test, on the fixture cluster"


def commands(side: Side, smoke: bool) -> Costs:
    """Time ``run -- true`` and a one-test pytest run; for Kubernetes, the API server's start."""
    if isinstance(side, Ours):
        flags = ["--runtime", "simulated"] if smoke else []
        command = [*KUBE_ACTORS, "run", *flags, "--", "true"]
        return {
            _RUN: (seconds_of(lambda: subprocess.run(command, check=True)), "s"),
            _PYTEST: (seconds_of(lambda: further_test_s("test_blocking", 1)), "s"),
        }
    began_s = time.perf_counter()
    with side.api():
        return dict.fromkeys((_RUN, _PYTEST), (time.perf_counter() - began_s, "s"))


def further_test_s(name: str, count: int) -> float:
    """Run a small test ``count`` times in one pytest; return the mean time after the first."""
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "test_it.py").write_text(_TESTS.format(count=count))
        Path(directory, "conftest.py").write_text(_CLOCK)
        plugins = ["--disable-plugin-autoload", "-p", "kube_actors", "-p", "asyncio"]
        command = [sys.executable, "-m", "pytest", "-q", *plugins, f"test_it.py::{name}"]
        done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
        if done.returncode:
            raise RuntimeError(done.stdout + done.stderr)
        return float(Path(directory, "each_s").read_text())
