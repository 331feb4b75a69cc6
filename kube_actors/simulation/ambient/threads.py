"""Threads, locks and thread pools under the run's scheduler.

Conditions, events, semaphores, queues and futures are built on locks, and need no changes.
"""

import _thread
import queue
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

import anyio.to_thread
import trio

from kube_actors.machine.network import CURRENT_PROGRAM
from kube_actors.simulation.ambient.interception import (
    RUNS,
    Function,
    Interceptions,
    module_of,
    outside,
)
from kube_actors.simulation.ambient.scheduler import Worker
from kube_actors.simulation.ambient.state import Run
from kube_actors.simulation.determinism import Livelock, Nondeterminism

FOREIGN_WAIT_S = 10.0
"""The real time for which the loop's thread waits for a lock that no thread of the run frees."""
_LOCKS: Final[tuple[Any, ...]] = (_thread.LockType, _thread.RLock)
_ACQUIRE: Final = {lock_type: lock_type.acquire for lock_type in _LOCKS}


def _is_free(lock: Any) -> bool:
    # An RLock has no ``locked`` before Python 3.14.
    return not lock.locked() if hasattr(lock, "locked") else repr(lock).startswith("<unlocked")


def _acquire(run: Run, _: object, lock: Any, blocking: bool = True, timeout: float = -1) -> bool:
    """Simulate a lock's ``acquire``, letting the run's other threads proceed while it waits.

    Returns False on a timeout, or if a non-blocking attempt fails. A wait that the run cannot end
    is reported as a blocking call.
    """
    acquire = _ACQUIRE.get(type(lock), _ACQUIRE[_thread.RLock])
    if not blocking:
        return bool(acquire(lock, blocking, timeout))
    if acquire(lock, False):
        return True
    if run.has_threads:
        if run.scheduler.wait(partial(_is_free, lock), None if timeout < 0 else timeout):
            return bool(acquire(lock))
        if timeout >= 0:
            return False
    # A thread outside the run may hold it for a moment, as it does the lock of a log handler.
    acquired = timeout < 0 and acquire(lock, True, FOREIGN_WAIT_S)
    if not acquired:
        run.refuse_blocking()
    return True


def _reacquire(run: Run, real: Function, lock: Any, state: Any) -> None:
    run.scheduler.wait(partial(_is_free, lock), None)
    real(lock, state)


def _queue_get(
    run: Run, real: Function, items: Any, block: bool = True, timeout: Any = None
) -> Any:
    if block and items.empty():
        arrived = run.has_threads and run.scheduler.wait(items.qsize, timeout)
        if not arrived and (timeout is None or not run.has_threads):
            run.refuse_blocking()
    return real(items, False)


def _with_current_program(work: Function) -> Function:
    """Wrap ``work`` so that it uses the calling pod's network and clock in another thread."""
    program = CURRENT_PROGRAM.get()

    def run_in_program(*args: Any, **kwargs: Any) -> Any:
        CURRENT_PROGRAM.set(program)
        return work(*args, **kwargs)

    return run_in_program


def _start_thread(run: Run, real: Function, thread: Any) -> None:
    """Simulate ``Thread.start``: start a real thread that runs only when the scheduler lets it."""
    if not run.has_threads:
        run.refuse("it called Thread.start", "run it as a process")
    if thread.ident is not None:
        raise RuntimeError("threads can only be started once")
    real_join = outside()(thread.join)
    worker = Worker(real_join)
    bootstrap = _with_current_program(thread._bootstrap)

    def body() -> None:
        RUNS[threading.get_ident()] = run
        try:
            bootstrap()
        finally:
            del RUNS[threading.get_ident()], thread._bootstrap, thread._simulated

    # A thread that never ends must not keep the interpreter from exiting.
    thread._simulated = worker
    thread._daemonic = True
    thread._bootstrap = partial(run.scheduler.run_worker, worker, body)
    run.scheduler.workers.append(worker)
    try:
        real(thread)
    except RuntimeError:
        run.scheduler.workers.remove(worker)
        raise


def _start_new_thread(_: Run, real: Function, function: Any, *arguments: Any) -> Any:
    if module_of(sys._getframe(2)) == "threading":
        return real(function, *arguments)
    thread = threading.Thread(None, function, None, *arguments)
    thread.start()
    return thread.ident


def _join(run: Run, real: Function, thread: Any, timeout: float | None = None) -> None:
    worker = vars(thread).get("_simulated")
    if worker is None or worker is run.scheduler.current:
        with outside():
            real(thread, timeout)
    elif not run.scheduler.wait(lambda: worker.is_done, timeout) and timeout is None:
        run.refuse_blocking()


def _excepthook(run: Run, real: Function, failure: Any) -> None:
    if isinstance(failure.exc_value, Nondeterminism | Livelock):
        run.abort(failure.exc_value)
    elif failure.exc_type is not SystemExit:
        real(failure)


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
    return real(executor, _with_current_program(work), *args, **kwargs)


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
    for _ in range(len(run.scheduler.workers)):
        run.scheduler.step()
    run.scheduler.kill_workers()
    for executor, saved_state in run.executors.items():
        vars(executor).update(saved_state)
        if executor._shutdown:
            executor.shutdown(wait=False)


def install(patches: Interceptions) -> None:
    """Intercept the calls that start a thread or wait for one."""
    for lock_type in _LOCKS:
        patches.intercept(lock_type, "acquire", _acquire)
        patches.intercept(lock_type, "__enter__", _acquire)
    patches.intercept(_thread.RLock, "_acquire_restore", _reacquire)
    patches.intercept(queue.SimpleQueue, "get", _queue_get)
    patches.intercept(threading.Thread, "start", _start_thread)
    patches.intercept(threading.Thread, "join", _join)
    patches.intercept(_thread, "start_new_thread", _start_new_thread)
    patches.intercept(threading, "excepthook", _excepthook, ())
    patches.intercept(ThreadPoolExecutor, "submit", _submit)
    patches.intercept(trio._threads, "start_thread_soon", _start_for_trio, ())
    patches.intercept(anyio.to_thread, "run_sync", _run_sync, ())
