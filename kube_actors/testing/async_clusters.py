"""The cluster behind the fixture ``async_cluster``: reset and reused if possible, else new."""

from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any

import anyio

from kube_actors.cluster import Cluster
from kube_actors.cluster.kind_replacement import Baseline, NotRestored
from kube_actors.testing.clusters import DEFAULTS, is_in_memory
from kube_actors.testing.shared_loop import IdleCluster, SharedLoop

IDLE_MAX_S = 1.0
"""The longest pause between tests that share a cluster; after more, its Leases may have expired."""


@asynccontextmanager
async def lent(options: Mapping[str, Any], loop: SharedLoop) -> AsyncIterator[Cluster]:
    """Provide a running cluster with these options for one test. Raises InvalidConfig.

    Afterwards it is reset and left in ``loop``, if the next test can use it. It is stopped instead
    after a fault, or if the test has left a task behind, which only the loop's end cancels.
    """
    idle, loop.idle = loop.idle, None
    if idle and anyio.current_time() - idle.since_s > IDLE_MAX_S:
        await idle.cluster.stop()
        idle = None
    cluster = idle.cluster if idle else await Cluster(**{**DEFAULTS, **options}).start()
    async with AsyncExitStack() as stopping:
        stopping.push_async_callback(cluster.stop)
        if not (loop.outlives_test and is_in_memory(options)):
            yield cluster
            return
        baseline = idle.baseline if idle else await Baseline.take(cluster)
        faults: list[object] = []
        cluster.faults.listeners.append(faults.append)
        tasks = _count_detached_tasks()
        yield cluster
        cluster.faults.listeners.remove(faults.append)
        if not faults and _count_detached_tasks() <= tasks:
            with suppress(NotRestored):
                await baseline.restore(cluster)
                loop.idle = IdleCluster(cluster, baseline, anyio.current_time())
                stopping.pop_all()


def _count_detached_tasks() -> int:
    """Count the tasks outside any task group, such as those of ``asyncio.create_task``."""
    return sum(task.parent_id is None for task in anyio.get_running_tasks())
