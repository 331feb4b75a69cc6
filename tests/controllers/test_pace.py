"""With ``paced_controllers``, the built-in controllers are no faster than Kubernetes' own."""

from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors import Cluster, Timings
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio

LEASE = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
HELD = ["example.com/held"]


@asynccontextmanager
async def running(controller, paced=True):
    timings = Timings(paced_controllers=paced)
    async with Cluster(1, 0, listen=None, controllers=only(controller), timings=timings) as cluster:
        await anyio.sleep(5)
        yield cluster


async def create(client, name, owner=None, finalizers=()):
    metadata = {"name": name, "finalizers": list(finalizers)}
    if owner is not None:
        reference = {"name": "owner", "uid": owner["metadata"]["uid"], "blockOwnerDeletion": True}
        metadata["ownerReferences"] = [LEASE | reference]
    return await client.create(LEASE | {"metadata": metadata})


async def names(client, kind="leases"):
    return {each["metadata"]["name"] for each in (await client.list(kind, "default"))["items"]}


@pytest.mark.parametrize(("paced", "least", "most"), [(False, 80, 80), (True, 20, 50)])
async def test_a_controller_gets_a_burst_of_30_requests_and_then_20_a_second(paced, least, most):
    async with running("replicaset", paced) as cluster:
        spec = {"automountServiceAccountToken": False, "containers": [{"name": "a", "image": "a"}]}
        template = {"metadata": {"labels": {"a": "b"}}, "spec": spec}
        spec = {"replicas": 80, "selector": {"matchLabels": {"a": "b"}}, "template": template}
        await cluster.client.create(
            {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "a"}, "spec": spec}
        )
        await anyio.sleep(1)
        assert least <= len(await names(cluster.client, "pods")) <= most
        await anyio.sleep(10)
        assert len(await names(cluster.client, "pods")) == 80


async def test_the_garbage_collector_needs_two_of_its_40_requests_a_second_for_a_deletion():
    async with running("garbage-collector") as cluster:
        owner = await create(cluster.client, "owner")
        for number in range(80):
            await create(cluster.client, f"dependent-{number}", owner)
        await cluster.client.delete("leases", "owner")
        await anyio.sleep(3)
        assert await names(cluster.client)
        await anyio.sleep(0.5)
        assert not await names(cluster.client)


@pytest.mark.parametrize("event", ["sibling removed", "controllers restarted"])
async def test_a_dependent_created_during_a_foreground_deletion_waits_for_the_next_pass(event):
    async with running("garbage-collector") as cluster:
        client = cluster.client
        owner = await create(client, "owner")
        for name in ("first", "second"):
            await create(client, name, owner, HELD)
        await client.delete("leases", "owner", propagation="Foreground")
        await anyio.sleep(1)
        await create(client, "third", owner)
        await anyio.sleep(60)
        assert await names(client) == {"owner", "first", "second", "third"}
        if event == "sibling removed":
            await client.patch("leases", "first", {"metadata": {"finalizers": None}})
        else:
            cluster.faults.kill("controllers/1")
            cluster.faults.revive("controllers/1")
        await anyio.sleep(30)
        assert await names(client) - {"first"} == {"owner", "second"}
