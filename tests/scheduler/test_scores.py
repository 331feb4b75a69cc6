"""Of nodes that all fit, each scoring plugin by itself decides for one."""

from random import Random
from typing import Any

import orjson
import pytest

from kube_actors.scheduler import (
    Placement,
    Snapshot,
    project_node,
    project_pod,
    read_scheduler,
    schedule,
)

Object = dict[str, Any]
GPU = "example.com/gpu"


def node(name: str, spec: Object | None = None, images: Any = (), **room: str) -> Object:
    allocatable = {"cpu": "4", "memory": "4Gi", "pods": "9", **room}
    return {
        "metadata": {"name": name, "labels": {"name": name}},
        "spec": spec or {},
        "status": {"allocatable": allocatable, "images": list(images)},
    }


def chosen(nodes: list[Object], spec: Object, strategy: Object | None = None) -> set[str]:
    """Return where a pod goes, wherever the search begins and however ties are broken."""
    container = {"name": "c", "image": "big", "resources": {"requests": spec.pop("requests", {})}}
    metadata = {"name": "p", "namespace": "d", "uid": "u"}
    pod = project_pod({"metadata": metadata, "spec": {"containers": [container], **spec}})
    fit = {"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}
    file = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": [fit] if strategy else []}],
    }
    [profile] = read_scheduler(orjson.dumps(file)).profiles
    snapshot, found = Snapshot(), set()
    for each in nodes:
        snapshot.set_node(project_node(each))
    for seed in range(12):
        decision = schedule(pod, snapshot, start=seed % 2, random=Random(seed), profile=profile)
        assert isinstance(decision, Placement)
        found.add(decision.node_name)
    return found


def test_of_equal_nodes_any_is_taken() -> None:
    assert chosen([node("a"), node("b")], {}) == {"a", "b"}


def test_the_heavier_preference_wins() -> None:
    def prefer(name: str, weight: int) -> Object:
        term = {"key": "name", "operator": "In", "values": [name]}
        return {"weight": weight, "preference": {"matchExpressions": [term]}}

    terms = {"preferredDuringSchedulingIgnoredDuringExecution": [prefer("a", 1), prefer("b", 9)]}
    assert chosen([*map(node, "abc")], {"affinity": {"nodeAffinity": terms}}) == {"b"}


def test_a_node_that_prefers_no_pods_is_avoided_unless_tolerated_or_the_only_one() -> None:
    shy = node("a", {"taints": [{"key": "k", "effect": "PreferNoSchedule"}]})
    assert chosen([shy, node("b")], {}) == {"b"}
    assert chosen([shy, node("b")], {"tolerations": [{"operator": "Exists"}]}) == {"a", "b"}
    assert chosen([shy], {}) == {"a"}


def test_a_node_that_has_a_large_image_is_preferred() -> None:
    image = {"names": ["big:latest"], "sizeBytes": 900 << 20}
    assert chosen([node("a"), node("b", images=[image])], {}) == {"b"}


@pytest.mark.parametrize(
    ("type_", "scores", "wanted"),
    [
        ("LeastAllocated", (), "large"),
        ("MostAllocated", (), "small"),
        ("RequestedToCapacityRatio", (0, 5, 10), "small"),
        ("RequestedToCapacityRatio", (10, 5, 0), "large"),
        ("RequestedToCapacityRatio", (0, 10, 0), "middle"),
    ],
)
def test_a_strategy_says_how_nodes_are_filled(
    type_: str, scores: tuple[int, ...], wanted: str
) -> None:
    strategy: Object = {"type": type_, "resources": [{"name": GPU, "weight": 1}]}
    if scores:
        shape = [{"utilization": 50 * at, "score": each} for at, each in enumerate(scores)]
        strategy["requestedToCapacityRatio"] = {"shape": shape}
    sizes = {"small": "1", "middle": "2", "large": "8"}
    nodes = [node(name, None, (), **{GPU: size}) for name, size in sizes.items()]
    assert chosen(nodes, {"requests": {GPU: "1"}}, strategy) == {wanted}
