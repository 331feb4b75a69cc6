"""An unmodified program in a pod finds its cluster, and is who its pod says."""

import json
import sys

import pytest

from tests.kubectl.conftest import Kubectl
from tests.node.runtimes.namespaces import namespaces_refused

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]
PROGRAM = """
from kubernetes import client, config
config.load_incluster_config()
print(client.AuthenticationV1Api().create_self_subject_review({}).status.user_info.username)
"""


def test_the_official_client_acts_as_the_pods_account(kubectl: Kubectl) -> None:
    if refused := namespaces_refused():
        pytest.skip(refused)
    kubectl("create", "serviceaccount", "robot")
    container = {"name": "c", "image": "none", "command": [sys.executable, "-c", PROGRAM]}
    spec = {"serviceAccountName": "robot", "restartPolicy": "Never", "containers": [container]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}
    kubectl.prepare(json.dumps(pod))
    kubectl("wait", "pod/p", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=60s")
    assert kubectl("logs", "p").strip() == f"system:serviceaccount:{kubectl.namespace}:robot"
