"""What a pod is given and refused because of its node: PodTopologyLabels, PodResizeValidator."""

import pytest

from kube_actors.api import StatusError
from tests.cluster.few_controllers import small_cluster
from tests.node.pods.test_capacity import resize
from tests.node.whole import asking, pod, run

pytestmark = pytest.mark.anyio

ZONE, REGION = "topology.kubernetes.io/zone", "topology.kubernetes.io/region"


@pytest.mark.parametrize("place", [{}, {"nodeName": "node-1"}])
async def test_a_pod_is_labelled_with_the_zone_and_region_of_its_node(
    place: dict[str, str],
) -> None:
    async with small_cluster(1) as cluster:
        labels = {ZONE: "a", REGION: "north", "disk": "ssd"}
        await cluster.client.patch("nodes", "node-1", {"metadata": {"labels": labels}})
        wanted = pod("a", **place)
        wanted["metadata"]["labels"] = {ZONE: "mine", "app": "web"}
        await run(cluster, wanted)
        found = await cluster.client.get("pods", "a")
        assert found["metadata"]["labels"] == {ZONE: "a", REGION: "north", "app": "web"}


async def test_a_resize_beyond_all_that_the_node_has_is_refused() -> None:
    async with small_cluster(1, memory="8Gi") as cluster:
        await run(cluster, pod("a", asking(cpu="1", memory="1Gi")))
        with pytest.raises(StatusError) as refused:
            await resize(cluster, "a", cpu="5", memory="9Gi")
        assert refused.value.message == (
            'pods "a" is forbidden: node didn\'t have enough allocatable resources: '
            "cpu, requested: 5000, allocatable: 4000; "
            "memory, requested: 9663676416, allocatable: 8589934592"
        )
        assert refused.value.status()["details"]["causes"] == [{"reason": "NodeCapacity"}]
        await resize(cluster, "a", cpu="4", memory="8Gi")


async def test_a_resize_needs_a_node_of_linux_or_none_yet() -> None:
    async with small_cluster(1) as cluster:
        await cluster.client.create(pod("waits", asking(cpu="50")))
        await resize(cluster, "waits", cpu="100")
        await cluster.client.create(pod("a", asking(cpu="1"), nodeName="other"))
        await resize(cluster, "a", cpu="1")
        with pytest.raises(StatusError, match='node "other" not found'):
            await resize(cluster, "a", cpu="2")
        metadata = {"name": "other", "labels": {"kubernetes.io/os": "windows"}}
        await cluster.client.create({"apiVersion": "v1", "kind": "Node", "metadata": metadata})
        with pytest.raises(StatusError, match='only supported on linux nodes, node "other" is "w'):
            await resize(cluster, "a", cpu="2")
