"""Installs the simulated clocks, entropy, threads and sockets for the length of one run."""

import asyncio
import math
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, Final, TypeVar, cast

import anyio
import trio

from kube_actors.simulation import determinism
from kube_actors.simulation.determinism import Livelock, Nondeterminism, ShuffledLoop
from kube_actors.simulation.in_process import (
    clock_patches,
    entropy,
    isolation,
    loops,
    polling,
    sockets,
    thread_pools,
)
from kube_actors.simulation.in_process.interception import (
    RUNS,
    SIMULATOR,
    Function,
    Interceptions,
    dispatcher,
)
from kube_actors.simulation.in_process.state import Run
from kube_actors.simulation.in_process.trace import Trace
from kube_actors.simulation.processes.shim.scheduling import THREAD_FUNCTIONS, lock_methods

T = TypeVar("T")

_RUN_LOCK: Final = threading.RLock()
"""The patches affect the whole process, so runs in different threads take turns."""
_FOREIGN_THREAD_MESSAGE: Final = (
    "a thread that was started before the simulated run called into its event loop: "
    "start the thread inside the run"
)


class _AsyncioClock:
    def __init__(self) -> None:
        self._loop: Any = asyncio.get_running_loop()

    def now(self) -> float:
        return self._loop._virtual_s  # type: ignore[no-any-return]

    def skip_to(self, when_s: float) -> None:
        self._loop._virtual_s = when_s

    def wake_at(self, when_s: float) -> None:
        self._loop.call_at(when_s, bool)

    def is_idle(self) -> bool:
        return not self._loop._ready


class _TrioClock:
    def __init__(self) -> None:
        self._clock = cast(Any, trio.lowlevel.current_clock())
        # It reads ``perf_counter``, which is about to read it, and multiplies that by a rate of 0.
        self._clock._real_clock = float
        # Time need not stand still for threads: they all wait whenever the loop runs.
        del self._clock._autojump

    def now(self) -> float:
        return float(self._clock.current_time())

    def skip_to(self, when_s: float) -> None:
        self._clock.jump(max(when_s - self.now(), math.ulp(when_s)))

    def wake_at(self, when_s: float) -> None:
        with suppress(RuntimeError):  # trio is shutting down.
            trio.lowlevel.spawn_system_task(trio.sleep_until, when_s)

    def is_idle(self) -> bool:
        statistics = trio.lowlevel.current_statistics()
        return not (statistics.tasks_runnable or statistics.run_sync_soon_queue_size)


class _TrioSteps(trio.abc.Instrument):
    def __init__(self, trace: Trace) -> None:
        self._trace = trace

    def before_task_step(self, task: trio.lowlevel.Task) -> None:
        self._trace.step(task.coro)


def _install_threads(patches: Interceptions) -> None:
    for method in lock_methods(lambda simulated, real: dispatcher(simulated, SIMULATOR, real)):
        patches.replace(*method)
    for function in THREAD_FUNCTIONS:
        patches.intercept(*function)
    patches.intercept(threading, "excepthook", _excepthook, ())


def _excepthook(run: Run, real: Function, failure: Any) -> None:
    if isinstance(failure.exc_value, Nondeterminism | Livelock):
        run.abort(failure.exc_value)
    elif failure.exc_type is not SystemExit:
        real(failure)


class Ambient:
    """The simulated environment of one run of ordinary code.

    Args:
        seed: The run's seed.
        epoch_s: The Unix time at which it begins.
        hosting: The ordinary code runs in loops and processes of its own, and the run may be
            forked. It then has no threads, and ``time.sleep`` returns at once.
        trace: Observes the run.
    """

    state: Run
    """The state of the run, available once ``main`` has started."""

    def __init__(
        self, seed: int, epoch_s: float, *, hosting: bool = False, trace: Trace | None = None
    ) -> None:
        self._seed = seed
        self._epoch_s = epoch_s
        self._hosting = hosting
        self._trace = trace
        self.loop_class = ShuffledLoop if hosting else loops.OrderedLoop
        self._errors: list[BaseException] = []

    def run(self, main: Callable[[], Awaitable[T]], **options: Any) -> T:
        """Run ``main`` as ``determinism.run`` does with these options."""
        if threading.get_ident() in RUNS:
            raise RuntimeError("a run on virtual time cannot start another one")

        async def abortable() -> Any:
            with self._scope:
                return await main()

        with _RUN_LOCK:
            result: T = determinism.run(abortable, seed=self._seed, environment=self, **options)
        if self._errors:
            raise self._errors[0]
        return result

    def install(self, backend: str) -> Interceptions:
        """Install the patches from inside the event loop; return a context that undoes them."""
        clock = _TrioClock() if backend == "trio" else _AsyncioClock()
        self._is_idle = clock.is_idle
        run = self.state = Run(
            clock, self._seed, self._epoch_s, self._errors.append, has_threads=not self._hosting
        )
        self._scope = anyio.CancelScope()
        with Interceptions() as patches:
            clock_patches.install(patches, search_heap=not self._hosting)
            entropy.install(patches, self._seed)
            _install_threads(patches)
            for module in (thread_pools, isolation, sockets, polling):
                module.install(patches)
            if backend == "trio":
                thread_pools.install_for_trio(patches)
                polling.install_for_trio(patches)
            else:
                loops.install(patches)
            self._observe_loop(patches, backend)
            RUNS[threading.get_ident()] = run
            patches.callback(RUNS.pop, threading.get_ident())
            patches.callback(self._stop)
            return patches.pop_all()

    def before_iteration(self) -> None:
        """Run the threads and timers that are due. It is called before each loop iteration."""
        run = self.state
        run.clock_reads = 0
        if run.scheduler.threads or run.scheduler.timers:
            try:
                has_run = run.scheduler.turn()
                if run.children.awaited and not has_run:
                    run.children.wait(self._is_idle)
            except BaseException as error:
                if not trio.lowlevel.in_trio_run():
                    raise
                run.abort(error)  # trio would only log it.
        if self._errors:
            self._scope.cancel()

    def _observe_loop(self, patches: Interceptions, backend: str) -> None:
        """Watch the loop for calls from outside threads, and report task steps to any trace."""
        if backend == "trio":
            token = trio.lowlevel.current_trio_token()
            self._reject_foreign_threads(patches, token, "run_sync_soon")
        else:
            self._reject_foreign_threads(
                patches, asyncio.get_running_loop(), "call_soon_threadsafe"
            )
        if self._trace:
            self._trace.install(patches, self.state)
            if backend == "trio":
                trio.lowlevel.add_instrument(_TrioSteps(self._trace))
            else:
                loops.observe_steps(asyncio.get_running_loop(), self._trace.step)

    def _reject_foreign_threads(self, patches: Interceptions, entry: object, name: str) -> None:
        """Fail the run if a thread outside it calls method ``name`` of ``entry``.

        ``entry`` is the asyncio loop or the trio token. The call itself still goes through.
        """
        real: Function = getattr(type(entry), name)
        loop_thread = threading.get_ident()

        def checked(target: object, *args: Any, **kwargs: Any) -> Any:
            if target is entry and threading.get_ident() not in (loop_thread, *RUNS):
                self._errors.append(Nondeterminism(_FOREIGN_THREAD_MESSAGE))
            return real(target, *args, **kwargs)

        patches.replace(type(entry), name, checked)

    def _stop(self) -> None:
        self.state.has_ended = True
        for sock in [*self.state.sockets.values()]:
            sock.abandon()
        thread_pools.stop(self.state)
