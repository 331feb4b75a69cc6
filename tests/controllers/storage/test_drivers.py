"""What a storage driver's own programs find here, and what our provisioner does in their place."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from tests.cluster.few_controllers import PROTECTION, VOLUMES, small_cluster
from tests.node.whole import events, pod, run

pytestmark = pytest.mark.anyio

ONCE = {"accessModes": ["ReadWriteOnce"]}
MOUNTED = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]


async def create(cluster: Cluster, kind: str, name: str, **fields: Any) -> None:
    version = "v1" if kind.startswith("Persistent") else "storage.k8s.io/v1"
    await cluster.client.create(
        {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}
    )


async def claim(cluster: Cluster, **spec: Any) -> None:
    await create(
        cluster,
        "PersistentVolumeClaim",
        "data",
        spec={**ONCE, "resources": {"requests": {"storage": "1Gi"}}, **spec},
    )


async def bound_to_a_driver(cluster: Cluster, **spec: Any) -> None:
    csi = {"driver": "disk.example.com", "volumeHandle": "1"}
    await create(
        cluster,
        "PersistentVolume",
        "disk",
        spec={**ONCE, "capacity": {"storage": "1Gi"}, "csi": csi, **spec},
    )
    await claim(cluster, storageClassName="", **spec)
    await cluster.wait_for("pvc/data", "jsonpath={.status.phase}=Bound")


async def attached(cluster: Cluster) -> dict[str, str]:
    await anyio.sleep(1)
    found = await cluster.client.list("volumeattachments")
    return {each["spec"]["nodeName"]: each["metadata"]["name"] for each in found["items"]}


async def test_a_volume_goes_to_the_next_node_when_its_attacher_has_let_go_of_the_last() -> None:
    async with small_cluster(2, *VOLUMES, *PROTECTION) as cluster:
        await bound_to_a_driver(cluster)
        await run(cluster, pod("a", volumes=MOUNTED, nodeName="node-1"))
        name = (await attached(cluster))["node-1"]
        await cluster.client.patch("volumeattachments", name, {"metadata": {"finalizers": ["a/b"]}})
        await cluster.client.create(pod("b", volumes=MOUNTED, nodeName="node-2"))
        await cluster.client.delete("pods", "a")
        assert list(await attached(cluster)) == ["node-1"]
        assert "Multi-Attach" in (await events(cluster, "FailedAttachVolume"))[0]
        await cluster.client.patch("volumeattachments", name, {"metadata": {"finalizers": None}})
        assert list(await attached(cluster)) == ["node-2"]
        await create(cluster, "CSIDriver", "disk.example.com", spec={"attachRequired": False})
        assert await attached(cluster) == {}


async def test_a_volume_and_its_attributes_that_were_deleted_go_behind_their_claim() -> None:
    async with small_cluster(0, *VOLUMES, *PROTECTION) as cluster:
        await create(
            cluster,
            "VolumeAttributesClass",
            "gold",
            driverName="disk.example.com",
            parameters={"iops": "1"},
        )
        await bound_to_a_driver(cluster, volumeAttributesClassName="gold")
        await anyio.sleep(1)
        for kind, name in (("vac", "gold"), ("pv", "disk"), ("pvc", "data")):
            await cluster.client.get("vac", "gold")
            await cluster.client.delete(kind, name)
            await anyio.sleep(1)
        await cluster.wait_for("vac/gold", "delete")


async def test_another_provisioner_is_asked_by_the_annotation_that_it_waits_for() -> None:
    async with small_cluster(0, *VOLUMES, *PROTECTION) as cluster:
        await create(cluster, "StorageClass", "theirs", provisioner="example.com/disk")
        await claim(cluster, storageClassName="theirs")
        await anyio.sleep(1)
        notes = (await cluster.client.get("pvc", "data"))["metadata"]["annotations"]
        assert notes["volume.kubernetes.io/storage-provisioner"] == "example.com/disk"


async def test_a_claim_grows_if_its_class_allows_it() -> None:
    more = {"spec": {"resources": {"requests": {"storage": "2Gi"}}}}
    async with small_cluster(1, *VOLUMES, *PROTECTION) as cluster:
        await claim(cluster)
        await run(cluster, pod("a", volumes=MOUNTED))
        with pytest.raises(StatusError, match="must support resize"):
            await cluster.client.patch("pvc", "data", more)
        await cluster.client.patch("storageclasses", "standard", {"allowVolumeExpansion": True})
        await anyio.sleep(1)
        await cluster.client.patch("pvc", "data", more)
        await cluster.wait_for("pvc/data", "jsonpath={.status.capacity.storage}=2Gi")


async def test_who_wants_a_copy_is_not_given_an_empty_directory() -> None:
    async with small_cluster(1, *VOLUMES, *PROTECTION) as cluster:
        await claim(cluster, dataSource={"kind": "PersistentVolumeClaim", "name": "other"})
        await cluster.client.create(pod("a", volumes=MOUNTED))
        await anyio.sleep(5)
        assert "no dataSource" in (await events(cluster, "ProvisioningFailed"))[0]
        assert (await cluster.client.list("pv"))["items"] == []
