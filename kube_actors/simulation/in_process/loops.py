"""asyncio for ordinary code: its documented types and order of callbacks, on simulated sockets."""

import asyncio
import itertools
import socket
import subprocess
import sys
from asyncio.selector_events import BaseSelectorEventLoop
from collections.abc import Callable, Iterator
from functools import partial
from threading import get_ident
from typing import Any

from kube_actors.simulation.determinism import ShuffledLoop, set_of_this_thread
from kube_actors.simulation.in_process.interception import (
    RUNS,
    Function,
    Interceptions,
    module_of,
    outside,
)
from kube_actors.simulation.in_process.polling import SimulatedSocket, socket_of
from kube_actors.simulation.in_process.state import Run, current_run
from kube_actors.simulation.network import READABLE, WRITABLE
from kube_actors.simulation.processes.shim.net import descriptor_of
from kube_actors.simulation.processes.shim.scheduling import in_start_order


class Numbered:
    """A mix-in that hashes tasks and futures by creation order, so sets of them iterate alike."""

    def __init__(self, *args: Any, loop: "SocketLoop", **options: Any) -> None:
        self._number = next(loop.numbers)
        super().__init__(*args, loop=loop, **options)  # type: ignore[call-arg]

    def __hash__(self) -> int:
        return self._number


class Task(Numbered, asyncio.Task[Any]):
    """A task whose hash is its number."""


class _Watch:
    """Calls a reader or writer in each iteration of the loop while its socket is ready."""

    def __init__(self, sock: SimulatedSocket, events: int, handle: Any) -> None:
        self._socket = sock
        self._events = events
        self._handle = handle
        self._is_due = False
        sock.watchers[events] = self._check
        self._check()

    def cancel(self) -> None:
        self._handle.cancel()
        del self._socket.watchers[self._events]

    def _is_ready(self) -> bool:
        sock = self._socket
        return not self._handle.cancelled() and sock.is_open and sock.is_ready(self._events)

    def _check(self) -> None:
        if not self._is_due and self._is_ready():
            self._is_due = True
            self._handle._loop.call_soon(self._call)

    def _call(self) -> None:
        self._is_due = False
        if self._is_ready():
            self._handle._run()
            self._check()


class SocketLoop(BaseSelectorEventLoop):
    """An event loop whose standard transports and servers work on simulated sockets."""

    def __init__(self, *args: Any) -> None:
        self.numbers = itertools.count()
        self._watches: dict[tuple[int, int], _Watch] = {}
        super().__init__(*args)

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        """Resolve a name in the simulation, which needs no thread."""
        return socket.getaddrinfo(host, port, **options)

    def _watch(self, events: int, file: Any, handle: asyncio.Handle) -> asyncio.Handle:
        sock = socket_of(current_run(), file)
        self._unwatch(events, file)
        self._watches[descriptor_of(file), events] = _Watch(sock, events, handle)
        return handle

    def _unwatch(self, events: int, file: Any) -> bool:
        if watch := self._watches.pop((descriptor_of(file), events), None):
            watch.cancel()
        return watch is not None

    def _add_reader(self, file: Any, callback: Any, *args: Any, context: Any = None) -> Any:
        if get_ident() not in RUNS:  # The loop's own socket, for signals.
            return super()._add_reader(file, callback, *args)  # type: ignore[misc]
        return self._watch(READABLE, file, asyncio.Handle(callback, args, self, context))

    def _add_writer(self, file: Any, callback: Any, *args: Any, context: Any = None) -> Any:
        return self._watch(WRITABLE, file, asyncio.Handle(callback, args, self, context))

    def _remove_reader(self, file: Any) -> bool:
        return self._unwatch(READABLE, file)

    def _remove_writer(self, file: Any) -> bool:
        return self._unwatch(WRITABLE, file)


class OrderedLoop(SocketLoop, ShuffledLoop):
    """A loop that calls callbacks and starts tasks in the order in which they were scheduled.

    The seed orders the tasks that resume between two of those.
    """

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._task_class: Any = Task
        self.set_task_factory(
            lambda loop, coro, **options: self._task_class(coro, loop=loop, **options)
        )

    def create_task(self, coro: Any, **options: Any) -> Any:
        """Create a task whose hash and default name are the same in every run."""
        # anyio's sets are ordered already, and it hashes its tasks very often.
        is_anyio_task = module_of(sys._getframe(1)).startswith("anyio.")
        self._task_class = asyncio.Task if is_anyio_task else Task
        task = super().create_task(coro, **options)
        if options.get("name") is None and isinstance(task, Task):
            task.set_name(f"Task-{hash(task) + 1}")
        return task

    async def _make_subprocess_transport(self, protocol: Any, *args: Any, **options: Any) -> Any:
        """Start a process whose exit the run polls for, in place of asyncio's child watcher."""
        children = current_run().children
        connected = self.create_future()
        transport_class = vars(asyncio.unix_events)["_UnixSubprocessTransport"]
        transport = transport_class(self, protocol, *args, waiter=connected, **options)
        process: subprocess.Popen[bytes] = transport.get_extra_info("subprocess")

        def reap() -> bool:
            if process.poll() is not None:
                transport._process_exited(process.returncode)
            return process.returncode is not None

        children.watch_exit(process, reap)
        children.awaited[process] = partial(_is_awaited, transport, protocol)
        try:
            await connected
        except BaseException:
            transport.close()
            raise
        return transport

    def _watch(self, events: int, file: Any, handle: asyncio.Handle) -> asyncio.Handle:
        children = current_run().children
        if not children.owns(descriptor_of(file)):
            return super()._watch(events, file, handle)
        children.watch(descriptor_of(file), events, handle._run)
        return handle

    def _unwatch(self, events: int, file: Any) -> bool:
        run = RUNS.get(get_ident())
        if run and run.children.unwatch(descriptor_of(file), events):
            return True
        return super()._unwatch(events, file)

    def _write_to_self(self) -> None:
        # The run's other threads only run while the loop is awake.
        run = RUNS.get(get_ident())
        if not (run and run.scheduler.current):
            super()._write_to_self()  # type: ignore[misc]

    def _wait_for_signal(self) -> None:
        with outside():
            self._process_events(self._selector.select(None))  # type: ignore[attr-defined]

    def _shuffle(self) -> None:
        ordered: list[Any] = []
        for resumes, group in itertools.groupby(self._ready, _resumes_task):
            handles = [*group]
            ordered += sorted(handles, key=self._random_key) if resumes else handles
        self._ready.clear()
        self._ready.extend(ordered)


def _is_awaited(transport: Any, protocol: Any) -> bool:
    """Check whether a task waits for a process: for its exit or output, or to send it more."""
    if transport._finished:
        return False
    if not isinstance(protocol, asyncio.subprocess.SubprocessStreamProtocol):
        return True
    readers: list[Any] = [protocol.stdout, protocol.stderr]
    # anyio waits for the exit on an event of its protocol.
    events: list[Any] = [v for v in vars(protocol).values() if isinstance(v, asyncio.Event)]
    waiters = [
        *(waiter for event in events for waiter in event._waiters),
        *(transport._exit_waiters or ()),
        *vars(protocol)["_drain_waiters"],
        *(reader._waiter for reader in readers if reader),
    ]
    return any(waiter and not waiter.done() for waiter in waiters)


def observe_steps(loop: Any, observe: Callable[[Any], None]) -> None:
    """Call ``observe`` with the coroutine of each task that becomes ready to run."""
    real = loop.call_soon

    def call_soon(callback: Any, *args: Any, context: Any = None) -> Any:
        if isinstance(task := getattr(callback, "__self__", None), asyncio.Task):
            observe(task.get_coro())
        return real(callback, *args, context=context)

    loop.call_soon = call_soon


def _resumes_task(handle: Any) -> bool:
    callback = handle._callback
    task = getattr(callback, "__self__", None)
    return (
        isinstance(task, asyncio.Task)
        and getattr(callback, "__name__", "task_wakeup") == "task_wakeup"
        and getattr(task.get_coro(), "cr_suspended", False)
    )


class _FutureSet(set[Any]):
    """A real set that iterates in the order of insertion, for what ``asyncio.wait`` returns."""

    def __init__(self, items: Any = ()) -> None:
        self._order = dict.fromkeys(items)
        super().__init__(self._order)

    def add(self, item: Any) -> None:
        self._order[item] = None
        super().add(item)

    def pop(self) -> Any:
        for item in self:
            self.remove(item)
            return item
        return super().pop()

    def __iter__(self) -> Iterator[Any]:
        candidates = self._order | dict.fromkeys(super().__iter__())
        self._order = {item: None for item in candidates if item in self}
        return iter([*self._order])


async def _wait(_: Run, real: Function, *args: Any) -> tuple[set[Any], ...]:
    """Return plain sets wherever those are in the same order in every run."""
    return tuple(
        {*futures}
        if all(isinstance(future, Numbered) for future in futures)
        else _FutureSet(futures)
        for futures in await real(*args)
    )


def _as_completed(_: Run, real: Function, awaitables: Any, **options: Any) -> Any:
    return real(in_start_order(awaitables), **options)


def install(patches: Interceptions) -> None:
    """Make the sets that asyncio takes and returns independent of memory addresses."""
    patches.replace(asyncio.tasks, "set", set_of_this_thread(_FutureSet, _FutureSet))
    patches.intercept(asyncio.tasks, "_wait", _wait, ())
    patches.intercept(asyncio, "as_completed", _as_completed, ())
