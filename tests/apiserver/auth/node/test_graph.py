"""What a pod gives its node a reason to read, and that the graph follows every change."""

import random
from typing import Any

import anyio
import pytest

from kube_actors.actor import Blob
from kube_actors.api import BUILTIN, errors
from kube_actors.apiserver.auth import Attributes, NodeAuthorizer
from kube_actors.apiserver.auth.node.graph import NodeGraph
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.objects import encode_value, object_key, references
from kube_actors.apiserver.request import User
from kube_actors.store.messages import Event, EventType, KeyValue, Watched
from tests.apiserver.auth.node.kubelets import pod, secret

REF = {"name": "a"}
SECRETS: list[dict[str, Any]] = [
    {"imagePullSecrets": [REF]},
    {"containers": [{"name": "c", "envFrom": [{"secretRef": REF}]}]},
    {"initContainers": [{"name": "c", "env": [{"valueFrom": {"secretKeyRef": REF}}]}]},
    {"ephemeralContainers": [{"name": "c", "envFrom": [{"secretRef": REF}]}]},
    {"volumes": [secret("a")]},
    {"volumes": [{"projected": {"sources": [{"secret": REF}]}}]},
    {"volumes": [{"azureFile": {"secretName": "a"}}]},
    {"volumes": [{"csi": {"driver": "d", "nodePublishSecretRef": REF}}]},
    {"volumes": [{"rbd": {"secretRef": REF}}]},
]
CONFIG_MAPS: list[dict[str, Any]] = [
    {"containers": [{"name": "c", "envFrom": [{"configMapRef": REF}]}]},
    {"containers": [{"name": "c", "env": [{"valueFrom": {"configMapKeyRef": REF}}]}]},
    {"volumes": [{"configMap": REF}]},
    {"volumes": [{"projected": {"sources": [{"configMap": REF}]}}]},
]


@pytest.mark.parametrize("spec", SECRETS)
def test_every_way_to_refer_to_a_secret_counts(spec: dict[str, Any]) -> None:
    assert list(references.secrets_of({"metadata": {}, "spec": spec})) == ["a"]
    assert list(references.config_maps_of({"metadata": {}, "spec": spec})) == []


@pytest.mark.parametrize("spec", CONFIG_MAPS)
def test_every_way_to_refer_to_a_config_map_counts(spec: dict[str, Any]) -> None:
    assert list(references.config_maps_of({"metadata": {}, "spec": spec})) == ["a"]
    assert list(references.secrets_of({"metadata": {}, "spec": spec})) == []


class Store:
    """A watch cache that is fed by hand."""

    def __init__(self) -> None:
        def kind_of(group: str, plural: str) -> errors.Named:
            return BUILTIN.by_resource(group, "v1", plural) or errors.Resource(group, plural)

        self.cache = WatchCache(kind_of, ring_max=100, buffer_max=100)
        self.values: dict[bytes, bytes] = {}
        self.revision = 1

    def put(self, plural: str, obj: dict[str, Any], namespace: str = "default") -> None:
        metadata = {**obj["metadata"]}
        if namespace:
            metadata["namespace"] = namespace
        value = encode_value({"apiVersion": "v1", "kind": "X", **obj, "metadata": metadata})
        key = object_key("", plural, namespace, metadata["name"])
        self.values[key] = value
        self._tell(EventType.PUT, key, value)

    def delete(self, plural: str, name: str, namespace: str = "default") -> None:
        key = object_key("", plural, namespace, name)
        del self.values[key]
        self._tell(EventType.DELETE, key, b"")

    def _tell(self, kind: EventType, key: bytes, value: bytes) -> None:
        self.revision += 1
        kv = KeyValue(key, Blob(value), 1, self.revision, 1, 0)
        self.cache.apply(Watched(self.revision, (Event(kind, kv),)))

    def relist(self) -> None:
        kvs = [KeyValue(key, Blob(self.values[key]), 1, 1, 1, 0) for key in self.values]
        self.revision += 1
        anyio.run(self.cache.refill, self.revision, kvs)


def leads(graph: NodeGraph, *vertex: str, nodes: str = "12") -> str:
    """The numbers of the nodes that are led to a vertex."""
    plural, namespace, name = vertex
    return "".join(n for n in nodes if graph.leads(f"n{n}", plural, namespace, name))


def test_a_pod_leads_its_node_to_all_it_refers_to_and_no_other() -> None:
    store = Store()
    graph = NodeGraph(store.cache)
    claims: dict[str, Any] = {
        "serviceAccountName": "robot",
        "volumes": [
            secret("s"),
            {"name": "e", "ephemeral": {}},
            {"name": "c", "persistentVolumeClaim": {"claimName": "data"}},
        ],
        "resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}],
    }
    store.put("pods", pod("p", "n1", **claims))
    for plural, name in (
        ("secrets", "s"),
        ("serviceaccounts", "robot"),
        ("persistentvolumeclaims", "data"),
        ("persistentvolumeclaims", "p-e"),
        ("resourceclaims", "gpu"),
    ):
        assert leads(graph, plural, "default", name) == "1", plural
        assert leads(graph, plural, "other", name) == ""
    assert leads(graph, "configmaps", "default", "s") == ""
    reference = {"name": "key", "namespace": "vault"}
    claim = {"namespace": "default", "name": "data"}
    spec = {"claimRef": claim, "csi": {"driver": "d", "nodeStageSecretRef": reference}}
    store.put("persistentvolumes", {"metadata": {"name": "pv"}, "spec": spec}, "")
    assert leads(graph, "persistentvolumes", "", "pv") == "1"
    assert leads(graph, "secrets", "vault", "key") == "1"
    hidden = {"csi": {"driver": "d", "controllerPublishSecretRef": reference}, "claimRef": claim}
    store.put("persistentvolumes", {"metadata": {"name": "pv"}, "spec": hidden}, "")
    assert leads(graph, "secrets", "vault", "key") == ""
    store.delete("pods", "p")
    assert leads(graph, "persistentvolumes", "", "pv") == ""
    assert len(graph) == 0


def test_what_is_not_bound_or_only_mirrored_leads_nowhere() -> None:
    store = Store()
    graph = NodeGraph(store.cache)
    store.put("pods", pod("p", volumes=[secret("s")]))
    assert leads(graph, "secrets", "default", "s") == ""
    store.put("pods", pod("p", "n2", volumes=[secret("s")]))
    assert leads(graph, "secrets", "default", "s") == "2"
    store.put("pods", pod("m", "n1", mirror=True, volumes=[secret("s")]))
    assert leads(graph, "secrets", "default", "s") == "2"


def test_a_new_listing_is_taken_whole() -> None:
    store = Store()
    store.put("pods", pod("old", "n1", volumes=[secret("a")]))
    graph = NodeGraph(store.cache)
    assert leads(graph, "secrets", "default", "a") == "1"
    store.values.clear()
    store.values[object_key("", "pods", "default", "new")] = encode_value(
        {"apiVersion": "v1", "kind": "Pod", **pod("new", "n2", volumes=[secret("b")])}
        | {"metadata": {"name": "new", "namespace": "default"}}
    )
    store.relist()
    assert leads(graph, "secrets", "default", "a") == ""
    assert leads(graph, "secrets", "default", "b") == "2"


def test_pods_that_come_and_go_while_nobody_asks_are_not_kept() -> None:
    store = Store()
    graph = NodeGraph(store.cache)
    store.put("pods", pod("stays", "n1", volumes=[secret("s")]))
    assert leads(graph, "secrets", "default", "s") == "1"
    for number in range(3000):
        store.put("pods", pod(f"p{number}", "n2", volumes=[secret("t")]))
        store.delete("pods", f"p{number}")
    assert len(graph._changed_pods._keys) <= 1000
    assert leads(graph, "secrets", "default", "s") == "1"
    assert leads(graph, "secrets", "default", "t") == ""


@pytest.mark.parametrize("seed", range(20))
def test_the_graph_is_what_a_look_at_every_pod_gives(seed: int) -> None:
    chosen, store = random.Random(seed), Store()
    graph = NodeGraph(store.cache)
    there: dict[str, tuple[str, list[str]]] = {}
    for _ in range(200):
        name = f"p{chosen.randrange(8)}"
        if name in there and chosen.random() < 0.4:
            store.delete("pods", name)
            del there[name]
        else:
            node = chosen.choice(["", "n1", "n2"])
            named = chosen.sample("abcd", chosen.randrange(3))
            store.put("pods", pod(name, node, volumes=[secret(each) for each in named]))
            there[name] = (node, named)
        if chosen.random() < 0.3:
            for each in "abcd":
                wanted = {node for node, named in there.values() if each in named} - {""}
                found = {f"n{n}" for n in leads(graph, "secrets", "default", each)}
                assert found == wanted


@pytest.mark.anyio
async def test_a_node_is_refused_nothing_that_the_cache_has_not_heard_of_yet() -> None:
    store = Store()
    authorizer = NodeAuthorizer(store.cache)
    user = User("system:node:n1", ("system:nodes",))
    asked = Attributes("get", "", "secrets", namespace="default", name="s")

    async def nothing() -> None:
        return None

    async def hear() -> None:
        store.put("pods", pod("p", "n1", volumes=[secret("s")]))

    with pytest.raises(errors.StatusError, match="no relationship found"):
        await authorizer.authorize(user, asked, nothing)
    await authorizer.authorize(user, asked, hear)
