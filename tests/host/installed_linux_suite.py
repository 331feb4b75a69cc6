"""What needs Linux, from the installed wheel: real pods, skipped time and FUSE volumes.

``make platforms`` runs this on conda-forge's Python, which is built for an old glibc and so lacks
names that other builds have.
"""

import ast
import importlib
import os
import re
import sys
from pathlib import Path

import pytest

import kube_actors
from tests.chaos.test_power_cuts import POWER_CUT, failures, home, run_server  # noqa: F401
from tests.host.installed_suite import check_output, empty_directory, python  # noqa: F401
from tests.support.ordinary_user import as_user

SYSTEM_MODULES = {"errno", "fcntl", "mmap", "os", "resource", "select", "signal", "socket", "time"}
JOB = """
import anyio
from kube_actors import Cluster

async def main():
    async with Cluster(masters=1, nodes=1) as cluster:
        token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
        result = await cluster.client.run_job("busybox", ["cat", token], timeout_s=60)
        print(result.log.count("."), "dots")

anyio.run(main)
"""


def system_names(source):
    """Yield each module and name that a file reads as ``module.name``, or imports from there."""
    nodes = list(ast.walk(ast.parse(source)))
    imported = {
        alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names
    }
    parameters = {node.arg for node in nodes if isinstance(node, ast.arg)}
    modules = (imported & SYSTEM_MODULES) - parameters
    for node in nodes:
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", None) in modules:
            yield node.value.id, node.attr
        elif isinstance(node, ast.ImportFrom) and node.module in SYSTEM_MODULES and not node.level:
            yield from ((node.module, alias.name) for alias in node.names)


def test_this_python_has_every_system_name_that_the_package_uses():
    missing = [
        f"{path}: {module}.{name}"
        for path in Path(kube_actors.__file__).parent.rglob("*.py")
        for module, name in system_names(path.read_bytes())
        if not hasattr(importlib.import_module(module), name)
    ]
    assert missing == []


def test_a_real_pod_gets_its_service_account_token():
    assert python("-c", JOB).strip() == "2 dots"


def run_without_root(directory, mode, fault):
    """Run the server under a fault. Without root, its volume is served through FUSE."""
    user = [] if os.geteuid() else as_user(directory)
    result, text = run_server([*user, sys.executable, "-m", "kube_actors"], directory, mode, fault)
    return failures(result), check_output(text)


def test_a_pod_that_is_killed_on_skipped_time_recovers(home):  # noqa: F811
    kill = {"at_s": 3, "fault": "pod-kill", "targets": ["pod[app=web]"]}
    assert run_without_root(home, "fsync", kill)[0] == []


@pytest.mark.parametrize(("mode", "expected"), [("fsync", []), ("buffered", ["lost-writes"])])
def test_a_power_cut_through_fuse_loses_only_unsynced_writes(home, mode, expected):  # noqa: F811
    found, text = run_without_root(home, mode, POWER_CUT)
    assert found == expected
    assert bool(re.search("file /data/log of web-0: .* were lost", text)) == bool(expected)
