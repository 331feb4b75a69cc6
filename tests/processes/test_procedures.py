"""The documented procedures, one after another on one cluster, which began in the last release."""

import subprocess
from pathlib import Path

import pytest

from kube_actors.api import has_condition
from tests.compat.conftest import RELEASES
from tests.processes.layouts import OneProcess, SeparateProcesses, insist

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl", "git", "tar")]

ROOT = Path(__file__).parents[2]
PODS = "/api/v1/namespaces/default/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SPEC = {"containers": [{"name": "main", "image": "web"}], "terminationGracePeriodSeconds": 1}
REPLICAS = 3
WEB = {
    "metadata": {"name": "web"},
    "spec": {
        "replicas": REPLICAS,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": SPEC},
    },
}


class Workloads:
    """A Deployment, and the pods without an owner that must run: ``expected`` has their UIDs."""

    def __init__(self, layout):
        self.layout = layout
        self.expected: dict[str, str] = {}
        self.saved: dict[str, str] = {}

    def write(self, method, path, body=None):
        answer = self.layout.api().insist(method, path, body)
        assert answer.status < 300 or (method, answer.status) == ("DELETE", 404), answer

    def read(self, path):
        answer = self.layout.api().read(path)
        assert answer.status == 200, answer
        return answer.body

    def start_pods(self, prefix):
        """Create a pod on every node."""
        for node in self.layout.nodes:
            name = f"{prefix}-{node}"
            pod = {"metadata": {"name": name}, "spec": {**SPEC, "nodeName": node}}
            insist(lambda pod=pod: self.write("POST", PODS, pod))  # It needs a service account.
            self.expected[name] = self.read(f"{PODS}/{name}")["metadata"]["uid"]

    def check(self):
        """Compare the API's pods with the expected ones, and with those that the nodes have."""
        pods = self.read(PODS)["items"]
        alone = [pod["metadata"] for pod in pods if "ownerReferences" not in pod["metadata"]]
        assert {meta["name"]: meta["uid"] for meta in alone} == self.expected
        assert len(pods) == len(alone) + REPLICAS
        assert [pod for pod in pods if not has_condition(pod, "Ready")] == []
        assert self.read(f"{DEPLOYMENTS}/web")["status"].get("readyReplicas") == REPLICAS
        for node in self.layout.nodes:
            running = self.read(f"/api/v1/nodes/{node}/proxy/pods")["items"]
            bound = [pod for pod in pods if pod["spec"]["nodeName"] == node]
            assert uids(running) == uids(bound), node
        status = self.layout.status()
        assert status["health"].startswith("healthy"), status
        assert sorted(status["nodes"]) == self.layout.nodes
        assert [master["up"] for master in status["masters"].values()] == [True] * 3


def uids(pods):
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods}


def upgrade(layout, workloads):
    before = uids(workloads.read(PODS)["items"])
    layout.stop_all()
    layout.start(*layout.commands)
    insist(workloads.check)
    assert uids(workloads.read(PODS)["items"]) == before


def drain(layout, workloads):
    node = workloads.read(f"{PODS}?labelSelector=app")["items"][0]["spec"]["nodeName"]
    layout.kubectl("drain", node, "--force")
    for name in [name for name in workloads.expected if name.endswith(node)]:
        del workloads.expected[name]
    insist(workloads.check)
    assert workloads.read(f"/api/v1/nodes/{node}/proxy/pods")["items"] == []
    layout.kubectl("uncordon", node)


def save_and_go_on(layout, workloads):
    """Make a history that the restore loses: a deleted pod, a new node, and then new pods."""
    layout.administer("store", "snapshot", "save", "backup")
    workloads.saved = dict(workloads.expected)
    workloads.write("DELETE", f"{PODS}/{workloads.expected.popitem()[0]}")
    layout.add_node()


def restore(layout, workloads):
    layout.restore("backup")
    workloads.expected = dict(workloads.saved)


def replace_master(layout, _):
    layout.replace_master()


PROCEDURES = {
    "upgrade": upgrade,
    "stop": lambda layout, _: layout.stop_gracefully(),
    "drain": drain,
    "save": save_and_go_on,
    "restore": restore,
    "replace": replace_master,
    "crash": lambda layout, _: layout.crash(),
    "restore-again": restore,
}


@pytest.fixture(scope="module")
def last_release(tmp_path_factory):
    release, directory = RELEASES[-1], tmp_path_factory.mktemp("release")
    try:
        command = ["git", "archive", release, "kube_actors"]
        archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"commit {release} is not here: this needs a clone with its history")
    subprocess.run(["tar", "-x", "-C", str(directory)], input=archive, check=True)
    return directory


@pytest.mark.parametrize("make_layout", [OneProcess, SeparateProcesses])
def test_pods_and_status_are_right_after_every_procedure(make_layout, last_release, tmp_path):
    layout = make_layout(tmp_path)
    workloads = Workloads(layout)
    try:
        layout.start(*layout.commands, release=last_release)
        workloads.write("POST", DEPLOYMENTS, WEB)
        workloads.start_pods("first")
        insist(workloads.check)
        for name, procedure in PROCEDURES.items():
            print("procedure:", name)
            procedure(layout, workloads)
            workloads.start_pods(name)
            insist(workloads.check)
        if isinstance(layout, SeparateProcesses):
            workloads.write("DELETE", "/api/v1/nodes/n1")
            layout.await_health("node/n1 not Ready")
    finally:
        layout.close()
        for name, process in layout.processes.items():
            print(f"--- {name}\n{process.output}")
