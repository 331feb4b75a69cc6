"""Nodes and clients that outlive a restore of the masters follow the restored history."""

from unittest.mock import AsyncMock

import anyio
import attrs
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.client import Informer
from kube_actors.cluster import master
from kube_actors.cluster.restored_store import OffsetStore, Restore, find_restore
from kube_actors.node.runtimes import ContainerState
from kube_actors.store import MemoryDisk, disks_from_snapshot
from kube_actors.store.messages import (
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    FutureRevision,
    Range,
    Txn,
    Watch,
)
from tests.cluster.few_controllers import only
from tests.node.whole import pod
from tests.store.groups import open_group, put

pytestmark = pytest.mark.anyio


@pytest.fixture
def disks(monkeypatch):
    """The masters' disks, which a test may replace. The masters act as `master` processes do."""
    disks = {number: MemoryDisk() for number in (1, 2, 3)}
    children = master._children

    def with_restores(plan, *rest):
        plan = attrs.evolve(plan, disk=lambda: disks[plan.number], restored=lambda _: None)
        return children(plan, *rest)

    monkeypatch.setattr(master, "_children", with_restores)
    return disks


async def restore(cluster, disks, snapshot, masters, down_s=1):
    faults = [cluster.faults.kill(f"master/{number + 1}") for number in range(masters)]
    await anyio.sleep(down_s)
    disks.update(disks_from_snapshot(snapshot, masters))
    for fault in faults:
        fault.heal()
    await anyio.sleep(5)


async def run_pod(client, name):
    await client.apply(pod(name, nodeName="node-1"))
    await client.wait_for(f"pod/{name}", "Ready", timeout_s=60)


async def write(client, count):
    for number in range(count):
        await client.apply(f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c{number}}}}}")


@pytest.mark.parametrize(("masters", "lost", "new"), [(3, 30, 0), (1, 0, 60)])
async def test_a_node_and_an_informer_list_again_after_each_restore(disks, masters, lost, new):
    """With ``new`` writes, the restored store has passed the old revision when the node returns."""
    options = {"runtime": "simulated", "listen": None, "seed": 1, "controllers": only()}
    async with Cluster(masters, 1, **options) as cluster, anyio.create_task_group() as tasks:
        client = cluster.client
        informer = Informer(client, "pods")
        tasks.start_soon(informer.run)
        await run_pod(client, "kept")
        await run_pod(client, "back")
        snapshot = await cluster.snapshot()
        for attempt in ("first", "second"):
            await client.delete("pods", "back", "default")
            await write(client, lost)
            await run_pod(client, "lost")
            await anyio.sleep(40)
            outdated = await client.get("pods", "kept", "default")
            with cluster.faults.partition("node/node-1"):
                await restore(cluster, disks, snapshot, masters)
                await write(client, new)
            with pytest.raises(StatusError) as refusal:
                await client.update(outdated)
            assert refusal.value.code == 409
            await run_pod(client, attempt)
            await anyio.sleep(40)
            names = {"kept", "back", attempt}
            runtime = cluster.faults.machines["node/node-1"].runtime
            uids = {each["metadata"]["uid"] for each in await client.items("pods", "default")}
            assert {sandbox.pod_uid for sandbox in runtime.sandboxes()} == uids
            assert {record.name for record in informer.values()} == names
            for name in names:
                await client.wait_for(f"pod/{name}", "Ready", timeout_s=1)
        tasks.cancel_scope.cancel()


async def test_a_master_on_an_empty_disk_ends_no_pod(disks):
    async def restart_on(disk):
        with cluster.faults.kill("master/1"):
            await anyio.sleep(1)
            disks[1] = disk
        await anyio.sleep(60)

    options = {"runtime": "simulated", "listen": None, "seed": 1, "controllers": only()}
    async with Cluster(1, 1, **options) as cluster:
        await write(cluster.client, 200)
        await run_pod(cluster.client, "kept")
        runtime, own_disk = cluster.faults.machines["node/node-1"].runtime, disks[1]
        before = list(runtime.sandboxes())
        await restart_on(MemoryDisk())
        assert await cluster.client.items("pods") == []
        assert list(runtime.sandboxes()) == before
        await restart_on(own_disk)
        assert list(runtime.sandboxes()) == before
        await run_pod(cluster.client, "new")


async def test_a_node_that_cannot_list_its_pods_again_does_not_renew_its_lease(disks, monkeypatch):
    options = {"runtime": "simulated", "listen": None, "seed": 1, "controllers": only()}
    async with Cluster(1, 1, **options) as cluster:

        async def renewed_at():
            lease = await cluster.client.get("leases", "node-1", "kube-node-lease")
            return lease["spec"]["renewTime"]

        await anyio.sleep(15)
        snapshot, before = await cluster.snapshot(), await renewed_at()
        with monkeypatch.context() as patch:
            patch.setattr(Informer, "_needs_relist", AsyncMock(return_value=False))
            await restore(cluster, disks, snapshot, 1)
            await anyio.sleep(30)
            assert await renewed_at() == before
        await anyio.sleep(30)
        assert await renewed_at() > before


async def test_a_store_that_was_never_restored_has_no_offset():
    async with open_group(1) as group:
        assert await find_restore(group.client, group.actor.clock) == Restore()
        assert (await group.client.range(Range(b"\0", b"\0"))).kvs == ()


async def test_revisions_from_before_the_offset_are_compacted_and_match_no_key():
    async with open_group(1) as group:
        await find_restore(group.client, group.actor.clock)
        store = OffsetStore(group.client, 1000)
        assert (await store.txn(put(b"a"))).revision == await store.current_revision() == 1002
        async with store.watch(Watch(b"a", start_revision=1002)) as stream:
            events = await anext(each.events async for each in stream if each.events)
        assert [event.kv.mod_revision for event in events] == [1002]
        for key, revision, holds in [(b"a", 1002, True), (b"a", 2, False), (b"b", 1000, False)]:
            guard = Compare(key, CompareTarget.MOD, CompareResult.EQUAL, revision)
            assert (await store.txn(Txn((guard,), ()))).succeeded == holds
        with pytest.raises(Compacted, match="1001"):
            await store.range(Range(b"a", revision=2))
        with pytest.raises(FutureRevision, match="100"):
            await store.range(Range(b"a", revision=1009))
        assert await store.compact(1002) == 1002


@pytest.mark.parametrize("down_s", [1, 60])
async def test_a_pod_that_was_terminating_in_the_lost_history_runs_again(disks, down_s):
    """Its containers are still stopping when the masters return, or have stopped."""
    options = {"runtime": "simulated", "listen": None, "seed": 1, "controllers": only()}
    async with Cluster(1, 1, **options) as cluster:
        client, slow = cluster.client, pod("slow", nodeName="node-1", restartPolicy="Always")
        slow["spec"]["terminationGracePeriodSeconds"] = 30
        slow["spec"]["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": 20}}}
        await client.apply(slow)
        uid = (await client.wait_for("pod/slow", "Ready", timeout_s=60))["metadata"]["uid"]
        snapshot = await cluster.snapshot()
        await client.delete("pods", "slow", "default")
        await anyio.sleep(0.1)
        await restore(cluster, disks, snapshot, 1, down_s)
        await anyio.sleep(60)
        await client.wait_for("pod/slow", "Ready", timeout_s=1)
        runs = cluster.faults.machines["node/node-1"].runtime.containers(uid)
        assert [run.state for run in runs].count(ContainerState.RUNNING) == 1
        await client.delete("pods", "slow", "default")
        await anyio.sleep(10)
        assert await client.get("pods", "slow", "default"), "it gets a new grace period"
