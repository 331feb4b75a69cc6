"""A child process runs inside a run on virtual time, takes none of it, and gets one note."""

import asyncio
import inspect
import multiprocessing
import os
import select
import selectors
import signal
import socket
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor
from subprocess import PIPE
from typing import Any

import anyio
import pytest
import trio

import kube_actors
from kube_actors.simulation import determinism
from kube_actors.simulation.determinism import Nondeterminism
from kube_actors.simulation.in_process import children

ECHO = "echo hello"
PYTHON = [sys.executable, "-IS", "-c"]
COPY = [*PYTHON, "import sys; sys.stdout.buffer.write(sys.stdin.buffer.read())"]
HANG = [*PYTHON, "import time; time.sleep(600)"]
LARGE = b"hello" * 100_000


def popen_and(wait: Any) -> bytes:
    with subprocess.Popen(ECHO, shell=True, stdout=PIPE) as process:
        wait(process)
        return process.communicate()[0]


def wait_with_selector(process: Any) -> None:
    with selectors.PollSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        assert selector.select(60)


def hang() -> None:
    subprocess.run(HANG, timeout=0.01, check=False)


def os_popen() -> bytes:
    with os.popen(ECHO) as pipe:
        return pipe.read().encode()


def through_a_queue() -> Any:
    context = multiprocessing.get_context("fork")
    queue = context.Queue()
    queue.put(b"hel")
    receiver, sender = context.Pipe(duplex=False)
    process = context.Process(target=lambda: sender.send(queue.get() + b"lo"))
    process.start()
    process.join(60)
    queue.close()
    return receiver.recv()


async def anyio_run_process() -> bytes:
    return (await anyio.run_process(COPY, input=LARGE)).stdout[-5:]


async def anyio_open_process() -> bytes:
    async with await anyio.open_process(ECHO) as process:
        await process.wait()
        assert process.stdout
        return await process.stdout.receive()


async def native_process() -> bytes:
    if trio.lowlevel.in_trio_run():
        return (await trio.run_process(COPY, stdin=LARGE, capture_stdout=True)).stdout[-5:]
    process = await asyncio.create_subprocess_exec(*COPY, stdin=PIPE, stdout=PIPE)
    return (await process.communicate(LARGE))[0][-5:]


CALLS = {
    "run": lambda: subprocess.run(ECHO, shell=True, stdout=PIPE, timeout=60, check=True).stdout,
    "input": lambda: subprocess.check_output(COPY, input=b"hello"),
    "wait": lambda: popen_and(lambda process: process.wait(60)),
    "select": lambda: popen_and(lambda process: select.select([process.stdout], [], [], 60)),
    "poll": lambda: popen_and(wait_with_selector),
    "system": lambda: os.system("exit 0") or b"hello",
    "popen": os_popen,
    "multiprocessing": through_a_queue,
    "thread": lambda: anyio.to_thread.run_sync(os_popen),
    "anyio.run_process": anyio_run_process,
    "anyio.open_process": anyio_open_process,
    "native": native_process,
}


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
def test_a_process_takes_no_virtual_time_and_is_noted_once(run: Any, caplog: Any) -> None:
    async def tick() -> None:
        for _ in range(1000):
            await anyio.sleep(0.01)

    async def main() -> dict[str, Any]:
        results = {}
        async with anyio.create_task_group() as group:
            group.start_soon(tick)
            for name, call in CALLS.items():
                output: Any = call()
                output = await output if inspect.isawaitable(output) else output
                results[name] = output.strip(), anyio.current_time()
            group.cancel_scope.cancel()
        return results

    assert run(main) == dict.fromkeys(CALLS, (b"hello", 0))
    (note,) = caplog.messages
    assert "starts a process" in note
    assert "test_children.py:" in note


def test_the_timeout_of_a_blocking_call_counts_real_time_and_a_seed_replays(run: Any) -> None:
    async def main() -> float:
        with pytest.raises(subprocess.TimeoutExpired):
            hang()
        return anyio.current_time()

    assert run(main, check=True) == 0


def test_time_passes_beside_a_process_that_nothing_awaits(run: Any) -> None:
    async def main() -> float:
        async with await anyio.open_process(HANG) as process:
            await anyio.sleep(5)
            process.kill()
        return anyio.current_time()

    assert run(main) == 5


def test_a_process_that_hangs_does_not_stop_the_clock_for_good(run: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(children, "PATIENCE_S", 0.01)

    async def main() -> None:
        with pytest.raises(TimeoutError), anyio.fail_after(3):
            await anyio.run_process(HANG)

    run(main)


def test_a_process_pool_is_rejected() -> None:
    async def main() -> None:
        with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
            pool.submit(int)

    with pytest.raises(Nondeterminism, match=r"process pool .*test_children.py:\d+"):
        kube_actors.run(main, virtual_time=True)


def test_a_real_timer_and_a_connected_socket_work_with_a_note(caplog: Any) -> None:
    async def main() -> bytes:
        signal.setitimer(signal.ITIMER_PROF, 0)
        near.sendall(b"hello")
        return far.recv(5)

    near, far = socket.socketpair()
    with near, far:
        assert kube_actors.run(main, virtual_time=True) == b"hello"
    timer, real_socket = caplog.messages
    assert ("sets a timer" in timer, "real socket" in real_socket) == (True, True)


def test_the_simulation_behind_the_world_fixture_lets_a_process_have_a_timeout() -> None:
    async def main() -> None:
        with pytest.raises(subprocess.TimeoutExpired):
            hang()

    determinism.run(main)


@pytest.mark.virtual_time
async def test_a_process_runs_under_the_marker() -> None:
    assert os_popen().strip() == b"hello"
