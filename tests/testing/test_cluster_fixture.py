"""The fixture ``cluster`` as an ordinary, synchronous test uses it, and how it is made new."""

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from kubernetes import client, config

from kube_actors.api import StatusError
from kube_actors.cluster import AlreadyRunning, NotRunning
from kube_actors.testing import BlockingCluster
from tests.fork_server import preloaded_pytest
from tests.support.programs import KUBECTL
from tests.testing.suites import outcome, run_suite

pytestmark = pytest.mark.real_time

WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: any}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: mine}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: held, namespace: mine, finalizers: [example.com/never]}
"""


def objects(cluster: BlockingCluster) -> dict[str, Any]:
    """What there is of the kinds that a test changes, by path; without what time changes."""
    found = {}
    for kind in ("pods", "replicasets", "deployments", "namespaces", "configmaps", "services"):
        for item in cluster.items(kind):
            meta = item["metadata"]
            found[f"{kind}/{meta.get('namespace')}/{meta['name']}"] = meta["uid"]
    found["labels"] = cluster.get("node", "node-1")["metadata"]["labels"]
    return found


@pytest.mark.parametrize("again", range(3))
def test_each_test_begins_with_what_every_cluster_has(cluster: BlockingCluster, again: int) -> None:
    assert cluster.items("pods") == cluster.items("deployments") == []
    assert {each["metadata"]["name"] for each in cluster.items("namespaces")}.isdisjoint({"mine"})
    cluster.apply(WEB)
    cluster.wait_for("deployment/web", "Available", timeout_s=120)


@pytest.mark.system
def test_everything_is_taken_back_while_controllers_are_at_work(cluster: BlockingCluster) -> None:
    before = objects(cluster)
    for _ in range(5):
        cluster.apply(WEB)
        cluster.delete("configmap", "kube-root-ca.crt", "default")
        node = cluster.get("node", "node-1")
        node["metadata"]["labels"]["mine"] = "yes"
        cluster.run(cluster.cluster.client.update, node)
        cluster.reset()
        assert objects(cluster) == before


@pytest.mark.system
def test_the_official_client_uses_it(cluster: BlockingCluster, kubeconfig: Path) -> None:
    assert os.environ["KUBECONFIG"] == str(kubeconfig)
    core = client.CoreV1Api(config.new_client_from_config(str(kubeconfig)))
    core.create_namespaced_config_map("default", {"metadata": {"name": "a"}, "data": {"x": "1"}})
    assert cluster.get("configmap", "a")["data"] == {"x": "1"}


def test_errors_are_those_of_the_client(cluster: BlockingCluster) -> None:
    with pytest.raises(StatusError, match='pods "x" not found'):
        cluster.get("pods", "x")
    with pytest.raises(AlreadyRunning):
        cluster.start()
    with pytest.raises(NotRunning, match=r"start\(\) it"):
        BlockingCluster(runtime="simulated").get("pods", "x")


@pytest.mark.system
def test_scope_and_marker_choose(tmp_path: Path) -> None:
    one = """
        import pytest
        SEEN = []

        def test_one(cluster):
            SEEN.append(cluster)

        def test_the_same(cluster):
            assert SEEN == [cluster]
            cluster.faults.kill("kubelet/node-1")

        def test_what_was_broken_is_replaced(cluster):
            assert cluster not in SEEN
            assert cluster.items("nodes")[0]["metadata"]["name"] == "node-1"

        @pytest.mark.cluster(nodes=2)
        def test_another(cluster):
            assert len(cluster.items("nodes")) == 2
    """
    files = {"pytest.ini": "[pytest]\ncluster_scope = module\n", "test_it.py": one}
    output = run_suite(tmp_path, files, command=preloaded_pytest())
    assert outcome(output).startswith("4 passed"), output
    assert "error" not in outcome(output), output


@pytest.mark.system("kubectl")
def test_kubectl_finds_it(kubeconfig: Path) -> None:
    kubectl = KUBECTL
    done = subprocess.run(
        [kubectl, "get", "nodes", "-o", "name"], stdout=subprocess.PIPE, check=True
    )
    assert done.stdout == b"node/node-1\n"
