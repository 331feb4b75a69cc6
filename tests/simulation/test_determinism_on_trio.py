"""Trio inside a deterministic run: pytest-trio runs each test twice by ``determinism.run``.

What a test notes in ``LOG`` must be the same both times, whatever the addresses of objects.
"""

import socket
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio

from kube_actors.actor.loop import running_library
from kube_actors.simulation import determinism
from kube_actors.simulation.determinism import Nondeterminism

LOG: list[object] = []
ROUNDS = 20


def seeded(main: Callable[[], Awaitable[Any]], **_: Any) -> None:
    """Run as ``trio.run`` does, but on virtual time and by a seed, and again."""
    logs = []
    for size in (1, 12_345):
        ballast = [object() for _ in range(size)]
        LOG.clear()
        determinism.run(main, backend="trio", seed=1)
        logs.append([*LOG])
        del ballast
    assert logs[0] == logs[1]
    assert logs[0]


pytestmark = pytest.mark.trio(run=seeded)


async def test_waiting_task_times_out_exactly_at_its_virtual_deadline() -> None:
    wait_queue = running_library().parking()
    with trio.move_on_after(86_400) as scope:
        await wait_queue.wait()
    assert scope.cancelled_caught
    assert trio.current_time() == 86_400
    LOG.append(trio.current_time())


async def test_tasks_with_equal_deadlines_are_cancelled_in_deterministic_order() -> None:
    wait_queue = running_library().parking()

    async def wait(number: int) -> None:
        with trio.move_on_after(5):
            try:
                await wait_queue.wait()
            finally:
                LOG.append(number)

    for _ in range(ROUNDS):
        async with trio.open_nursery() as nursery:
            for number in range(9):
                nursery.start_soon(wait, number)
    assert len(LOG) == 9 * ROUNDS


async def test_tasks_woken_together_run_in_deterministic_order() -> None:
    wait_queue = running_library().parking()

    async def wait(number: int) -> None:
        await wait_queue.wait()
        LOG.append(number)

    for _ in range(ROUNDS):
        async with trio.open_nursery() as nursery:
            for number in range(9):
                nursery.start_soon(wait, number)
            await trio.sleep(1)
            wait_queue.wake_all()
    assert len(LOG) == 9 * ROUNDS


async def test_real_socket_raises_nondeterminism() -> None:
    with pytest.raises(Nondeterminism) as caught:
        socket.socket()
    LOG.append(str(caught.value))
