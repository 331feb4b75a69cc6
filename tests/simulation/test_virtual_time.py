import asyncio
import socket
import subprocess
import sys
import threading
import time
from typing import Any

import anyio
import anyio.to_thread
import pytest

from kube_actors.simulation import backend_options

pytestmark = pytest.mark.both_loops

SCRIPT = """
import sys, anyio
from kube_actors.simulation import backend_options

async def main():
    log = []
    async def worker(name, step_s):
        for turn in range(20):
            await anyio.sleep(step_s)
            log.append(f"{name}{turn}@{anyio.current_time():.3f}")
    ballast = [object() for _ in range(int(sys.argv[2]))]
    async with anyio.create_task_group() as tasks:
        for number in range(12):
            tasks.start_soon(worker, chr(97 + number), 0.25 * (1 + number % 3))
    print(" ".join(log))

backend, options = backend_options(sys.argv[1], seed=5)
anyio.run(main, backend=backend, backend_options=options)
"""


@pytest.mark.anyio
async def test_long_sleep_advances_virtual_time_without_waiting() -> None:
    start_s = anyio.current_time()
    real_start_s = time.perf_counter()
    await anyio.sleep(86_400 - 1)
    assert anyio.current_time() - start_s == pytest.approx(86_399)
    assert time.perf_counter() - real_start_s < 60


@pytest.mark.anyio
async def test_sleeping_tasks_wake_in_deadline_order() -> None:
    woken: list[float] = []

    async def sleep(for_s: float) -> None:
        await anyio.sleep(for_s)
        woken.append(for_s)

    async with anyio.create_task_group() as tasks:
        for for_s in (3.0, 1.0, 2.0, 0.5, 1000.0):
            tasks.start_soon(sleep, for_s)
    assert woken == [0.5, 1.0, 2.0, 3.0, 1000.0]


@pytest.mark.anyio
async def test_clock_does_not_advance_while_a_task_is_runnable() -> None:
    start_s = anyio.current_time()
    with anyio.fail_after(1):
        for _ in range(1000):
            await anyio.lowlevel.checkpoint()
    assert anyio.current_time() == start_s


@pytest.mark.parametrize("limited", [True, False])
@pytest.mark.anyio
async def test_clock_does_not_advance_while_a_worker_thread_runs(limited: bool) -> None:
    limiter = anyio.CapacityLimiter(1) if limited else None
    release = threading.Event()
    slept: list[float] = []

    async def sleep_an_hour() -> None:
        await anyio.sleep(3600)
        slept.append(anyio.current_time())

    def work() -> bool:
        return release.wait(0.05)

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(sleep_an_hour)
        for _ in range(3):
            start_s = anyio.current_time()
            assert not await anyio.to_thread.run_sync(work, limiter=limiter)
            assert anyio.current_time() == start_s
            assert slept == []
    assert len(slept) == 1


@pytest.mark.anyio
async def test_clock_does_not_advance_while_an_asyncio_executor_runs(
    anyio_backend_name: str,
) -> None:
    if anyio_backend_name != "asyncio":
        return
    release = threading.Event()
    loop = asyncio.get_running_loop()
    with anyio.fail_after(10):
        assert not await loop.run_in_executor(None, release.wait, 0.05)
    assert loop.time() < 10


@pytest.mark.anyio
async def test_clock_advances_only_to_the_earliest_timer() -> None:
    event = anyio.Event()

    async def set_soon() -> None:
        await anyio.sleep(1)
        event.set()

    start_s = anyio.current_time()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(set_soon)
        with anyio.fail_after(100):
            await event.wait()
    assert anyio.current_time() - start_s == pytest.approx(1)


@pytest.mark.anyio
async def test_readable_socket_is_served_before_the_clock_advances() -> None:
    left, right = socket.socketpair()
    with left, right:
        left.setblocking(False)
        right.send(b"now")
        with anyio.fail_after(1):
            await anyio.wait_readable(left)
        assert left.recv(3) == b"now"


@pytest.mark.anyio
async def test_wait_all_tasks_blocked_returns_before_the_clock_advances() -> None:
    start_s = anyio.current_time()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(anyio.sleep, 5)
        await anyio.wait_all_tasks_blocked()
        assert anyio.current_time() == start_s
        tasks.cancel_scope.cancel()


@pytest.mark.real_time
@pytest.mark.anyio
async def test_a_test_marked_real_time_runs_on_the_machines_clock() -> None:
    start_s = anyio.current_time()
    real_start_s = time.perf_counter()
    await anyio.sleep(0.05)
    assert time.perf_counter() - real_start_s >= 0.04
    assert anyio.current_time() - start_s < 60


def run_once(backend: str, ballast: int, hash_seed: str) -> str:
    process = subprocess.run(
        [sys.executable, "-c", SCRIPT, backend, str(ballast)],
        capture_output=True,
        text=True,
        check=True,
        env={"PYTHONHASHSEED": hash_seed},
    )
    return process.stdout


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_task_order_is_the_same_across_processes_and_hash_seeds(backend: str) -> None:
    first = run_once(backend, 0, "1")
    assert first
    assert run_once(backend, 54_321, "2") == first


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_backend_options_give_anyio_run_virtual_time(backend: str) -> None:
    async def main() -> float:
        await anyio.sleep(80_000)
        return anyio.current_time()

    name, options = backend_options(backend)
    kwargs: dict[str, Any] = {"backend": name, "backend_options": options}
    assert anyio.run(main, **kwargs) >= 80_000
