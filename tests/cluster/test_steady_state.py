"""State that a running cluster accumulates is released again.

``benchmarks.cluster.uptime`` measures the sum over ten hours.
"""

import gc

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.store import MemoryDisk

pytestmark = pytest.mark.anyio


@pytest.mark.system
async def test_a_quiet_cluster_drops_old_watch_history_and_log_entries() -> None:
    disk = MemoryDisk()
    async with Cluster(1, 0, listen=None, disk=lambda _: disk) as cluster:
        client, versions = cluster.client, []
        await client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}})
        for number in range(120):
            updated = await client.patch("configmaps", "a", {"data": {"n": f"{number:4000}"}})
            versions.append(updated["metadata"]["resourceVersion"])

        async def resume(index: int) -> str:
            async with client.watch("configmaps", resource_version=versions[index]) as events:
                return str((await anext(events)).resource_version)

        await anyio.sleep(310)
        assert await resume(0) == versions[1]
        assert disk.size_bytes > 480_000
        await anyio.sleep(310)
        assert disk.size_bytes < 100_000
        assert await resume(30) == versions[31]
        with pytest.raises(StatusError, match="too old"):
            await resume(0)


async def test_a_watch_that_ends_leaves_no_reference_cycle() -> None:
    async with Cluster(1, 0, listen=None) as cluster:
        await anyio.sleep(10)
        gc.collect()
        gc.set_debug(gc.DEBUG_SAVEALL)
        try:
            async with cluster.client.watch("secrets", timeout_s=1) as expiring:
                assert await anext(expiring, None) is None
            async with cluster.client.watch("secrets", initial_events=True) as abandoned:
                await anext(abandoned)
            await anyio.sleep(10)
            gc.collect()
            garbage = {type(value).__name__ for value in gc.garbage}
        finally:
            gc.set_debug(0)
            gc.garbage.clear()
    assert not garbage & {"Watcher", "StreamWriter"}
