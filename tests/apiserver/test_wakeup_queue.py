"""Many watchers are woken a few at a time, and none is forgotten."""

import anyio
import pytest

from kube_actors.actor.loop import WaitQueue, running_library
from kube_actors.apiserver.cache.wakeup_queue import AT_ONCE, WakeQueue


@pytest.mark.anyio
async def test_all_have_their_turn_though_those_before_them_leave() -> None:
    async def sleep(sleeper: WaitQueue, scope: anyio.CancelScope) -> None:
        with scope:
            await rota.sleep(sleeper)
        risen.append(sleeper)

    rota, risen = WakeQueue(), []
    sleepers = {running_library().parking(): anyio.CancelScope() for _ in range(20 * AT_ONCE)}
    with anyio.fail_after(5):
        async with anyio.create_task_group() as tasks:
            for each in sleepers.items():
                tasks.start_soon(sleep, *each)
            await anyio.sleep(1)
            for place, (sleeper, scope) in enumerate(sleepers.items()):
                if place < 2 * AT_ONCE:
                    scope.cancel()
                rota.wake(sleeper)
            for _ in range(3):
                await anyio.lowlevel.checkpoint()
            assert 0 < len(risen) <= 6 * AT_ONCE
