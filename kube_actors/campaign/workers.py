"""A pool of worker processes that survives a task that crashes or hangs.

A worker runs one task at a time. A task that kills its process or exceeds its time limit yields
``Lost``, and the remaining tasks continue in a new worker. The pool knows nothing of what it runs.
"""

import gc
import os
import signal
import threading
import time
import traceback
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from multiprocessing import get_all_start_methods, get_context, parent_process
from multiprocessing.connection import Connection, wait
from typing import Any, Final, Generic, NoReturn, TypeVar

from attrs import define, frozen

T = TypeVar("T")
R = TypeVar("R")

POLL_S: Final = 0.25
DRAIN_S: Final = 600.0


@frozen
class Lost:
    """Stands in for the result of a task whose worker died, or was killed at the time limit."""

    reason: str


def run_in_order(
    function: Callable[[T], R], tasks: Iterable[T], *, jobs: int = 1
) -> Generator[R | Lost, None, None]:
    """Yield the result of each task in the order of the tasks, computed by ``jobs`` processes.

    The workers are forked, so ``function`` may be a closure; tasks and results must be picklable.
    With one job, or on a platform without ``fork``, the tasks run in this process. An exception
    of ``function`` is raised here. Close the generator to stop early: running tasks finish first.
    """
    if jobs == 1 or "fork" not in get_all_start_methods():
        yield from map(function, tasks)
        return
    pool: WorkerPool[tuple[int, T], R] = WorkerPool(lambda pair: function(pair[1]), jobs, fork=True)
    finished: dict[int, R | Lost] = {}
    next_position = 0
    try:
        for (position, _), result in pool.results(enumerate(tasks)):
            finished[position] = result
            while next_position in finished:
                yield finished.pop(next_position)
                next_position += 1
    finally:
        pool.close(drain=True)


@frozen
class _Raised:
    error: Exception
    traceback: str


@define
class _Worker:
    process: Any
    connection: Connection
    started: bool = False
    task: Any = None
    task_started_s: float = 0.0


class WorkerPool(Generic[T, R]):
    """Runs ``function`` on tasks in up to ``jobs`` processes. Call ``close`` when done.

    Args:
        function: Must be picklable unless ``fork`` is set. A task is never None.
        jobs: The number of workers.
        fork: Fork the workers instead of starting new interpreters.
        prepare: Runs once in each worker, before any time limit applies.
        limit_s: Returns the seconds that a task may take.
        clock: Measures those seconds.
        stopped: Polled while waiting; ``results`` ends when it returns True.
    """

    def __init__(
        self,
        function: Callable[[T], R],
        jobs: int,
        *,
        fork: bool = False,
        prepare: Callable[[], object] = tuple,
        limit_s: Callable[[T], float] = lambda task: inf,
        clock: Callable[[], float] = time.monotonic,
        stopped: Callable[[], bool] = lambda: False,
    ) -> None:
        self._serve: Callable[[Channel[T, R]], None] = partial(_serve_each, function)
        self._jobs = jobs
        self._fork = fork
        self._prepare = prepare
        self._limit_s = limit_s
        self._clock = clock
        self._stopped = stopped
        self._workers: list[_Worker] = []

    def results(self, tasks: Iterable[T]) -> Generator[tuple[T, R | Lost], None, None]:
        """Yield each task with its result as it finishes. An exception in a task is raised here."""
        pending = iter(tasks)
        for worker in self._workers:
            self._assign(worker, pending)
        self._workers += [self._start() for _ in range(self._jobs - len(self._workers))]
        while busy := [
            worker for worker in self._workers if worker.task is not None or not worker.started
        ]:
            ready = wait([worker.connection for worker in busy], POLL_S)
            if self._stopped():
                return
            for worker in busy:
                task = worker.task
                if worker.connection in ready:
                    result = self._receive(worker)
                elif task is not None and self._clock() - worker.task_started_s > self._limit_s(
                    task
                ):
                    result = Lost(f"it did not end within {self._limit_s(task):g} seconds")
                else:
                    continue
                if isinstance(result, Lost):
                    _kill(worker)
                    self._workers[self._workers.index(worker)] = self._start()
                else:
                    worker.started = True
                    self._assign(worker, pending)
                if task is not None:
                    yield task, result

    def close(self, *, drain: bool = False) -> None:
        """End every worker; with ``drain``, let running tasks finish and clean up first."""
        try:
            for worker in self._workers:
                if drain and worker.task is not None:
                    worker.connection.poll(DRAIN_S)
        finally:
            while self._workers:
                _kill(self._workers.pop())

    def _start(self) -> _Worker:
        """Start a worker process without waiting for it. The worker sends None once it is ready."""
        context: Any = get_context("fork" if self._fork else "spawn")
        parent_end, child_end = context.Pipe()
        # A daemon may not have children, and forked tasks run the user's programs.
        arguments = (child_end, self._serve, self._prepare, self._fork)
        process = context.Process(target=_run_worker, args=arguments, daemon=not self._fork)
        process.start()
        child_end.close()
        return _Worker(process, parent_end)

    def _receive(self, worker: _Worker) -> Any:
        """Read a worker's result and mark the worker idle; return ``Lost`` if its process died.

        Raises the task's exception, or RuntimeError if the worker died before it was ready.
        """
        worker.task = None
        try:
            result = worker.connection.recv()
        except (EOFError, OSError):
            worker.process.join(5)
            code = worker.process.exitcode
            if not worker.started:
                raise RuntimeError(f"a worker died with code {code} before its first run") from None
            return Lost(f"the process that ran it died with code {code}")
        if isinstance(result, _Raised):
            result.error.add_note(f"In a worker process:\n{result.traceback}")
            raise result.error
        return result

    def _assign(self, worker: _Worker, pending: Iterator[T]) -> None:
        worker.task = next(pending, None)
        worker.task_started_s = self._clock()
        if worker.task is not None:
            try:
                worker.connection.send(worker.task)
            except OSError:
                pass  # The worker died; the next read reports that.


class StatefulPool(WorkerPool[T, R]):
    """Forked workers that keep state between tasks, such as a running cluster.

    Each worker calls ``serve`` once. It must send one result per task, and return when it receives
    None.
    """

    def __init__(self, serve: "Callable[[Channel[T, R]], None]", jobs: int) -> None:
        super().__init__(_never, jobs, fork=True)
        self._serve = serve

    def close(self, *, drain: bool = True) -> None:
        """Tell every worker to stop, even during a task, and let it clean up."""
        try:
            for worker in self._workers:
                with suppress(OSError):
                    worker.connection.send(None)
            deadline_s = time.monotonic() + DRAIN_S
            for worker in self._workers:
                # Keep reading, or a worker would block while it sends a large result.
                with suppress(EOFError, OSError):
                    while worker.process.is_alive() and time.monotonic() < deadline_s:
                        if worker.connection.poll(POLL_S):
                            worker.connection.recv_bytes()
                worker.process.join(max(deadline_s - time.monotonic(), 0))
        finally:
            super().close()


def _never(task: object) -> NoReturn:
    raise AssertionError(task)


class Channel(Generic[T, R]):
    """A worker's end of the connection to its pool."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self.fileno = connection.fileno

    def receive(self) -> T | None:
        """In a worker, wait for the pool's next task; return None if there will be no more."""
        with suppress(EOFError, ConnectionError):
            task: T | None = self._connection.recv()
            return task
        return None

    def send(self, result: R) -> None:
        """Send the result of the worker's latest task to the pool."""
        self._connection.send(result)

    def fail(self, error: Exception) -> None:
        """Send the exception that is being handled to the pool, which raises it."""
        self._connection.send(_Raised(error, traceback.format_exc()))


def _serve_each(function: Callable[[T], R], channel: Channel[T, R]) -> None:
    while (task := channel.receive()) is not None:
        try:
            result = function(task)
        except Exception as error:
            channel.fail(error)
        else:
            channel.send(result)


def _kill(worker: _Worker) -> None:
    worker.process.kill()
    worker.process.join()
    worker.connection.close()


def _run_worker(
    connection: Connection,
    serve: Callable[[Channel[Any, Any]], None],
    prepare: Callable[[], Any],
    forked: bool,
) -> None:
    """Run tasks until the parent closes the connection or dies."""
    if not forked:  # A forked task must see Ctrl-C, to stop the programs that it started.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    prepare()
    gc.freeze()  # Imported objects never become garbage, so do not scan them again.
    connection.send(None)
    with suppress(KeyboardInterrupt):
        serve(Channel(connection))


def _exit_with_parent() -> None:
    if parent := parent_process():
        parent.join()
    os._exit(1)
