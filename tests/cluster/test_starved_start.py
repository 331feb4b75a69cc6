"""A process that hardly gets to run has its cluster late, and is not told that it never came."""

import asyncio

import anyio
import pytest

from kube_actors import Cluster
from tests.cluster.few_controllers import only


@pytest.mark.anyio
@pytest.mark.both_loops
async def test_time_in_which_nobody_ran_does_not_count(anyio_backend) -> None:
    async def starve() -> None:
        while True:
            if anyio_backend[0] == "trio":
                anyio_backend[1]["clock"].jump(0.1)
            else:
                asyncio.get_running_loop()._virtual_s += 0.1
            await anyio.lowlevel.checkpoint()

    started_s = anyio.current_time()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(starve)
        async with Cluster(
            1, 1, runtime="simulated", listen=None, seed=1, ready_timeout_s=1, controllers=only()
        ):
            ready_s = anyio.current_time()
        tasks.cancel_scope.cancel()
    assert ready_s - started_s > 2
