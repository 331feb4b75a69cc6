"""Locks and threads under the guest's scheduler.

Conditions, events, semaphores, queues and executors are built on locks, and need no changes.
"""

from __future__ import annotations

import _pyio  # type: ignore[import-not-found]
import _thread
import queue
import sys
import threading
from contextlib import suppress
from typing import Any

from .kernel import Task, kernel


class Lock:
    """A ``threading.Lock`` that waits on virtual time."""

    def __init__(self) -> None:
        self._held = False

    def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Take the lock, and return whether that succeeded in time."""
        if self._held:
            timeout_s = None if timeout is None or timeout < 0 else timeout
            if not kernel.wait(lambda: not self._held, timeout_s if blocking else 0):
                return False
        self._held = True
        return True

    __enter__ = acquire

    def release(self) -> None:
        """Free the lock. Raises RuntimeError if it is not held."""
        if not self._held:
            raise RuntimeError("release unlocked lock")
        self._held = False

    def __exit__(self, *_: object) -> None:
        self.release()

    def locked(self) -> bool:
        """Return whether the lock is held."""
        return self._held

    def _at_fork_reinit(self) -> None:
        self._held = False


def _schedule_semaphores() -> None:
    """Make the locks and queues of ``multiprocessing``, which threads use too, wait in turn."""
    import _multiprocessing  # type: ignore[import-not-found]

    real: Any = vars(_multiprocessing)["SemLock"]

    class SemLock(real):  # type: ignore[misc]
        def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
            if super().acquire(False):
                return True
            is_free = block and kernel.wait(lambda: not self._is_zero(), timeout)
            return bool(is_free and super().acquire(False))

        __enter__ = acquire

    vars(_multiprocessing)["SemLock"] = SemLock


def install() -> None:
    """Replace the blocking primitives of ``threading`` and ``queue``."""
    vars(_thread).update(allocate_lock=Lock, start_new_thread=_start_new_thread)
    # trio asserts that the class is from _thread.
    reentrant = type("RLock", (vars(threading)["_PyRLock"],), {"__module__": "_thread"})
    vars(threading).update(Lock=Lock, _allocate_lock=Lock, _CRLock=reentrant)
    vars(_thread).update(RLock=reentrant)
    vars(_pyio).update(Lock=Lock)
    vars(queue).update(SimpleQueue=vars(queue)["_PySimpleQueue"])
    # A thread that has ended keeps the GIL while it frees its locals, so the next does not race it.
    sys.setswitchinterval(1000)
    _schedule_threads(threading.Thread)
    with suppress(ImportError, KeyError):
        _schedule_semaphores()


def _start_new_thread(function: Any, arguments: Any, options: Any = None) -> Any:
    thread = threading.Thread(target=function, args=arguments, kwargs=options, daemon=True)
    thread.start()
    return thread.ident


def _schedule_threads(thread_class: Any) -> None:
    real_start = thread_class.start

    def start(thread: Any) -> None:
        if "_guest_task" in vars(thread):
            raise RuntimeError("threads can only be started once")
        task, bootstrap = Task(), thread._bootstrap

        def scheduled() -> None:
            kernel.enter(task)
            try:
                bootstrap()
            finally:
                del thread._bootstrap
                kernel.leave()

        thread._guest_task, thread._bootstrap = task, scheduled
        kernel.tasks.append(task)
        real_start(thread)

    def is_alive(thread: Any) -> bool:
        task = vars(thread).get("_guest_task")
        return not task.done if task else thread is threading.main_thread()

    def join(thread: Any, timeout: float | None = None) -> None:
        if thread is threading.current_thread() or not thread._started.is_set():
            raise RuntimeError("cannot join the current thread, or one that has not started")
        kernel.wait(lambda: not is_alive(thread), timeout)

    thread_class.start, thread_class.is_alive, thread_class.join = start, is_alive, join
