"""One seed, one run: the canary that notices when a library moved a hook that we rely on."""

import asyncio
import gc
import os
import random
import socket
import subprocess
import sys
import threading
import time
import uuid
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import anyio
import anyio.to_thread
import pytest

from kube_actors.simulation import determinism
from kube_actors.simulation.determinism import BACKENDS, Livelock, Nondeterminism

ROOT = Path(__file__).parent.parent.parent

pytestmark = pytest.mark.parametrize("backend", BACKENDS)


def program_with_ties() -> Callable[[], Any]:
    """Make a run in which everything is tied: deadlines, wake-ups and cancellations."""
    log: list[str] = []

    async def worker(name: int) -> None:
        try:
            while True:
                with anyio.move_on_after(0.5):
                    async with anyio.create_task_group() as tasks:
                        for part in range(3):
                            tasks.start_soon(sleeper, f"{name}.{part}")
        finally:
            log.append(f"end {name}")

    async def sleeper(name: str) -> None:
        try:
            with anyio.fail_after(2):
                await anyio.sleep(10)
        finally:
            log.append(f"{name}@{anyio.current_time()}")

    async def main() -> list[str]:
        with anyio.move_on_after(3):
            async with anyio.create_task_group() as tasks:
                for number in range(9):
                    tasks.start_soon(worker, number)
        return log

    return main


def test_seed_determines_the_order_of_simultaneous_events(backend: str) -> None:
    first = determinism.run(program_with_ties(), backend=backend, seed=1)
    ballast = [object() for _ in range(12_345)]
    assert determinism.run(program_with_ties(), backend=backend, seed=1) == first
    del ballast
    orders = {
        tuple(determinism.run(program_with_ties(), backend=backend, seed=seed)) for seed in range(4)
    }
    assert len(orders) > 1


def test_run_that_never_advances_time_raises_livelock(
    backend: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(determinism, "TURNS_MAX", 500)

    async def spin(turns: int) -> str:
        await anyio.sleep(1.5)
        for _ in range(turns):
            await anyio.lowlevel.checkpoint()
        return "done"

    assert determinism.run(lambda: spin(400), backend=backend) == "done"
    with pytest.raises(Livelock, match=r"more than 500 turns of the loop at 1\.500000 s"):
        determinism.run(lambda: spin(10_000), backend=backend)


FORBIDDEN_CALLS: dict[str, Callable[[], Any]] = {
    **{name: lambda name=name: getattr(time, name)() for name in ("time", "monotonic")},
    "sleep": lambda: getattr(time, "sleep")(0),  # noqa: B009
    "uuid4": uuid.uuid4,
    "urandom": lambda: os.urandom(1),
    "socket": socket.socket,
    "thread": lambda: threading.Thread(target=print).start(),
}


@pytest.mark.parametrize("reach", FORBIDDEN_CALLS)
def test_real_clocks_entropy_sockets_and_threads_raise_nondeterminism(
    backend: str, reach: str
) -> None:
    async def main() -> None:
        FORBIDDEN_CALLS[reach]()

    with pytest.raises(Nondeterminism, match="the run cannot be repeated"):
        determinism.run(main, backend=backend)
    assert time.time() > 0
    assert uuid.uuid4()


def test_to_thread_runs_inline_and_random_is_seeded(backend: str) -> None:
    async def main() -> tuple[int, float]:
        return await anyio.to_thread.run_sync(threading.get_ident), random.random()

    thread, random_value = determinism.run(main, backend=backend, seed=3)
    assert thread == threading.get_ident()
    assert determinism.run(main, backend=backend, seed=3)[1] == random_value
    assert determinism.run(main, backend=backend, seed=4)[1] != random_value


def test_monkey_patches_are_undone_after_a_failed_run(backend: str) -> None:
    from anyio._backends import _asyncio
    from trio._core import _run

    before = (time.time, os.urandom, socket.socket.__init__, _run.Task.__hash__)

    async def fail() -> None:
        raise LookupError

    with pytest.raises(LookupError):
        determinism.run(fail, backend=backend)
    assert (time.time, os.urandom, socket.socket.__init__, _run.Task.__hash__) == before
    for module in (_asyncio, _run, asyncio.taskgroups, asyncio.tasks):
        assert "set" not in vars(module)
        assert "id" not in vars(module)


def test_an_unknown_backend_is_rejected(backend: str) -> None:
    with pytest.raises(ValueError, match=f"no-{backend}"):
        determinism.run(program_with_ties(), backend=f"no-{backend}")


def canary(ballast: int, hash_seed: str) -> list[str]:
    process = subprocess.run(
        [sys.executable, "-m", "tests.simulation.canary", str(ballast)],
        capture_output=True,
        text=True,
        check=True,
        cwd=ROOT,
        env={"PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)},
    )
    return process.stdout.splitlines()


@pytest.fixture(scope="module")
def canary_lines() -> list[str]:
    # Twice in one process, once in another, whose heap and hashes differ.
    return [*canary(0, "1"), *canary(54_321, "2")]


@pytest.mark.system
def test_a_cluster_sends_the_same_bytes_in_every_run_of_one_seed(
    backend: str, canary_lines: list[str]
) -> None:
    digests = [line for line in canary_lines if line.startswith(backend)]
    assert len(digests) == 3
    assert len(set(digests)) == 1


def test_collect_frees_young_cycles_and_defers_old_ones_until_after_the_run(backend: str) -> None:
    class ReferenceCycle:
        def __init__(self) -> None:
            self.itself = self

    async def main() -> "weakref.ref[ReferenceCycle]":
        survivor = ReferenceCycle()
        young = weakref.ref(ReferenceCycle())
        old = weakref.ref(survivor)
        determinism.collect()
        del survivor
        determinism.collect()
        assert (young(), bool(old())) == (None, True)
        return old

    old = determinism.run(main, backend=backend)
    gc.collect()
    assert old() is None
