"""Keeps thread pools from mixing the threads of a run with those from before or after it."""

import queue
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import anyio.to_thread
import trio

from kube_actors.simulation.in_process.interception import (
    Function,
    Interceptions,
    module_of,
)
from kube_actors.simulation.in_process.state import Run, with_current_program


def _submit(
    run: Run, real: Function, executor: Any, work: Function, /, *args: Any, **kwargs: Any
) -> Any:
    """Simulate ``ThreadPoolExecutor.submit``, so that the work runs in a thread of this run.

    On first use, the pool's queue and threads are set aside until ``stop`` restores them.
    """
    if executor not in run.executors:
        # The threads that it has already are outside the run.
        fresh_state = {
            "_work_queue": queue.SimpleQueue(),
            "_idle_semaphore": threading.Semaphore(0),
            "_threads": set(),
        }
        run.executors[executor] = {name: vars(executor)[name] for name in fresh_state}
        vars(executor).update(fresh_state)
    return real(executor, with_current_program(work), *args, **kwargs)


def _start_for_trio(_: Run, __: Function, work: Function, deliver: Function, name: Any) -> None:
    """Bypass trio's cache of threads, which outlives the run."""
    capture = vars(trio._threads)["outcome"].capture
    threading.Thread(target=lambda: deliver(capture(work)), name=name).start()


def _run_sync(run: Run, real: Function, function: Function, /, *args: Any, **options: Any) -> Any:
    """Do the cluster's own file work without a thread: it never waits."""
    caller = module_of(sys._getframe(2))
    is_cluster_code = caller.startswith("kube_actors.") and ".controllers.custom." not in caller
    if is_cluster_code or not run.has_threads:
        return _run_inline(function, *args)
    return real(function, *args, **options)


async def _run_inline(function: Function, *args: Any) -> Any:
    await anyio.lowlevel.checkpoint()
    return function(*args)


def stop(run: Run) -> None:
    """End the run's threads, and restore the threads that each pool had before the run."""
    for executor, saved_state in run.executors.items():
        saved_state["_shutdown"] = executor._shutdown
        executor.shutdown(wait=False, cancel_futures=True)
    for _ in range(len(run.scheduler.threads)):
        run.scheduler.step()
    run.scheduler.kill_threads()
    for executor, saved_state in run.executors.items():
        vars(executor).update(saved_state)
        if executor._shutdown:
            executor.shutdown(wait=False)


def install(patches: Interceptions) -> None:
    """Intercept the calls that give work to a pool."""
    patches.intercept(ThreadPoolExecutor, "submit", _submit)
    patches.intercept(anyio.to_thread, "run_sync", _run_sync, ())


def install_for_trio(patches: Interceptions) -> None:
    """Intercept trio's pool."""
    patches.intercept(trio._threads, "start_thread_soon", _start_for_trio, ())
