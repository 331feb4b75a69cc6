"""The worker pool reuses tasks and reaps idle ones."""

import anyio
import pytest

from kube_actors.actor import ActorSystem, Workers
from kube_actors.actor.supervision.workers import IDLE_TIMEOUT_S

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


class Jobs:
    """Each takes a moment; ``tasks`` are those that did one."""

    def __init__(self) -> None:
        self.done: list[int] = []
        self.tasks: set[int] = set()

    async def work(self, job: int) -> None:
        await anyio.sleep(IDLE_TIMEOUT_S / 100)
        self.done.append(job)
        self.tasks.add(anyio.get_current_task().id)

    def living(self) -> int:
        return sum(task.id in self.tasks for task in anyio.get_running_tasks())


async def test_idle_workers_are_reaped_after_a_burst() -> None:
    jobs = Jobs()
    async with ActorSystem() as system, system.client("client/1") as actor:
        workers = Workers(actor, jobs.work, kept=3)
        for _ in range(2):
            for job in range(40):
                workers.give(job)
            await anyio.sleep(IDLE_TIMEOUT_S / 2)
            assert jobs.living() == 40
            await anyio.sleep(2 * IDLE_TIMEOUT_S)
            assert jobs.living() == 3
    assert sorted(jobs.done) == sorted(2 * list(range(40)))


async def test_busy_workers_are_not_reaped() -> None:
    jobs = Jobs()
    async with ActorSystem() as system, system.client("client/1") as actor:
        workers = Workers(actor, jobs.work, kept=0)
        for _ in range(20):
            for job in range(10):
                workers.give(job)
            await anyio.sleep(IDLE_TIMEOUT_S / 3)
            assert jobs.living() == 10
        assert len(jobs.tasks) == 10


async def test_actor_can_exit_before_its_idle_workers_are_reaped() -> None:
    jobs = Jobs()
    async with ActorSystem() as system:
        async with system.client("client/1") as actor:
            Workers(actor, jobs.work, kept=0).give(1)
            await anyio.sleep(IDLE_TIMEOUT_S / 2)
        await anyio.sleep(3 * IDLE_TIMEOUT_S)
    assert jobs.done == [1]
