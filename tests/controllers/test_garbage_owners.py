"""The garbage collector watches owners of the kinds that it does not cache in full."""

import anyio
import pytest

from kube_actors import Cluster
from tests.cluster.few_controllers import only


@pytest.mark.anyio
@pytest.mark.parametrize(
    "kind",
    [
        "ConfigMap",
        pytest.param("Secret", marks=pytest.mark.system),
        pytest.param("Event", marks=pytest.mark.system),
    ],
)
async def test_an_owner_is_not_polled_and_its_deletion_is_seen_at_once(kind: str) -> None:
    async with Cluster(1, 0, listen=None, controllers=only("garbage-collector")) as cluster:
        await anyio.sleep(5)
        client, type_meta = cluster.client, {"apiVersion": "v1", "kind": kind}
        fields = {"involvedObject": {"namespace": "default"}} if kind == "Event" else {}
        owner = await client.create({**type_meta, **fields, "metadata": {"name": "owner"}})
        reference = {**type_meta, "name": "owner", "uid": owner["metadata"]["uid"]}
        if kind == "Event":
            # Validation forbids only the core group's Events as owners.
            reference["apiVersion"] = "events.k8s.io/v1"
        metadata = {"name": "dependent", "ownerReferences": [reference]}
        await client.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
        await anyio.sleep(5)
        async with cluster.messages(target="apiserver/*") as messages:
            await anyio.sleep(65)
        paths = [message.fields.get("path", "") for message in messages.drain()]
        assert not [path for path in paths if "/namespaces/default/" in path]
        await client.get("secrets", "dependent")
        await client.delete(kind, "owner")
        await cluster.wait_for("secret/dependent", "delete", timeout_s=1)
