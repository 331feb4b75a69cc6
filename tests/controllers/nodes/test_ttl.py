"""Nodes are told for how long they may keep objects, by how many they are."""

import anyio
import pytest

from kube_actors.controllers.nodes.ttl import ANNOTATION
from tests.cluster.few_controllers import small_cluster
from tests.controllers.nodes.test_ipam import node


@pytest.mark.system
@pytest.mark.anyio
async def test_it_rises_above_a_hundred_nodes_and_falls_below_ninety() -> None:
    async with small_cluster(1, "ttl") as cluster:
        client = cluster.client

        async def said() -> set[str]:
            await anyio.sleep(4)
            nodes = (await client.list("nodes"))["items"]
            return {each["metadata"]["annotations"][ANNOTATION] for each in nodes}

        for number in range(99):
            await client.create(node(f"n{number}"))
        assert await said() == {"0"}
        await client.create(node("one-more"))
        assert await said() == {"15"}
        for number in range(11):
            await client.delete("nodes", f"n{number}")
        await client.patch("nodes", "n50", {"metadata": {"annotations": {ANNOTATION: "0"}}})
        assert await said() == {"15"}
        await client.delete("nodes", "one-more")
        assert await said() == {"0"}
