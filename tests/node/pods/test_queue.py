"""When a node's pods are decided on: by one task at a time, and with no task that waits."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from math import inf
from typing import Any, cast

import anyio
import pytest

from kube_actors.actor import ActorSystem
from kube_actors.node.pods import PodEntry, PodQueue

pytestmark = pytest.mark.anyio


class Node:
    """One pod, a runtime that only notes the time, and a decision that takes a second."""

    queue: PodQueue

    def __init__(self) -> None:
        self.entry = PodEntry("uid", "default", "pod", cast(Any, None), accepted_at=0.0)
        self.advanced_to = 0.0
        self.decided_at: list[float] = []

    def next_due(self) -> float:
        return inf

    def advance(self, now: float) -> None:
        self.advanced_to = now

    async def step(self, entry: PodEntry) -> None:
        while entry.needs_sync:
            entry.needs_sync = False
            self.decided_at.append(self.advanced_to)
            await anyio.sleep(1)
        entry.is_syncing = False


@asynccontextmanager
async def node() -> AsyncIterator[tuple[Node, float]]:
    async with (
        ActorSystem() as system,
        system.client("kubelet/a") as actor,
        anyio.create_task_group() as tasks,
    ):
        made = Node()
        made.queue = PodQueue({"uid": made.entry}, cast(Any, made), actor, tasks)
        yield made, actor.clock.now()


async def test_nothing_is_decided_before_the_queue_is_open_and_then_on_the_facts_of_now() -> None:
    async with node() as (it, began):
        it.queue.enqueue("uid")
        await anyio.sleep(5)
        assert it.decided_at == []
        it.queue.open(it.step)
    assert it.decided_at == [pytest.approx(began + 5, abs=0.01)]


async def test_whatever_happens_during_a_decision_leads_to_one_more() -> None:
    async with node() as (it, _):
        it.queue.open(it.step)
        await anyio.sleep(0.5)
        for _ in range(3):
            it.queue.enqueue("uid")
    assert len(it.decided_at) == 2


async def test_timers_ring_in_the_order_of_their_times_whichever_was_set_first() -> None:
    async with node() as (it, began):
        it.queue.open(it.step)
        rung: list[float] = []
        for delay_s in (20, 10, 30):
            it.queue.at(began + delay_s, lambda: rung.append(it.advanced_to - began))
        await anyio.sleep(40)
    assert rung == pytest.approx([10, 20, 30], abs=0.01)


async def test_what_a_timer_raises_is_the_crash_of_its_node_alone() -> None:
    async with ActorSystem() as system, system.client("kubelet/a") as actor:
        with pytest.RaisesGroup(ZeroDivisionError):
            async with anyio.create_task_group() as tasks:
                it = Node()
                queue = PodQueue({}, cast(Any, it), actor, tasks)
                queue.open(it.step)
                queue.at(actor.clock.now() + 1, cast(Any, lambda: 1 / 0))
                await anyio.sleep(2)
