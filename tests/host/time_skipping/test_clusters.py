"""Clusters with real pods on skipped time, started from the CLI, pytest and Python."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

import kube_actors
from kube_actors.host import skipping_obstacle

ROOT = Path(__file__).parents[3]
DRIFT = '''
import time

import pytest

POD = """
apiVersion: v1
kind: Pod
metadata: {name: clock}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: a, image: a, command: [sh, -c, "while sleep 10; do date +%s; done"]}]
"""


@pytest.mark.cluster(masters=1, nodes=1, runtime="process")
def test_drift(cluster):
    def readings():
        return list(map(int, cluster.run(cluster.cluster.client.pod("clock").logs).split()))

    cluster.apply(POD)
    cluster.wait_for("pod/clock", "Ready")
    with cluster.faults.clock_drift("pod/default/clock", 3) as handle:
        time.sleep(100)
        assert 27 <= len(readings()) <= 33
        assert 165 < readings()[-1] - time.time() < 215
    time.sleep(25)
    assert -15 < readings()[-1] - time.time() <= 0
    assert not handle.warnings
'''
TWO_WORKERS = """
import os, time
from pathlib import Path

def test_it():
    if os.environ["PYTEST_XDIST_WORKER"] == "gw0":
        Path("busy").touch()
        end = time.process_time() + 5
        while time.process_time() < end and not Path("slept").exists():
            pass
        assert Path("slept").exists(), "the other worker's sleep waited for this one"
    else:
        while not Path("busy").exists():
            time.sleep(1)
        time.sleep(100)
        Path("slept").touch()
"""


def python(*words, cwd):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    words = [sys.executable, "-m", *words]
    return subprocess.run(words, cwd=cwd, capture_output=True, text=True, timeout=500, check=False)


def skipped_s(text):
    return int(re.search(r"([\d,]+) s of idle time were skipped", text)[1].replace(",", ""))


@pytest.mark.system
def test_run_with_skip_idle_skips_the_commands_sleep_and_returns_its_exit_code(tmp_path):
    script = "SECONDS=0; sleep 120; echo $SECONDS; exit 7"
    done = python("kube_actors", "run", "--skip-idle", "--", "bash", "-c", script, cwd=tmp_path)
    assert done.returncode == 7, done.stderr
    assert 120 <= int(done.stdout) < 130
    assert skipped_s(done.stderr) > 60
    assert "real time" not in done.stderr


@pytest.mark.system
def test_clock_drift_of_a_real_pod_works_under_pytest_with_time_skipping(tmp_path):
    (tmp_path / "test_drift.py").write_text(DRIFT)
    done = python("pytest", "--kube-actors-skip-idle", "-p", "no:schemathesis", cwd=tmp_path)
    assert done.returncode == 0, done.stdout
    assert skipped_s(done.stdout) > 60


@pytest.mark.system
def test_an_xdist_worker_skips_time_while_another_worker_computes(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "test_two.py").write_text(TWO_WORKERS)
    options = "-p kube_actors -p xdist -n 2 --dist each --kube-actors-skip-idle"
    done = python("pytest", *options.split(), cwd=tmp_path)
    assert done.returncode == 0, done.stdout
    assert skipped_s(done.stdout.partition("kube-actors: gw1: ")[2]) > 90


@pytest.mark.system("runc", "crun")
def test_container_probes_and_termination_work_with_time_skipping(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBE_ACTORS_TEST_MODE", "runc namespaces,crun namespaces")
    options = ["--kube-actors-skip-idle", "-p", "no:cacheprovider", f"--basetemp={tmp_path}/t"]
    test = "tests/node/real/test_contract.py::test_it_is_probed_talked_to_and_asked_to_end"
    done = python("pytest", *options, test, cwd=ROOT)
    assert "2 passed" in done.stdout, done.stdout
    assert "real time" not in done.stdout


def test_enabling_both_virtual_time_and_skip_idle_is_an_error():
    async def main():
        raise AssertionError("it ran")

    with pytest.raises(ValueError, match="skip_idle is for real processes"):
        kube_actors.run(main, virtual_time=True, skip_idle=True)
