"""A run and the threads outside it do not affect each other."""

import asyncio
import random
import ssl
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import anyio
import pytest
import trio
from anyio.from_thread import start_blocking_portal

from kube_actors.simulation.in_process import host_guests
from kube_actors.simulation.in_process.interception import outside


@pytest.fixture
def elsewhere() -> Iterator[Callable[..., Any]]:
    """Call a function, during a run, in a thread that does not belong to it."""
    with ThreadPoolExecutor(1) as pool:
        yield outside()(lambda *call: pool.submit(*call).result())


async def wake_order() -> list[int]:
    order = []
    event = anyio.Event()

    async def wake(number: int) -> None:
        await event.wait()
        order.append(number)

    async with anyio.create_task_group() as tasks:
        for number in range(9):
            tasks.start_soon(wake, number)
        await anyio.wait_all_tasks_blocked()
        event.set()
    return order


def test_a_trio_task_from_before_the_run_keeps_its_hash(run: Any) -> None:
    async def main() -> int:
        return hash(task)

    with start_blocking_portal("trio") as portal:
        task = portal.call(trio.lowlevel.current_root_task)
        assert run(main) == hash(task)


def test_another_trio_loop_does_not_change_the_order_of_tasks(run: Any, elsewhere: Any) -> None:
    async def main(has_neighbour: bool) -> list[int]:
        if has_neighbour:
            elsewhere(trio.run, wake_order)
        return await wake_order()

    state = trio._core._run._r.getstate()
    alone = run(main, False)
    assert trio._core._run._r.getstate() == state
    assert run(main, True) == alone


def test_another_asyncio_loop_gets_plain_sets(run: Any, elsewhere: Any) -> None:
    async def wait() -> Any:
        return await asyncio.wait([asyncio.create_task(anyio.lowlevel.checkpoint())])

    async def main() -> Any:
        return elsewhere(asyncio.run, wait())

    assert [*map(type, run(main))] == [set, set]


def test_other_threads_have_their_own_state_of_random(run: Any, elsewhere: Any) -> None:
    async def main(other_seed: int) -> tuple[float, float]:
        theirs = elsewhere(random.random)
        elsewhere(random.seed, other_seed)
        return theirs, random.random()

    _, ours = run(main, 1)
    assert run(main, 2) == (random.Random(1).random(), ours)


def test_other_threads_load_certificates_beside_guests(elsewhere: Any, tmp_path: Path) -> None:
    async def main() -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        with pytest.raises(FileNotFoundError):
            elsewhere(context.load_verify_locations, tmp_path / "missing")

    host_guests(main, 0)


def test_tools_are_recognised_by_their_exact_module(run: Any) -> None:
    tools = ["coverage", "coverage.control", "bdb", "_pydevd_bundle.pydevd_comm"]
    others = ["coverage_report", "bdb_store", "tempfiles", "debugpy_notes", "kube_actors.hosts"]

    async def main() -> list[str]:
        scopes = [{"__name__": name, "time": time} for name in tools + others]
        return [scope["__name__"] for scope in scopes if eval("time.monotonic()", scope) != 0]

    assert run(main) == tools
