"""``kube-actors keep`` and ``reset``: the documented ``conftest.py``, recovery, and refusals."""

import os
import subprocess
import sys
from functools import partial
from pathlib import Path

import anyio
import pytest
from click.testing import CliRunner

from kube_actors import Cluster, FaultRule
from kube_actors.actor import DeadlineExceeded
from kube_actors.apiserver.auth import kubeconfig
from kube_actors.cli import main
from kube_actors.cluster import write_kubeconfig
from kube_actors.cluster.kind_replacement import Resets
from tests.cluster.programs.harness import pod
from tests.examples.manual import read_blocks
from tests.support.programs import KUBECTL, find_program

pytestmark = pytest.mark.anyio

RUN = (sys.executable, "-m", "kube_actors", "run", "--runtime", "simulated")
SUITE = """
import subprocess, sys
import pytest

def shell(command):
    return subprocess.check_output(command, shell=True, text=True)

@pytest.mark.parametrize("_", range(2))
def test_begins_with_the_kept_objects_and_no_faults(_):
    assert sys.version_info < (3, 14)
    assert shell("kubectl get configmaps -o name").split() == [
        "configmap/kept", "configmap/kube-root-ca.crt"
    ]
    shell("kubectl create configmap a && kubectl delete configmap kept")
    shell("kube-actors chaos api add status && kube-actors chaos inject kill master/1")
"""


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}


async def config_maps(cluster):
    found = await cluster.client.items("configmaps", "default")
    return {each["metadata"]["name"] for each in found} - {"kube-root-ca.crt"}


def older_python():
    for python in filter(None, (find_program(f"python3.{minor}") for minor in range(8, 14))):
        command = [python, "-E", "-c", "import pytest"]
        if subprocess.run(command, capture_output=True, check=False).returncode == 0:
            return python
    return pytest.skip("no Python before 3.14 has pytest: see .ci/programs")


@pytest.mark.system("kubectl")
def test_documented_conftest_resets_the_cluster_for_a_suite_on_an_older_python(tmp_path):
    for block in read_blocks():
        if block.page == "run-reference.md" and block.file:
            (tmp_path / block.file).write_text(block.text)
    (tmp_path / "test_isolation.py").write_text(SUITE)
    (tmp_path / "kept.yaml").write_text(repr(config_map("kept")))
    # The suite's modules must not shadow those of the command.
    (tmp_path / "own").mkdir()
    (tmp_path / "own" / "click.py").write_text("raise ImportError")
    suite = ["env", f"PYTHONPATH={tmp_path / 'own'}", older_python(), "-m", "pytest"]
    environment = os.environ | {"PATH": os.pathsep.join([str(Path(KUBECTL).parent), os.defpath])}
    command = [*RUN, "-f", "kept.yaml", "--", *suite]
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )
    assert (done.returncode, "3 passed" in done.stdout) == (0, True), done.stdout + done.stderr


@pytest.mark.parametrize(
    "inject",
    [
        lambda faults: faults.kill("master/*"),
        lambda faults: faults.kill("master/leader"),
        lambda faults: faults.kill("node/*"),
        lambda faults: faults.pause("master/*"),
        lambda faults: faults.partition("node/node-1"),
        lambda faults: faults.drain("node/node-1"),
        lambda faults: faults.inject(FaultRule("status")),
    ],
    ids=["masters", "leader", "nodes", "pause", "partition", "drain", "api"],
)
async def test_reset_heals_faults_and_leaves_a_working_cluster(inject):
    async with Cluster(3, 1, runtime="simulated", listen=None, seed=1) as cluster:
        resets = Resets(cluster)
        await cluster.client.apply([config_map("kept"), pod("kept")])
        await cluster.wait_for("pod/kept", "Ready")
        await resets.answer("keep")
        await cluster.client.apply([config_map("new"), pod("new")])
        await cluster.client.delete("configmaps", "kept")
        inject(cluster.faults)
        await anyio.sleep(90)
        await resets.answer("reset")
        assert (len(cluster.faults.active), await config_maps(cluster)) == (0, {"kept"})
        assert [each["metadata"]["name"] for each in await cluster.client.items("pods")] == ["kept"]
        scheduled = pod("next")
        del scheduled["spec"]["nodeName"]
        await cluster.client.create(scheduled)
        for name in ("kept", "next"):
            await cluster.wait_for(f"pod/{name}", "Ready", timeout_s=40)


async def test_reset_before_keep_and_keep_during_a_fault_are_refused():
    async with Cluster(1, 1, runtime="simulated", listen=None) as cluster:
        resets, fault = Resets(cluster), cluster.faults.kill("node/*")
        with pytest.raises(ValueError, match=r"has kill.*run `kube-actors chaos heal` first"):
            await resets.answer("keep")
        with pytest.raises(ValueError, match="run `kube-actors keep` first"):
            await resets.answer("reset")
        assert list(cluster.faults.active) == [fault]


async def test_reset_that_cannot_finish_says_what_it_waited_for():
    async with Cluster(1, 0, listen=None) as cluster:
        resets = Resets(cluster)
        await resets.answer("keep")
        await cluster.faults.machines["master/1"].supervisor.stop("apiserver/1")
        with pytest.raises(DeadlineExceeded, match="after 50 s it still waited for the masters"):
            await resets.answer("reset")


@pytest.mark.system
def test_cluster_with_a_data_directory_is_never_reset(tmp_path):
    script = "kube-actors keep; echo $?; kube-actors reset; echo $?"
    command = [*RUN, "--data-dir", str(tmp_path), "--", "sh", "-c", script]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["2", "2"]
    assert done.stderr.count("a reset would delete them for good") == 2


@pytest.mark.system
@pytest.mark.real_time
async def test_reset_is_refused_for_an_embedded_cluster_and_for_other_users(tmp_path):
    async def reset(path):
        invoke = partial(CliRunner().invoke, main, ["reset", "--kubeconfig", str(path)])
        result = await anyio.to_thread.run_sync(invoke)
        return result.exit_code, result.stderr

    async with Cluster(1, 0) as cluster:
        code, error = await reset(cluster.write_kubeconfig(tmp_path / "admin"))
        assert (code, "only a cluster that `kube-actors run`" in error) == (2, True)
        other = kubeconfig(cluster.url, cluster.keys.authority.certificate_pem, token="other")
        code, error = await reset(write_kubeconfig(tmp_path / "other", other))
        assert (code, "for administrators only" in error) == (3, True)
