"""A process that hardly gets to run has its cluster late, and is not told that it never came."""

import anyio
import trio
import trio.testing

from kube_actors import Cluster


def test_time_in_which_nobody_ran_does_not_count() -> None:
    clock = trio.testing.MockClock(autojump_threshold=0)

    async def starve() -> None:
        while True:
            clock.jump(0.1)
            await anyio.lowlevel.checkpoint()

    async def main() -> float:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(starve)
            async with Cluster(1, 1, runtime="simulated", listen=None, seed=1, ready_timeout_s=1):
                ready_s = anyio.current_time()
            tasks.cancel_scope.cancel()
        return ready_s

    assert trio.run(main, clock=clock) > 2
