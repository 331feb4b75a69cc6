"""A pool of worker processes that survives a task that crashes or hangs.

A worker runs one task at a time. A task that kills its process or exceeds its time limit yields
``Lost``, and the remaining tasks continue in a new worker. A worker that dies outside a task raises
``HelperDied``. The pool knows nothing of what it runs.
"""

import gc
import os
import signal
import threading
import time
import traceback
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from math import inf
from multiprocessing import get_all_start_methods, get_context, parent_process
from multiprocessing.connection import Connection, wait
from typing import Any, Final, NoReturn, TypeVar

from attrs import define, frozen

from kube_actors.campaign.redaction import WithSecrets
from kube_actors.host import HelperDied, describe_exit

T = TypeVar("T")
R = TypeVar("R")

_WORKER: Final = "a worker process"
POLL_S: Final = 0.25
DRAIN_S: Final = 600.0
_KEEP: Final[ContextVar[Callable[[Any], object] | None]] = ContextVar("keep", default=None)


@frozen
class Lost:
    """Stands in for the result of a task whose worker died, or was killed at the time limit."""

    reason: str
    is_timed_out: bool = False


def keep_result(result: object) -> None:
    """In a task, name the result that stands if a helper process or a worker dies before its end.

    A task calls this with a failed run before it repeats or shrinks that run.
    """
    if keep := _KEEP.get():
        keep(result)


def run_in_order[T, R](
    function: Callable[[T], R], tasks: Iterable[T], *, jobs: int = 1
) -> Generator[R | Lost]:
    """Yield the result of each task in the order of the tasks, computed by ``jobs`` processes.

    The workers are forked, so ``function`` may be a closure; tasks and results must be picklable.
    With one job, or on a platform without ``fork``, the tasks run in this process. An exception
    of ``function`` is raised here. Close the generator to stop early: running tasks finish first.
    """
    with closing(results_in_order(function, tasks, jobs)) as pairs:
        yield from (result for _, result in pairs)


def results_in_order[T, R](
    function: Callable[[T], R], tasks: Iterable[T], jobs: int, *, stops_if_lost: bool = False
) -> Generator[tuple[T, R | Lost]]:
    """Yield each task with its result, as ``run_in_order`` does.

    If a task raises HelperDied, or with ``stops_if_lost`` if a worker dies, the other tasks are
    interrupted. The results that are finished or kept are still yielded, even if earlier ones are
    missing, and then the error is raised.
    """
    if jobs == 1 or "fork" not in get_all_start_methods():
        yield from _in_this_process(function, tasks)
        return
    pool: WorkerPool[tuple[int, T], R] = WorkerPool(lambda pair: function(pair[1]), jobs, fork=True)
    finished: dict[int, tuple[T, R | Lost]] = {}
    next_position = 0
    try:
        for (position, task), result in pool.results(enumerate(tasks)):
            if stops_if_lost and isinstance(result, Lost):
                raise lost_run(task, result)
            finished[position] = task, result
            while next_position in finished:
                yield finished.pop(next_position)
                next_position += 1
    except (HelperDied, ChildProcessError) as error:
        for (position, task), kept in pool.interrupt():
            finished.setdefault(position, (task, kept))
        yield from _before_raising([finished[each] for each in sorted(finished)], error)
    finally:
        pool.close(drain=True)


def lost_run(task: object, lost: Lost) -> Exception:
    """Return the error that ends a search because the result of ``task`` is ``Lost``."""
    return ChildProcessError(f"a run was lost: {lost.reason}")


def _before_raising[T](results: Iterable[T], error: Exception) -> Iterator[T]:
    try:
        yield from results
    finally:  # Even if the caller has seen enough, it must not take these results for all.
        raise error


def _in_this_process[T, R](function: Callable[[T], R], tasks: Iterable[T]) -> Iterator[tuple[T, R]]:
    for task in tasks:
        kept: list[R] = []
        token = _KEEP.set(kept.append)
        try:
            result = function(task)
        except HelperDied as death:
            yield from _before_raising([(task, each) for each in kept[-1:]], death)
        finally:
            _KEEP.reset(token)
        yield task, result


@frozen
class _Kept:
    result: Any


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
    repeats: tuple[Any, HelperDied] | None = None
    """A task under which another worker died, and the error if this worker survives that task."""


class WorkerPool[T, R]:
    """Runs ``function`` on tasks in up to ``jobs`` processes. Call ``close`` when done.

    Args:
        function: Must be picklable unless ``fork`` is set. A task is never None.
        jobs: The number of workers.
        fork: Fork the workers instead of starting new interpreters.
        prepare: Runs once in each worker, before any time limit applies.
        limit_s: Returns the seconds that a task may take.
        clock: Measures those seconds.
        stopped: Polled while waiting; ``results`` ends when it returns True.
        deterministic: A task that kills its worker does so every time. The task of a dead worker
            is then repeated, and is ``Lost`` only if the new worker dies too. Otherwise something
            else killed the first worker, and ``results`` raises HelperDied.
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
        deterministic: bool = False,
    ) -> None:
        self._serve: Callable[[Channel[T, R]], None] = partial(_serve_each, function)
        self._is_adaptive = False
        self._jobs = jobs
        self._fork = fork
        self._prepare = prepare
        self._limit_s = limit_s
        self._clock = clock
        self._stopped = stopped
        self._deterministic = deterministic
        self._workers: list[_Worker] = []
        self._kept: dict[int, tuple[T, R]] = {}
        """What unfinished tasks gave to ``keep_result``, by the worker's process ID."""

    def results(self, tasks: Iterable[T]) -> Generator[tuple[T, R | Lost]]:
        """Yield each task with its result as it finishes. An exception in a task is raised here."""
        pending = iter(tasks)
        for worker in self._workers:
            self._assign(worker, pending)
        while len(self._workers) < self._jobs:
            self._workers.append(self._start())
        while busy := [
            worker for worker in self._workers if worker.task is not None or not worker.started
        ]:
            ready = wait([worker.connection for worker in busy], POLL_S)
            if self._stopped():
                return
            for worker in busy:
                task = worker.task
                # A child of a dead worker may hold its connection open.
                if worker.connection in ready or not worker.process.is_alive():
                    result = self._receive(worker)
                elif task is not None and self._clock() - worker.task_started_s > self._limit_s(
                    task
                ):
                    reason = f"it did not end within {self._limit_s(task):g} seconds"
                    result = Lost(reason, is_timed_out=True)
                else:
                    continue
                if isinstance(result, _Kept):
                    self._kept[worker.process.pid] = task, result.result
                    continue
                if isinstance(result, Lost):
                    if self._replace(worker, task).repeats:
                        continue
                elif worker.repeats and task is not None:
                    raise worker.repeats[1]
                else:
                    worker.started = True
                    self._kept.pop(worker.process.pid, None)
                    if self._is_adaptive and task is not None:
                        worker.task = None
                        yield task, result
                        task = None
                    self._assign(worker, iter(worker.repeats[:1]) if worker.repeats else pending)
                if task is not None:
                    yield task, result

    def interrupt(self) -> list[tuple[T, R]]:
        """Interrupt forked tasks as Ctrl-C does, and return what unfinished tasks have kept."""
        for worker in self._workers:
            if worker.task is not None and worker.process.is_alive():
                os.kill(worker.process.pid, signal.SIGINT)
        return list(self._kept.values())

    def close(self, *, drain: bool = False) -> None:
        """End every worker; with ``drain``, let running tasks finish and clean up first."""
        try:
            for worker in self._workers:
                deadline_s = time.monotonic() + DRAIN_S
                while drain and worker.task is not None and time.monotonic() < deadline_s:
                    if worker.connection.poll(POLL_S) or not worker.process.is_alive():
                        with suppress(Exception):
                            self._receive(worker)
        finally:
            while self._workers:
                _kill(self._workers.pop())

    def _start(self) -> _Worker:
        """Start a worker process without waiting for it. The worker sends None once it is ready."""
        context: Any = get_context("fork" if self._fork else "spawn")
        parent_end, child_end = context.Pipe()
        # A daemon may not have children, and forked tasks run the user's programs.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, ()) if self._fork else None
        arguments = (child_end, self._serve, self._prepare, mask)
        process = context.Process(target=_run_worker, args=arguments, daemon=not self._fork)
        worker = _Worker(process, parent_end)
        try:
            with _interrupts_blocked(mask):
                process.start()
        except KeyboardInterrupt:
            if process.pid:  # The pool does not know this worker yet.
                _kill(worker)
            raise
        finally:
            child_end.close()
        return worker

    def _replace(self, lost: _Worker, task: T | None) -> _Worker:
        """Start a worker in place of one that died or hung, and return it."""
        code = lost.process.exitcode
        _kill(lost)
        worker = self._workers[self._workers.index(lost)] = self._start()
        if self._deterministic and code is not None and not lost.repeats:
            worker.repeats = task, HelperDied.of(_WORKER, code)
        return worker

    def _receive(self, worker: _Worker) -> Any:
        """Read a worker's result and mark the worker idle; return ``Lost`` if its process died.

        Raises the task's exception, or HelperDied if the worker died before it was ready.
        """
        task, worker.task = worker.task, None
        try:
            if not worker.connection.poll():
                raise EOFError
            result = worker.connection.recv()
        except EOFError, OSError:
            if worker.process.is_alive():
                worker.process.join(5)
            code = worker.process.exitcode
            if not worker.started:
                raise HelperDied.of(_WORKER, code) from None
            return Lost(f"the process that ran it {describe_exit(code)}")
        if isinstance(result, _Kept):
            worker.task = task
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
    None. With ``is_adaptive``, a worker's next task is taken only after the caller has handled the
    worker's last result, so the task can depend on that result.
    """

    def __init__(
        self, serve: "Callable[[Channel[T, R]], None]", jobs: int, *, is_adaptive: bool = False
    ) -> None:
        super().__init__(_never, jobs, fork=True)
        self._serve, self._is_adaptive = serve, is_adaptive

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
                if worker.process.is_alive():
                    worker.process.join(max(deadline_s - time.monotonic(), 0))
        finally:
            super().close()


def _never(task: object) -> NoReturn:
    raise AssertionError(task)


class Channel[T, R]:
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
        self._connection.send(WithSecrets(result))

    def fail(self, error: Exception) -> None:
        """Send the exception that is being handled to the pool, which raises it."""
        self._connection.send(WithSecrets(_Raised(error, traceback.format_exc())))


def _serve_each[T, R](function: Callable[[T], R], channel: Channel[T, R]) -> None:
    while (task := channel.receive()) is not None:
        try:
            result = function(task)
        except Exception as error:
            channel.fail(error)
        else:
            channel.send(result)


@contextmanager
def _interrupts_blocked(mask: set[int] | None) -> Iterator[None]:
    """Delay interrupts until the block's end, and then restore the signal ``mask``, if it is given.

    Python discards a KeyboardInterrupt that is raised in one of a fork's callbacks.
    """
    if mask is None:
        yield
        return
    try:
        signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGTERM, signal.SIGHUP))
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _kill(worker: _Worker) -> None:
    worker.process.kill()
    worker.process.join()
    worker.connection.close()


def _run_worker(
    connection: Connection,
    serve: Callable[[Channel[Any, Any]], None],
    prepare: Callable[[], Any],
    mask: set[int] | None,
) -> None:
    """Run tasks until the parent closes the connection or dies.

    A forked worker starts with its interrupts blocked, and gets the signal ``mask`` to restore.
    """
    if mask is None:  # A forked task must see Ctrl-C, to stop the programs that it started.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
    watchdog = threading.Thread(target=_exit_with_parent, daemon=True)
    if mask is None:
        watchdog.start()
    _KEEP.set(lambda result: connection.send(WithSecrets(_Kept(result))))
    channel: Channel[Any, Any] = Channel(connection)
    with suppress(KeyboardInterrupt):
        try:
            prepare()  # A fork has no threads yet, which would rule out a user namespace.
            if mask is not None:
                watchdog.start()
                signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            gc.freeze()  # Imported objects never become garbage, so do not scan them again.
            connection.send(None)
            serve(channel)
        except Exception as error:
            last_line = traceback.format_exception_only(error)[-1].strip()
            channel.fail(HelperDied(f"{_WORKER} failed: {last_line}"))


def _exit_with_parent() -> None:
    if parent := parent_process():
        parent.join()
    os._exit(1)
