"""Lazy exports, and the modules that a cluster's start must leave unloaded."""

import ast
import importlib
import inspect
import json
import pydoc
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from kube_actors import BlockingCluster

ROOT = Path(__file__).parent.parent
LAZY_PACKAGES = [
    ".".join(path.parent.relative_to(ROOT).parts)
    for path in sorted((ROOT / "kube_actors").rglob("__init__.py"))
    if "= lazy_exports(" in path.read_text(encoding="utf-8")
]

NOT_NEEDED_TO_START = """
    cattrs dns google.protobuf h11 h2 html httpx jwt trio wsproto yaml zipfile zoneinfo
    kube_actors.actor.tcp.network
    kube_actors.api.cel.functions
    kube_actors.api.cel.syntax
    kube_actors.api.patterns
    kube_actors.api.tables.printers
    kube_actors.api.validation.admission.policies
    kube_actors.api.validation.custom.definitions
    kube_actors.api.validation.devices.claims
    kube_actors.apiserver.admission.policies.validating
    kube_actors.apiserver.protobuf.encoder
    kube_actors.node.images.registry
    kube_actors.node.runtimes.cri
    kube_actors.node.runtimes.process.runtime
    kube_actors.campaign
    kube_actors.consensus
    kube_actors.simulation.determinism
"""

START = """
import json, sys, anyio
from kube_actors import Cluster

async def main():
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        labels, spec = {"app": "web"}, {"containers": [{"name": "web", "image": "web"}]}
        await cluster.client.create({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {
                "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": spec},
            },
        })
        await cluster.client.wait_for("deployment/web", "condition=Available", timeout_s=120)
        print(json.dumps(list(sys.modules)))

anyio.run(main)
"""


@pytest.mark.system
def test_a_start_to_a_ready_deployment_leaves_unneeded_modules_unloaded() -> None:
    command = [sys.executable, "-c", START]
    output = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    loaded = set(json.loads(output))
    assert "kube_actors.scheduler" in loaded
    assert sorted(loaded.intersection(NOT_NEEDED_TO_START.split())) == []


SLOW_IMPORTS = """
import json, socket, ssl, sys, threading
from kube_actors import BlockingCluster

threads = {}
sys.addaudithook(
    lambda event, args: event == "import" and threads.setdefault(args[0], threading.get_ident())
)

def send(cluster, headers):
    host, port = cluster.url.removeprefix("https://").split(":")
    tls = ssl.create_default_context(cadata=cluster.keys.authority.certificate_pem.decode())
    with tls.wrap_socket(socket.create_connection((host, port)), server_hostname=host) as wire:
        lines = ["GET /api/v1/namespaces HTTP/1.1", "host: a", *headers]
        lines += [f"authorization: Bearer {cluster.keys.admin_token}", "", ""]
        wire.sendall("\\r\\n".join(lines).encode())
        wire.recv(1)

async def ident():
    return threading.get_ident()

with BlockingCluster(1, 0, snapshot=sys.stdin.buffer.read()) as cluster:
    send(cluster, ["connection: upgrade", "upgrade: websocket"])
    send(cluster, ["accept: application/vnd.kubernetes.protobuf"])
    loop = cluster.run(ident)
print(json.dumps({name: thread == loop for name, thread in threads.items()}))
"""
POLICY = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: any}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: ["*"]}]
  validations: [{expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: any}
spec: {policyName: any, validationActions: [Deny]}
"""


@pytest.mark.system
def test_slow_modules_are_not_loaded_on_the_event_loop() -> None:
    with BlockingCluster(1, 0) as cluster:
        cluster.apply(POLICY)
        snapshot = cluster.snapshot()
    command = [sys.executable, "-c", SLOW_IMPORTS]
    done = subprocess.run(command, cwd=ROOT, input=snapshot, stdout=subprocess.PIPE, check=True)
    on_loop = json.loads(done.stdout)
    slow = ("wsproto", "google.protobuf.descriptor_pb2", "kube_actors.api.cel.syntax")
    assert [name for name in slow if on_loop[name]] == []


@pytest.mark.parametrize("package", LAZY_PACKAGES)
def test_lazy_names_exist_and_follow_the_rules(package: str) -> None:
    directory = Path(importlib.import_module(package).__path__[0])
    (block,) = (
        block
        for block in ast.parse((directory / "__init__.py").read_bytes()).body
        if isinstance(block, ast.If) and ast.unparse(block.test) == "TYPE_CHECKING"
    )
    (assignment,) = block.orelse
    assert ast.unparse(assignment.targets[0]) == "(__getattr__, __dir__)"
    table = ast.literal_eval(assignment.value.args[1])
    lazy = {(module, name) for module, names in table.items() for name in names}
    assert lazy == {
        (statement.module, alias.asname or alias.name)
        for statement in block.body
        for alias in statement.names
    }
    for module, name in lazy:
        value = getattr(importlib.import_module(module), name)
        if module == package:
            assert value.__name__ == f"{package}.{name}"
            continue
        assert callable(value) or not name.islower(), f"{name} is taken for a function"
        assert not (directory / f"{name}.py").exists(), f"importing {name}.py would hide {name}"


@pytest.fixture
def sample(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    package = tmp_path / "lazy_sample"
    package.mkdir()
    (package / "heavy.py").write_text(
        "LIMIT = 3\ndef twice(number: int):\n 'Double it.'\n return 2 * number\n"
    )
    (package / "__init__.py").write_text(
        "from kube_actors._base.lazy import lazy_exports\n"
        "names = {'lazy_sample.heavy': ['LIMIT', 'twice']}\n"
        "__getattr__, __dir__ = lazy_exports(__name__, names)\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("lazy_sample")
    sys.modules.pop("lazy_sample")
    sys.modules.pop("lazy_sample.heavy", None)


def test_a_function_is_loaded_by_its_first_call(sample: Any) -> None:
    twice = sample.twice
    assert "lazy_sample.heavy" not in sys.modules
    assert twice(number=4) == 8
    assert sample.twice is sample.heavy.twice


def test_a_function_that_is_not_loaded_can_be_inspected(sample: Any) -> None:
    twice = sample.twice
    assert (str(inspect.signature(twice)), twice.__name__) == ("(number: int)", "twice")


def test_help_shows_a_function_that_is_not_loaded(sample: Any) -> None:
    text = pydoc.plain(pydoc.render_doc(sample.twice))
    assert "lazy_sample.heavy\n\ntwice(number: int)\n    Double it." in text


def test_a_function_that_is_not_loaded_binds_as_a_method(sample: Any) -> None:
    number = type("Number", (int,), {"twice": sample.twice})
    assert (number(4).twice(), number.twice(5)) == (8, 10)


def test_dir_lists_lazy_names_without_loading_them(sample: Any) -> None:
    assert {"LIMIT", "names", "twice"} <= set(dir(sample))
    assert "lazy_sample.heavy" not in sys.modules


def test_a_constant_is_loaded_when_it_is_looked_up(sample: Any) -> None:
    assert sample.LIMIT == 3


def test_an_unknown_name_is_an_attribute_error(sample: Any) -> None:
    with pytest.raises(AttributeError, match="thrice"):
        sample.thrice  # noqa: B018


def test_a_patch_does_not_outlast_its_end(sample: Any) -> None:
    early = sample.twice
    with patch("lazy_sample.heavy.twice", abs):
        assert (early(-1), sample.twice(-1)) == (1, 1)
    assert (early(-1), sample.twice(-1)) == (-2, -2)
