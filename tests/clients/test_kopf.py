"""An operator written with kopf, in a process of its own, looks after custom objects."""

import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from kube_actors.apiserver.auth import create_authority, issue_server
from tests.kubectl.conftest import Kubectl

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: databases.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: databases, singular: database, kind: Database, shortNames: [db]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    additionalPrinterColumns:
    - {name: Engine, type: string, jsonPath: .spec.engine}
    - {name: Size, type: integer, jsonPath: .spec.size}
    - {name: Phase, type: string, jsonPath: .status.phase}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [size]
            properties:
              engine: {type: string}
              size: {type: integer, minimum: 1}
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
"""


def database(size: int) -> str:
    return f"""
apiVersion: example.com/v1
kind: Database
metadata: {{name: main}}
spec: {{size: {size}}}
"""


@contextmanager
def operator(kubectl: Kubectl, directory: Path) -> Iterator[None]:
    """Run it until the block is left; it logs to a file in ``directory``."""
    now_s, entropy = time.time(), random.Random(1).randbytes
    authority = create_authority("hooks", now_s=now_s, entropy=entropy)
    pair = issue_server(authority, "hook", ["127.0.0.1"], now_s=now_s, entropy=entropy)
    (directory / "ca").write_bytes(authority.certificate_pem)
    (directory / "certificate").write_bytes(pair.certificate_pem)
    (directory / "key").write_bytes(pair.key_pem)
    command = [sys.executable, "-m", "kopf", "run", "--standalone", "-n", kubectl.namespace]
    with (directory / "log").open("wb") as output:
        process = subprocess.Popen(
            [*command, str(Path(__file__).with_name("database_operator.py"))],
            stderr=output,
            env={**kubectl.environment, "PKI": str(directory)},
        )
    try:
        yield
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(60)


def test_an_operator_looks_after_its_objects(kubectl: Kubectl, tmp_path: Path) -> None:
    def wait(condition: str, *what: str) -> None:
        kubectl("wait", f"--for={condition}", "--timeout=120s", *what)

    kubectl("apply", "-f-", stdin=DEFINITION)
    wait("condition=Established", "crd/databases.example.com")
    with operator(kubectl, tmp_path):
        for kind in ("validating", "mutating"):
            hook = f"{kind}webhookconfiguration/databases.example.com"
            wait("create", hook)
            wait("jsonpath={.webhooks[*].clientConfig.url}", hook)
        assert "no disk has more than 100" in kubectl.fails("create", "-f-", stdin=database(101))
        kubectl("create", "-f-", stdin=database(7))
        wait("jsonpath={.status.phase}=Ready", "db/main")
        wait("jsonpath={.status.create.tries}=2", "db/main")
        wait("jsonpath={.status.looks}=3", "db/main")
        kubectl("apply", "-f-", stdin=database(100))
        wait("jsonpath={.status.phase}=Resized from 7", "db/main")
        line = kubectl("get", "db", "--no-headers").split()
        assert line == ["main", "sqlite", "100", "Resized", "from", "7"]
        child = kubectl.json("get", "cm/main")
        assert child["data"] == {"size": "100"}
        assert child["metadata"]["ownerReferences"][0]["kind"] == "Database"
        kubectl("delete", "db/main", "--timeout=120s")
        kubectl("get", "cm/main-is-gone")
        wait("delete", "cm/main")
