"""``Client``, ``Cluster`` and their blocking forms have the same methods, arguments and types."""

import inspect
import re
import subprocess
import sys
from pathlib import Path
from types import FunctionType

import pytest

from kube_actors import BlockingCluster, Client, Cluster
from kube_actors.client import PodHandle
from kube_actors.cluster import ClusterArguments, ClusterOptions
from kube_actors.testing.blocking_client import BlockingClient, BlockingPod
from tests.docs.api_reference import INTERNAL

ROOT = Path(__file__).parents[2]


def public(cls):
    internal = INTERNAL.get(cls.__name__, "").split()
    return [name for name in dir(cls) if name[0] != "_" and name not in internal]


def methods(cls):
    return [n for n in public(cls) if isinstance(inspect.getattr_static(cls, n), FunctionType)]


def parameters(function):
    found = inspect.signature(function).parameters.values()
    return [(each.name, each.kind, each.default, each.annotation) for each in found]


@pytest.mark.parametrize(
    ("original", "copy"),
    [
        (Client, Cluster),
        (Client, BlockingClient),
        (Client, BlockingCluster),
        (Cluster, BlockingCluster),
        (PodHandle, BlockingPod),
    ],
)
def test_every_method_is_declared_with_the_same_parameters(original, copy):
    for name in methods(original):
        ours, theirs = getattr(copy, name), getattr(original, name)
        assert parameters(ours) == parameters(theirs), name
        is_async = copy is Cluster and inspect.iscoroutinefunction(theirs)
        assert inspect.iscoroutinefunction(ours) == is_async, name


def test_every_method_takes_kind_then_name_then_an_optional_namespace():
    order = ["kind", "target", "name", "namespace"]
    for name in set(methods(Cluster)) - {"resolve", "messages"}:  # These name no API object.
        found = inspect.signature(getattr(Cluster, name)).parameters
        words = [word for word in found if word in order]
        assert words == sorted(words, key=order.index), name
        assert "namespace" not in found or found["namespace"].default is None, name
        assert "kind" not in found or "type" in str(found["kind"].annotation), name


def test_the_typed_dicts_of_arguments_agree_with_the_constructor_of_cluster():
    given = inspect.signature(Cluster).parameters
    assert ClusterArguments.__annotations__.keys() == given.keys()
    for name, annotation in ClusterOptions.__annotations__.items():
        assert getattr(annotation, "__forward_arg__", annotation) == given[name].annotation, name
    assert parameters(BlockingCluster)[:2] == parameters(Cluster)[:2]


def test_a_blocking_cluster_has_the_attributes_of_its_cluster(cluster):
    assert (cluster.kubeconfig, cluster.namespace) == (cluster.cluster.kubeconfig, "default")
    assert isinstance(cluster.acting_as("ann", []), BlockingClient)
    with pytest.raises(AttributeError, match="aply"):
        _ = cluster.aply


HEAD = """
from dataclasses import dataclass
from pathlib import Path
from typing import Any, assert_type

from kubernetes.client import V1ConfigMap

from kube_actors import BlockingCluster, Client, Cluster, connect

Object = dict[str, Any]

@dataclass
class Site:
    replicas: int

BlockingCluster(1, nodes=0, runtime="simulated", backend="trio")
BlockingCluster.from_file("a.yaml", masters=1, seed=1)
BlockingCluster(mastrs=1)  # wrong
BlockingCluster(masters="1")  # wrong
BlockingCluster(runtime="simulate")  # wrong
BlockingCluster(seed="1")  # wrong
BlockingCluster.from_file("a.yaml", mastrs=1)  # wrong
Cluster.from_file("a.yaml", mastrs=1)  # wrong
connect(Cluster().kubeconfig)
connect(BlockingCluster().kubeconfig)
assert_type(BlockingCluster().url, str)
BlockingCluster().faults.kil("leader")  # wrong
BlockingCluster().pod("a").log()  # wrong
BlockingCluster().eventually(Site, "a", lambda site: site.replicas, timeout_s=1)
BlockingCluster().eventually("pod/a", "Ready", timeout=1)  # wrong
"""
CALLS = """
    assert_type(await it.get("pods", "a", namespace="b"), Object)
    assert_type(await it.get(kind=Site, name="a"), Site)
    assert_type(await it.items(Site, "b", label_selector="c"), list[Site])
    assert_type(await it.list("pods", limit=1), Object)
    assert_type(await it.list(Site), list[Site])
    assert_type(await it.create("kind: Pod", dry_run=True), Object)
    assert_type(await it.create(V1ConfigMap()), V1ConfigMap)
    assert_type(await it.update(Site(1)), Site)
    assert_type(await it.update_status({"kind": "Pod"}), Object)
    assert_type(await it.patch(Site, "a", {}, type="json"), Site)
    assert_type(await it.patch("pods", "a", {}, "b"), Object)
    assert_type(await it.scale(Site, "a", 2), Site)
    assert_type(await it.apply(Path("a")), list[Object])
    assert_type(await it.apply(Site(1), force=False), list[Site])
    assert_type(await it.apply(V1ConfigMap()), list[V1ConfigMap])
    assert_type(await it.wait_for("pod/a", lambda pod: pod["spec"]), Object | None)
    assert_type(await it.wait_for("pods", "a", "Ready", "b"), Object | None)
    assert_type(await it.wait_for(Site, "a", condition=lambda site: site.replicas), Site)
    assert_type(await it.acting_as("ann", []).get(Site, "a"), Site)
    assert_type(await it.pod("a").logs(), str)
    await it.apply([Site(1), "kind: Pod", {"kind": "Pod"}])
    async with it.watch(Site, label_selector="a") as events:
        async for event in events:
            assert_type(event.decode(), Site)
    await it.aply("a")  # wrong
    await it.apply("a", namespce="b")  # wrong
    await it.get("pods")  # wrong
    await it.create({}, dryrun=True)  # wrong
    await it.patch("pods", "a", {}, type="marge")  # wrong
    await it.scale(Site, "a", "2")  # wrong
    await it.evict("default", "a")  # wrong
    await it.wait_for(Site, "a", lambda site: site.replica)  # wrong
    it.watch("pods", labels="a")  # wrong
"""


def program():
    blocking = re.sub("await |async ", "", CALLS)
    names = "".join(f"    print(it.{name})\n" for name in public(Cluster))
    client_names = "".join(f"    print(it.{name})\n" for name in public(Client))
    return (
        f"{HEAD}async def a(it: Client) -> None:{CALLS}"
        f"async def b(it: Cluster) -> None:{CALLS}"
        f"def c(it: BlockingCluster) -> None:{blocking}{names}"
        f"def d(cluster: BlockingCluster) -> None:\n    it = cluster.client{blocking}{client_names}"
    )


@pytest.mark.parametrize(
    "checker",
    [
        pytest.param(["mypy", "--strict"], id="mypy", marks=pytest.mark.system),
        pytest.param(
            ["pyright", "--pythonpath", sys.executable],
            id="pyright",
            marks=pytest.mark.system("node"),
        ),
    ],
)
def test_a_type_checker_rejects_exactly_the_wrong_lines(checker, tmp_path, monkeypatch):
    monkeypatch.setenv("PYRIGHT_PYTHON_IGNORE_WARNINGS", "1")  # It would ask PyPI for updates.
    (path := tmp_path / "program.py").write_text(program())
    # From the project's root, to reuse the cache of `make check`.
    command = [sys.executable, "-m", *checker, str(path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    rejected = set(map(int, re.findall(r"program\.py:(\d+)[:\d -]+error", done.stdout)))
    lines = dict(enumerate(program().splitlines(), 1))
    wrong = {number for number, line in lines.items() if line.endswith("# wrong")}
    assert not [(n, lines[n]) for n in sorted(rejected ^ wrong)], done.stdout + done.stderr
