"""Threads take turns with the event loop, and wait on virtual time."""

import asyncio
import queue
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import anyio
import pytest
from anyio import from_thread
from anyio.to_thread import run_sync

import kube_actors
from kube_actors.simulation.determinism import Nondeterminism
from kube_actors.simulation.processes.shim.scheduling import threads


def test_threads_sleep_concurrently_and_wake_in_seeded_order(run: Any) -> None:
    lock = threading.RLock()

    async def main() -> dict[int, float]:
        end_times = {}

        def work(number: int) -> None:
            time.sleep(100)
            with lock:
                from_thread.run(anyio.sleep, 1)
                end_times[number] = time.monotonic()

        async with anyio.create_task_group() as tasks:
            for number in range(6):
                tasks.start_soon(run_sync, work, number)
        return end_times

    first, same_seed, other_seed = (run(main, seed=seed) for seed in (1, 1, 2))
    assert [*first.values()] == [101, 102, 103, 104, 105, 106]
    assert first == same_seed != other_seed


def test_timeouts_are_virtual_and_threads_end_with_the_run(run: Any) -> None:
    thread = threading.Thread(target=threading.Event().wait)

    async def main() -> float:
        thread.start()
        thread.join(10)
        time.sleep(20)  # noqa: ASYNC251
        with pytest.raises(queue.Empty):
            await run_sync(queue.Queue().get, True, 30)
        with anyio.move_on_after(40):
            await run_sync(time.sleep, 1000, abandon_on_cancel=True)
        return anyio.current_time()

    before = {*threading.enumerate()}
    assert run(main) == 100
    assert {*threading.enumerate()} <= before


def test_an_idle_anyio_worker_from_before_the_run_is_not_reused() -> None:
    async def main() -> threading.Thread:
        return await run_sync(threading.current_thread)

    real_worker = anyio.run(main)
    simulated_worker = kube_actors.run(main, virtual_time=True)
    assert simulated_worker is not real_worker
    assert anyio.run(main) is not simulated_worker


def test_an_executor_works_before_during_and_after_a_run() -> None:
    async def main() -> list[float]:
        await asyncio.to_thread(time.sleep, 5)
        loop = asyncio.get_running_loop()
        await asyncio.gather(*(loop.run_in_executor(pool, time.sleep, 10) for _ in range(3)))
        return [loop.time(), pool.submit(time.monotonic).result()]

    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(threading.current_thread).result()
        assert kube_actors.run(main, virtual_time=True, check=True) == [35, 35]
        assert pool.submit(threading.current_thread).result() is worker


def test_blocking_the_event_loop_thread_reports_the_call_site(run: Any, monkeypatch) -> None:
    monkeypatch.setattr(threads, "FOREIGN_WAIT_S", 0)

    async def main() -> None:
        threading.Event().wait()

    with pytest.raises(Nondeterminism, match=r"waits for a thread .* at .*test_threads.py:\d+"):
        run(main)


def test_call_from_a_thread_started_before_the_run_is_rejected() -> None:
    loops: queue.SimpleQueue[Any] = queue.SimpleQueue()
    thread = threading.Thread(target=lambda: loops.get().call_soon_threadsafe(bool))
    thread.start()

    async def main() -> None:
        loops.put(asyncio.get_running_loop())
        thread.join()

    with pytest.raises(Nondeterminism, match="started before the simulated run"):
        kube_actors.run(main, virtual_time=True)


def test_a_debugger_finds_a_thread_in_its_outermost_frame(run: Any) -> None:
    def first_self() -> tuple[object, object]:
        frame = sys._getframe()
        while frame.f_back:
            frame = frame.f_back
        return frame.f_locals["self"], threading.current_thread()

    found, thread = run(run_sync, first_self)
    assert found is thread
