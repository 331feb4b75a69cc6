"""Event loops whose clock jumps to the next timer when nothing else is left to do.

An hour of waiting takes no real time, and a test that waits is as exact as one that does not. The
clock stands still while a worker thread is busy. It does not wait for real sockets or other
processes, so code that needs those must run on the machine's clock.
"""

import asyncio
import selectors
import time
from typing import Any

import trio

from kube_actors._base.worker_threads import OwnWorkersLoop
from kube_actors.simulation.private_hooks import check_hooks

THREAD_POLL_S = 0.0002
"""The time for which trio's loop lets a thread work before it checks again."""

THREAD_WAIT_S = 0.05
"""The longest wait of asyncio's loop for a thread, which wakes the loop when it is done."""


class _Selector:
    """Asks the real selector without waiting, and moves the loop's time instead of sleeping."""

    def __init__(self, loop: "VirtualTimeLoop", real: selectors.BaseSelector) -> None:
        self._loop = loop
        self._real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def select(self, timeout: float | None = None) -> Any:
        ready = self._real.select(0)
        if ready or (timeout is not None and timeout <= 0):
            return ready
        if timeout is None:
            return self._real.select(None)
        if self._loop.has_busy_threads():
            return self._real.select(THREAD_WAIT_S)
        self._loop.jump(timeout)
        return []


class VirtualTimeLoop(OwnWorkersLoop):
    """An asyncio loop that never sleeps while only timers are pending."""

    _selector: Any

    def __init__(self) -> None:
        self._virtual_s = 0.0
        self._executor_jobs = 0
        super().__init__(selectors.DefaultSelector())
        self._selector = _Selector(self, self._selector)

    def time(self) -> float:
        """The virtual time in seconds since the loop was made."""
        return self._virtual_s

    def jump(self, seconds: float) -> None:
        """Advance the clock to the next timer, or by ``seconds`` if there is none."""
        scheduled: list[asyncio.TimerHandle] = getattr(self, "_scheduled", [])
        if scheduled:
            self._virtual_s = max(self._virtual_s, scheduled[0].when())
        else:
            self._virtual_s += seconds

    def has_busy_threads(self) -> bool:
        """Return True if a worker thread has unfinished work."""
        return self._executor_jobs > 0 or self.has_busy_workers()

    def run_in_executor(  # type: ignore[override]
        self, executor: Any, func: Any, *args: Any
    ) -> "asyncio.Future[Any]":
        """Run a function in a thread; virtual time stands still until it has ended."""
        future = super().run_in_executor(executor, func, *args)
        self._executor_jobs += 1
        future.add_done_callback(self._executor_done)
        return future

    def _executor_done(self, _: object) -> None:
        self._executor_jobs -= 1


def trio_clock(seed: int = 0) -> "trio.testing.MockClock":
    """A trio clock that jumps when every task waits and no thread is at work.

    It also seeds trio's scheduler, so the order of runnable tasks follows from ``seed``.
    """
    import trio.testing  # It imports pytest, if that is installed.

    trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING = True  # type: ignore[misc]
    trio._core._run._r.seed(seed)
    clock = trio.testing.MockClock(autojump_threshold=0)
    jump = clock._autojump

    def jump_unless_threads() -> None:
        if trio.testing.active_thread_count():
            time.sleep(THREAD_POLL_S)
        else:
            jump()

    clock._autojump = jump_unless_threads  # type: ignore[method-assign]
    return clock


def backend_options(
    backend: str, *, real_time: bool = False, seed: int = 0
) -> tuple[str, dict[str, Any]]:
    """Name a backend with its options for ``anyio.run`` and anyio's pytest plugin.

    Raises DependencyError if the installed trio or anyio cannot run on virtual time.
    """
    if real_time:
        return backend, {}
    check_hooks(backend)
    if backend == "trio":
        return backend, {"clock": trio_clock(seed)}
    return backend, {"loop_factory": VirtualTimeLoop}
