"""A node's Lease belongs to its current Node, or the garbage collector would delete it."""

import anyio
import pytest

from kube_actors import Cluster


@pytest.mark.anyio
async def test_the_lease_follows_a_node_that_is_replaced_between_two_heartbeats():
    async with Cluster(1, 1, runtime="simulated", listen=None) as cluster:
        old = await cluster.client.get("nodes", "node-1")
        await cluster.client.delete("nodes", "node-1")
        new = await cluster.client.create({**old, "metadata": {"name": "node-1"}})
        await anyio.sleep(35)
        lease = await cluster.client.get("leases", "node-1", "kube-node-lease")
        assert lease["metadata"]["ownerReferences"][0]["uid"] == new["metadata"]["uid"]
