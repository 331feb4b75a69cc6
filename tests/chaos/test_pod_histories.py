"""``chaos run --runtime oci`` judges the histories that containers of ordinary images write."""

import json
import subprocess

import pytest

from kube_actors.node.images import ImageStore, load
from tests.fork_server import offline_module
from tests.node.real.archives import busybox, layout, saved

CLIENT = """
log() { echo '{"process": 0, "type": "'$1'", "f": "'$2'", "value": '$3'}' >>$KUBE_ACTORS_HISTORY; }
call() { log invoke $1 $2; sleep 1; log ok $1 $2; }
"""


def client_pod(name, script):
    container = {"name": "main", "image": "client:1", "command": ["sh", "-c", CLIENT + script]}
    container["securityContext"] = {"readOnlyRootFilesystem": True, "runAsUser": 1000}
    spec = {"terminationGracePeriodSeconds": 1, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.system("runc", "busybox", "nft")
@pytest.mark.parametrize(("result", "exit_code"), [("1", 0), ("null", 1)])
def test_operations_logged_by_two_pods_are_checked_for_linearizability_across_a_node_kill(
    result, exit_code, tmp_path, monkeypatch
):
    monkeypatch.setenv("KUBE_ACTORS_IMAGES", str(tmp_path / "store"))
    monkeypatch.chdir(tmp_path)
    load(ImageStore(), saved(tmp_path / "a.tar", layout("docker.io/library/client:1", busybox())))
    pods = [
        client_pod("writer", "while :; do call write 1; sleep 7; done"),
        client_pod("reader", f"while :; do sleep 10; call read {result}; done"),
    ]
    (tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, pods)))
    fault = {"at_s": 15, "for_s": 5, "fault": "kill", "targets": ["node/node-1"]}
    (tmp_path / "fault.json").write_text(json.dumps({"format": 1, "faults": [fault]}))
    options = (
        "-f app.yaml --runtime oci --model register --schedule fault.json --masters 1 --nodes 1 "
        "--jobs 1 --repeats 0 --no-remedies --no-shrink --json"
    )
    command = [*offline_module("kube_actors"), "chaos", "run", *options.split()]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=200)
    assert done.returncode == exit_code, done.stdout + done.stderr
    assert "linearizability (register)" in json.loads(done.stdout)["checked"]
