import asyncio

import pytest

from kube_actors.actor.loop import running_library

pytestmark = pytest.mark.both_loops


@pytest.mark.anyio
async def test_wakeup_of_a_task_cancelled_afterwards_passes_to_the_next_waiter(
    anyio_backend_name: str,
) -> None:
    if anyio_backend_name != "asyncio":
        return  # On trio a woken task is never cancelled before it has run.
    queue = running_library().parking()
    first, second = (asyncio.create_task(queue.wait()) for _ in range(2))
    await asyncio.sleep(0)
    queue.wake()
    first.cancel()
    await asyncio.wait_for(second, 1)
    assert first.cancelled()


@pytest.mark.anyio
async def test_wake_skips_a_cancelled_waiter(anyio_backend_name: str) -> None:
    if anyio_backend_name != "asyncio":
        return
    queue = running_library().parking()
    first, second = (asyncio.create_task(queue.wait()) for _ in range(2))
    await asyncio.sleep(0)
    first.cancel()
    queue.wake()
    await asyncio.wait_for(second, 1)
    assert first.cancelled()
