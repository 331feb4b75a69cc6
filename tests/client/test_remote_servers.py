"""The client's verbs, informer, election and events over HTTP: on our server and on Kubernetes'."""

import json
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import anyio
import attrs
import pytest
import yaml

from kube_actors.api import Object, StatusError, UnknownKind
from kube_actors.client import (
    ApiRequest,
    CacheEntry,
    Client,
    ElectionTimes,
    EventRecorder,
    Informer,
    LeaderElector,
)
from kube_actors.client.remote import connect
from kube_actors.plugins import crd_of
from kube_actors.testing import BlockingCluster
from tests.client.real_apiserver import real_apiserver
from tests.client.test_against_apiserver import WEB
from tests.plugins.test_controllers import SHELVES, Shelf, shelf
from tests.support.polling import NotYet, eventually, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
REAL_SERVER = pytest.mark.system("kube-apiserver", "etcd", "etcdctl")
WATCH_LIST = "--feature-gates=WatchList="


@pytest.fixture(
    scope="module",
    params=["ours", *(pytest.param(gate, marks=REAL_SERVER) for gate in ("false", "true"))],
    ids=["kube-actors", "kube-apiserver", "kube-apiserver-watchlist"],
)
def server(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    directory = tmp_path_factory.mktemp("server")
    if request.param == "ours":
        with BlockingCluster(masters=1, nodes=0, dns=False) as cluster:
            yield cluster.write_kubeconfig(directory / "config")
    else:
        with real_apiserver(directory, WATCH_LIST + request.param) as path:
            yield path


@asynccontextmanager
async def in_new_namespace(server: Path, **user: Any) -> AsyncIterator[Client]:
    async with connect(server) as client:
        made = await client.create(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "n"}}
        )
    config = yaml.safe_load(await anyio.Path(server).read_text())
    config["contexts"][0]["context"]["namespace"] = made["metadata"]["name"]
    config["users"][0]["user"] |= user
    server.with_name("own").write_text(json.dumps(config))
    async with connect(server.with_name("own")) as client:
        yield client


def config_map(name: str) -> Object:
    metadata = {"name": name, "labels": {"test": "yes"}}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}


async def check_verbs(client: Client) -> None:
    for name in "abc":
        await client.create(config_map(name))
    listed = await client.list_all("cm", client.namespace, label_selector="test", page_size=2)
    assert [(each["kind"], each["metadata"]["name"]) for each in listed["items"]] == [
        ("ConfigMap", name) for name in "abc"
    ]
    first = listed["items"][0] | {"data": {"k": "1"}}
    assert (await client.update(first))["data"] == {"k": "1"}
    with pytest.raises(StatusError) as stale:
        await client.update(first)
    assert (stale.value.code, stale.value.reason) == (409, "Conflict")
    with pytest.raises(StatusError) as invalid:
        await client.create(config_map("Not A Name"))
    assert [each.field for each in invalid.value.causes] == ["metadata.name"]
    replace = [{"op": "replace", "path": "/data/k", "value": "2"}]
    assert (await client.patch("cm", "a", replace, type="json"))["data"] == {"k": "2"}
    assert (await client.delete("cm", "a"))["status"] == "Success"
    gone = await client.delete_collection("cm", label_selector="test")
    assert [each["kind"] for each in gone["items"]] == ["ConfigMap"] * 2


async def check_apply(client: Client) -> None:
    await client.apply(WEB)
    await client.scale("deployments", "web", 5)
    with pytest.raises(StatusError, match="conflict"):
        await client.apply(WEB, force=False)
    deployment, _ = await client.apply(WEB.replace("  replicas: 2\n", ""))
    assert deployment["spec"]["replicas"] == 5
    assert deployment["metadata"]["namespace"] == client.namespace != "default"


async def check_informer_and_waiting(client: Client) -> None:
    await client.create(config_map("before"))
    informer: Informer[CacheEntry] = Informer(
        client, "configmaps", namespace=client.namespace, label_selector="test"
    )
    client.actor.spawn(informer.run)
    await until(lambda: informer.synced)
    assert [each.object()["kind"] for each in informer.values()] == ["ConfigMap"]
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(client.wait_for, "cm/before", "delete")
        tasks.start_soon(client.wait_for, "cm/after", "jsonpath={.metadata.labels.*}=yes")
        await client.create(config_map("after"))
        await client.delete("cm", "before")
    await until(lambda: [each.name for each in informer.values()] == ["after"])
    assert (informer.statistics().relists, informer.statistics().failures) == (1, 0)


async def check_election_and_events(client: Client) -> None:
    clock, terms = client.actor.clock, []
    recorder = EventRecorder(client, "tester", clock)
    client.actor.spawn(recorder.run)
    about = {"apiVersion": "v1", "kind": "Pod", "namespace": client.namespace, "name": "p"}
    times = ElectionTimes(60, 40, 0.05)

    async def stand(name: str) -> None:
        async def lead() -> None:
            terms.append(name)
            recorder.record(about, "Normal", "Leading", "somebody leads")

        await LeaderElector(client, client.namespace, "lead", name, clock, times=times).run(lead)

    async def counted_twice() -> None:
        listed = await client.list("events", client.namespace, field_selector="reason=Leading")
        if [each["count"] for each in listed["items"]] != [2]:
            raise NotYet

    async with anyio.create_task_group() as tasks:
        for name in "ab":
            tasks.start_soon(stand, name)
    assert sorted(terms) == ["a", "b"]
    await eventually(counted_twice)


async def check_custom_kinds(client: Client) -> None:
    group = f"{client.namespace}.example.com"
    schema = {"openAPIV3Schema": {"type": "object"}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    names = {"plural": "bees", "kind": "Bee", "listKind": "Swarm"}
    spec = {"group": group, "scope": "Namespaced", "names": names}
    spec["versions"] = [version | {"deprecated": True, "deprecationWarning": 'use "v2"'}]
    definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    await client.apply(definition | {"metadata": {"name": f"bees.{group}"}, "spec": spec})
    await client.wait_for(f"crd/bees.{group}", "Established")
    bee = {"apiVersion": f"{group}/v1", "kind": "Bee", "metadata": {"name": "maya"}}
    await eventually(lambda: client.apply(bee), UnknownKind)
    assert await client.wait_for(f"bees.{group}/maya", "jsonpath={.kind}=Bee")
    response = await client.raw(ApiRequest("GET", f"/apis/{group}/v1/bees"))
    assert response.warnings == ('use "v2"',)


async def check_pods(client: Client) -> None:
    await client.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "s"}})
    spec = {"serviceAccountName": "s", "containers": [{"name": "c", "image": "i"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}
    await eventually(lambda: client.create(pod), StatusError)
    with pytest.raises(StatusError, match="container x is not valid for pod p"):
        await client.pod("p", client.namespace).logs(container="x")
    await client.evict("p")
    assert await client.wait_for("pod/p", "delete") is None


# One test, so that parallel workers do not each start a server for a part of it.
@pytest.mark.system
async def test_the_client_works(server: Path) -> None:
    for check in (
        check_verbs,
        check_apply,
        check_informer_and_waiting,
        check_election_and_events,
        check_custom_kinds,
        check_pods,
    ):
        async with in_new_namespace(server) as client:
            await check(client)
    async with in_new_namespace(server, **{"as": "ann", "as-groups": ["a", "b"]}) as client:
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        user = (await client.create(review))["status"]["userInfo"]
        assert (user["username"], user["groups"][:2]) == ("ann", ["a", "b"])
        with pytest.raises(StatusError, match="forbidden"):
            await client.wait_for("cm/a", "create")


@pytest.mark.system
async def test_a_custom_controller_runs_through_connect(server: Path) -> None:
    async with in_new_namespace(server) as client, anyio.create_task_group() as tasks:
        tasks.start_soon(attrs.evolve(SHELVES, namespace=client.namespace).run, client)
        await client.apply(crd_of(Shelf))
        await client.wait_for("crd/shelves.example.com", "Established")
        for names in (["a", "b"], ["b"]):
            await client.apply(shelf(*names))
            await client.wait_for("shelves/s", f"jsonpath={{.status.items}}={len(names)}")
        await client.wait_for("configmap/a", "delete")
        child = await client.get("configmaps", "b")
        assert child["metadata"]["ownerReferences"][0]["kind"] == "Shelf"
        lease = await client.get("leases", f"shelves.{client.namespace}")
        assert lease["spec"]["holderIdentity"]
        tasks.cancel_scope.cancel()
