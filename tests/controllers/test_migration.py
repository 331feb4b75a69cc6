"""A StorageVersionMigration leaves nothing of an old version in the store."""

from collections import Counter

import anyio
import orjson
import pytest

from kube_actors import Cluster
from kube_actors.api import Object, StatusError
from kube_actors.controllers.definitions import migration
from kube_actors.store.messages import Range
from tests.cluster.few_controllers import small_cluster
from tests.node.whole import condition

pytestmark = pytest.mark.anyio
MIGRATION = """{apiVersion: storagemigration.k8s.io/v1, kind: StorageVersionMigration,
metadata: {name: m}, spec: {resource: {group: a.io, resource: cups}}}"""
AWAY = """{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
metadata: {name: away}, webhooks: [{name: a.b.io, sideEffects: None, admissionReviewVersions: [v1],
clientConfig: {service: {namespace: a, name: b}}, objectSelector: {matchLabels: {is: c3}},
rules: [{operations: [UPDATE], apiGroups: [a.io], apiVersions: ['*'], resources: [cups]}]}]}"""


def definition(stored: str) -> Object:
    schema = {"openAPIV3Schema": {"type": "object"}}
    versions = [
        {"name": v, "served": True, "storage": v == stored, "schema": schema}
        for v in ("v1", "v2", "v3")
    ]
    names = {"plural": "cups", "kind": "Cup"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "cups.a.io"},
        "spec": {"group": "a.io", "scope": "Namespaced", "names": names, "versions": versions},
    }


async def stored(cluster: Cluster) -> Counter[str]:
    found = await cluster.store.range(Range(b"/registry/a.io/", b"/registry/a.io0"))
    return Counter(orjson.loads(each.value)["apiVersion"][-2:] for each in found.kvs)


@pytest.mark.parametrize("last", ["v2", pytest.param("v3", marks=pytest.mark.system)])
async def test_all_are_moved_though_a_page_fails_and_the_definition_changes(
    last: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(migration, "PAGE", 2)
    async with small_cluster(0, "storage-version-migrator") as cluster:
        client = cluster.client
        await client.apply(definition("v1"))
        await cluster.wait_for("crd/cups.a.io", "Established")
        for name in map("c{}".format, range(7)):
            metadata = {"name": name, "labels": {"is": name}}
            await client.create({"apiVersion": "a.io/v1", "kind": "Cup", "metadata": metadata})
        await client.apply([definition("v2"), AWAY, MIGRATION])
        await anyio.sleep(3)
        assert await stored(cluster) == {"v2": 3, "v1": 4}
        await client.apply(definition(last))
        await client.delete("validatingwebhookconfigurations", "away")
        await cluster.wait_for("storageversionmigration/m", "Succeeded")
        assert await stored(cluster) == {last: 7}
        assert (await client.get("crd", "cups.a.io"))["status"]["storedVersions"] == [last]


async def test_a_built_in_kind_is_not_written_and_an_end_stays() -> None:
    async with small_cluster(0, "storage-version-migrator") as cluster:
        client, kind = cluster.client, "storageversionmigrations"
        before = await client.get("namespaces", "default")
        await client.apply(MIGRATION.replace("a.io", "''").replace("cups", "namespaces"))
        await cluster.wait_for(f"{kind}/m", "Succeeded")
        assert await client.get("namespaces", "default") == before
        with pytest.raises(StatusError, match="Success condition cannot be set to false"):
            await client.patch(kind, "m", {"status": {"conditions": []}}, subresource="status")
        with pytest.raises(StatusError, match="immutable"):
            await client.apply(MIGRATION)


async def test_one_of_no_resource_fails() -> None:
    async with small_cluster(0, "storage-version-migrator") as cluster:
        await cluster.client.apply(MIGRATION)
        ended = await cluster.wait_for("storageversionmigration/m", "Failed", timeout_s=70)
        assert "does not exist" in condition(ended, "Failed")["message"]
