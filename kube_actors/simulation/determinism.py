"""Deterministic execution: the seed decides what trio, asyncio and anyio leave to chance.

Both libraries wake tasks and deliver cancellation in the order of sets that hash by address, trio
breaks ties between deadlines by address, and asyncio has only one task order. Inside ``run`` these
are ordered, the task order comes from the seed, garbage is collected at fixed points, and any use
of the machine's time, entropy, sockets or threads raises ``Nondeterminism``, unless an
``Environment`` simulates them. ``private_hooks`` lists the private names that this relies on; a
canary test notices when a library changes them.
"""

import asyncio
import gc
import heapq
import itertools
import os
import random
import socket
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from contextvars import copy_context
from functools import partial
from threading import get_ident
from typing import Any, Protocol

import anyio
import anyio.to_thread
import trio

from kube_actors._base.invariants import Livelock as Livelock
from kube_actors.simulation.private_hooks import check_hooks
from kube_actors.simulation.virtual_time import VirtualTimeLoop, trio_clock

BACKENDS = ("asyncio", "trio")

TURNS_MAX = 20_000
"""The number of loop iterations at one instant that counts as a livelock.

Correct runs of a whole cluster need a few hundred.
"""

CANCELLED_MIN = 100
"""The number of timers from which cancelled ones are removed from the heap."""

EXEMPT = {
    "asyncio",
    "trio",
    "logging",
    "selectors",
    "subprocess",
    "threading",
    "_pytest",
    "pytest_timeout",
}
"""Packages that may read the machine's clock, because that does not affect the run."""

OUTSIDE_RANDOM = random.Random()
"""Holds the state that ``random`` had before a run, for the threads outside it."""

_EPOCH_S = 1_767_225_600.0
_FIRST_TASK = -(1 << 60)
"""The trio tasks of a run are renumbered from here, below all others."""


class Nondeterminism(RuntimeError):
    """A simulated run used an input that could differ in another run."""


class Environment(Protocol):
    """Simulates the clocks, entropy, threads and sockets that a run may otherwise not use."""

    @property
    def loop_class(self) -> "type[ShuffledLoop]":
        """The class of the run's loop on asyncio."""

    def install(self, backend: str) -> AbstractContextManager[object]:
        """Begin, inside the event loop. The result is exited when the loop has closed."""

    def before_iteration(self) -> None:
        """Do what is due before an iteration of the loop."""


class _IterationCounter:
    """Counts loop iterations at one instant, and aborts the run if there are too many."""

    def __init__(self, turns_max: int, collect_turns: int) -> None:
        self._turns_max = turns_max
        self._collect_turns = self._until_collection = collect_turns
        self.scope: anyio.CancelScope | None = None
        self.environment: Environment | None = None
        self.stuck_at_s = -1.0
        self._now_s = -1.0
        self._count = 0

    def before_iteration(self, now_s: float) -> None:
        if self.environment:
            self.environment.before_iteration()
        self._until_collection -= 1
        if not self._until_collection:
            self._until_collection = self._collect_turns
            collect()
        if now_s != self._now_s:
            self._now_s = now_s
            self._count = 0
            return
        self._count += 1
        if self._count == self._turns_max and self.scope is not None:
            self.stuck_at_s = now_s
            self.scope.cancel()


class _TrioIterations(trio.abc.Instrument):
    """Reports trio's loop iterations to ``_IterationCounter``."""

    def __init__(self, turns: _IterationCounter) -> None:
        self._turns = turns

    def before_io_wait(self, timeout: float) -> None:
        self._turns.before_iteration(trio.current_time())


class OrderedSet(dict[Any, None]):
    """An insertion-ordered replacement for the ``set`` methods that anyio, trio and asyncio use."""

    __slots__ = ()

    def __init__(self, items: Iterable[Any] = ()) -> None:
        super().__init__(dict.fromkeys(items))

    def add(self, item: Any) -> None:
        """Put an item in at the end; one that is there keeps its place."""
        self[item] = None

    def discard(self, item: Any) -> None:
        """Take an item out if it is there."""
        super().pop(item, None)

    remove = dict.__delitem__

    def pop(self, *_: Any) -> Any:
        """Remove and return the last item. Raises KeyError if there is none.

        A real set would return any item. Arguments, which ``dict.pop`` takes, are ignored.
        """
        return self.popitem()[0]

    def update(self, *others: Iterable[Any]) -> None:  # type: ignore[override]
        """Add all items, in their order."""
        for items in others:
            super().update(dict.fromkeys(items))

    def copy(self) -> "OrderedSet":
        """Return another set of the same items in the same order."""
        return OrderedSet(self)


def set_of_this_thread(of_items: Callable[[Any], Any], empty: Callable[[], Any]) -> type:
    """Return a stand-in for ``set`` that calls these in the current thread, and in no other."""
    thread_id = get_ident()

    class Set(set[Any]):
        def __new__(cls, *items: Any) -> Any:
            if get_ident() != thread_id:
                return set(*items)
            return of_items(*items) if items else empty()

    return Set


class ShuffledLoop(VirtualTimeLoop):
    """An asyncio loop on virtual time that runs ready tasks in an order drawn from a seed.

    Only tasks are shuffled; plain callbacks keep their order, because libraries rely on it. No
    external I/O can occur in a run, so sockets are not polled. Timers with equal deadlines fire in
    the order of their creation.
    """

    _ready: Any
    _stopping: bool
    _timer_cancelled_count: int

    def has_busy_threads(self) -> bool:
        """Return False, because no thread of a deterministic run works while its loop does."""
        return False

    def __init__(self, seed: int, turns: _IterationCounter) -> None:
        self._random_key = partial(next, iter(random.Random(f"{seed}/schedule").random, None))
        """A sort key that ignores its argument and returns a random number, entirely in C."""
        self._turns = turns
        self._timers: list[tuple[float, int, Any]] = []
        self._timer_number = 0
        super().__init__()
        # Every future calls these two methods, so replace them with faster C callables.
        vars(self).update(get_debug=bool, create_future=partial(asyncio.Future, loop=self))

    def call_soon(  # type: ignore[override]
        self, callback: Any, *args: Any, context: Any = None
    ) -> asyncio.Handle:
        """Schedule a callback for the next loop iteration, without asyncio's debug information."""
        handle: Any = object.__new__(asyncio.Handle)
        handle._context = copy_context() if context is None else context
        handle._loop = self
        handle._callback = callback
        handle._args = args
        handle._cancelled = False
        handle._repr = handle._source_traceback = None
        self._ready.append(handle)
        return handle  # type: ignore[no-any-return]

    def call_at(  # type: ignore[override]
        self, when: float, callback: Any, *args: Any, context: Any = None
    ) -> asyncio.TimerHandle:
        """Call something at a virtual time."""
        timer: Any = asyncio.TimerHandle(when, callback, args, self, context)
        timer._scheduled = True
        self._timer_number += 1
        heapq.heappush(self._timers, (when, self._timer_number, timer))
        return timer  # type: ignore[no-any-return]

    def _run_once(self) -> None:
        """Run the ready callbacks, or advance the clock if there are none."""
        self._turns.before_iteration(self._virtual_s)
        ready = self._ready
        if len(ready) > 1:
            self._shuffle()
        if self._timer_cancelled_count * 2 > len(self._timers) > CANCELLED_MIN:
            self._drop_cancelled_timers()
        if not ready and not self._stopping and not self._advance_to_next_timer():
            self._wait_for_signal()
            return
        timers = self._timers
        while timers and timers[0][0] <= self._virtual_s:
            ready.append(self._pop_timer())
        for _ in range(len(ready)):
            handle = ready.popleft()
            if not handle._cancelled:
                try:
                    handle._context.run(handle._callback, *handle._args)
                except SystemExit, KeyboardInterrupt:
                    raise
                except BaseException as error:
                    message = f"exception in {handle!r}"
                    self.call_exception_handler({"message": message, "exception": error})

    def _wait_for_signal(self) -> None:
        """Block, because nothing else will ever happen again."""
        super()._run_once()  # type: ignore[misc]

    def _pop_timer(self) -> Any:
        timer = heapq.heappop(self._timers)[2]
        timer._scheduled = False
        self._timer_cancelled_count -= timer._cancelled
        return timer

    def _advance_to_next_timer(self) -> bool:
        """Move time to the next timer; False if there is none."""
        timers = self._timers
        while timers and timers[0][2]._cancelled:
            self._pop_timer()
        if timers:
            self._virtual_s = max(self._virtual_s, timers[0][0])
        return bool(timers)

    def _shuffle(self) -> None:
        """Shuffle the ready tasks among their positions; other callbacks stay in place."""
        ready = self._ready
        task_indexes = [
            index
            for index, handle in enumerate(ready)
            if type(getattr(handle._callback, "__self__", None)) is asyncio.Task
        ]
        if len(task_indexes) > 1:
            handles = sorted(map(ready.__getitem__, task_indexes), key=self._random_key)
            for index, handle in zip(task_indexes, handles, strict=True):
                ready[index] = handle

    def _drop_cancelled_timers(self) -> None:
        """Take all cancelled timers out of the heap: they are most of it."""
        self._timers = [entry for entry in self._timers if not entry[2]._cancelled]
        heapq.heapify(self._timers)
        self._timer_cancelled_count = 0


def run[T](
    main: Callable[[], Awaitable[T]],
    *,
    backend: str = "asyncio",
    seed: int = 0,
    tidy: bool = False,
    turns_max: int | None = None,
    collect_turns: int = 0,
    environment: Environment | None = None,
) -> T:
    """Run ``main`` on virtual time so that one seed gives one run; return what it returns.

    The module-level functions of ``random`` are seeded too. With ``tidy``, the run's own garbage is
    collected after it, instead of the whole process's before it. ``turns_max`` replaces
    ``TURNS_MAX``, the limit on loop iterations at one instant. ``collect`` is called every
    ``collect_turns`` iterations; with 0, never.

    Raises ValueError for an unknown backend, Nondeterminism if the run uses the machine's time,
    entropy, sockets or threads without an ``environment``, Livelock if virtual time stops
    advancing, and whatever ``main`` raises.
    """
    if backend not in BACKENDS:
        raise ValueError(f"unknown backend {backend!r}: use one of {', '.join(BACKENDS)}")
    check_hooks(backend)

    turns_max = turns_max or TURNS_MAX
    turns = _IterationCounter(turns_max, collect_turns)

    async def guarded() -> T:
        # The loop's own sockets exist by now.
        if environment:
            stack.enter_context(environment.install(backend))
            turns.environment = environment
        with nullcontext() if environment else _guards(), anyio.CancelScope() as turns.scope:
            return await main()
        raise Livelock(f"more than {turns_max} turns of the loop at {turns.stuck_at_s:.6f} s")

    with ExitStack() as stack:
        stack.enter_context(_manual_gc(tidy))
        stack.enter_context(_seeded_random(seed))
        options: dict[str, Any]
        if backend == "trio":
            clock = trio_clock(seed)
            stack.enter_context(_ordered_trio(clock))
            options = {"clock": clock, "instruments": [_TrioIterations(turns)]}
        else:
            stack.enter_context(_ordered_asyncio())
            loop_class = environment.loop_class if environment else ShuffledLoop
            options = {"loop_factory": lambda: loop_class(seed, turns)}
        return anyio.run(guarded, backend=backend, backend_options=options)


def collect() -> None:
    """Collect young garbage now. Call it inside a run, at points that are the same in every run.

    Survivors move to the oldest generation, which is not scanned until the run ends; otherwise each
    collection would traverse the store's whole history again. ``gc.freeze`` would do the same, but
    undoing it would also unfreeze what the process has frozen permanently.
    """
    gc.collect(1)


@contextmanager
def replaced(owner: Any, name: str, value: Any) -> Iterator[None]:
    """Put ``value`` in the place of a module's or class's name, which may be a builtin's."""
    missing = object()
    original = vars(owner).get(name, missing)
    setattr(owner, name, value)
    try:
        yield
    finally:
        if original is missing:
            delattr(owner, name)
        else:
            setattr(owner, name, original)


@contextmanager
def _manual_gc(tidy: bool) -> Iterator[None]:
    """Disable automatic garbage collection, because finalizers run code."""
    was_enabled = gc.isenabled()
    gc.collect(1 if tidy else 2)
    gc.disable()
    try:
        yield
    finally:
        if tidy:
            collect()
        if was_enabled:
            gc.enable()


@contextmanager
def _seeded_random(seed: int) -> Iterator[None]:
    OUTSIDE_RANDOM.setstate(random.getstate())
    random.seed(f"{seed}/module")
    try:
        yield
    finally:
        random.setstate(OUTSIDE_RANDOM.getstate())


@contextmanager
def _ordered_trio(clock: trio.abc.Clock) -> Iterator[None]:
    """Order the sets and ties of the trio loop that has this clock, and of no other."""
    from trio._core import _run

    thread_id = get_ident()
    task_numbers = itertools.count(_FIRST_TASK)

    def task_hash(task: trio.lowlevel.Task) -> int:
        # The order of a set depends on the hashes, and trio counts the tasks of all loops together.
        if task._counter >= 0:
            if task._runner.clock is not clock:
                return object.__hash__(task)
            task._counter = next(task_numbers)
        return task._counter - _FIRST_TASK

    def init_with_ordered_sets(status: Any) -> None:
        if get_ident() == thread_id:
            status._tasks = OrderedSet(status._tasks)
            status._children = OrderedSet(status._children)
        original_init(status)

    def tie_breaker(value: object) -> int:
        return next(tie_breakers) if get_ident() == thread_id else id(value)

    original_init = _run.CancelStatus.__attrs_post_init__
    tie_breakers = itertools.count()
    with ExitStack() as stack:
        stack.enter_context(replaced(_run.Task, "__hash__", task_hash))
        stack.enter_context(
            replaced(_run.CancelStatus, "__attrs_post_init__", init_with_ordered_sets)
        )
        # Breaks the ties of the heap of deadlines: first come, first served.
        stack.enter_context(replaced(_run, "id", tie_breaker))
        yield


@contextmanager
def _ordered_asyncio() -> Iterator[None]:
    from anyio._backends import _asyncio

    ordered_set = set_of_this_thread(OrderedSet, partial(dict.__new__, OrderedSet))
    with ExitStack() as stack:
        for module in (_asyncio, asyncio.taskgroups, asyncio.tasks):
            stack.enter_context(replaced(module, "set", ordered_set))
        yield


@contextmanager
def _guards() -> Iterator[None]:
    """Block the sources of input that could differ between two runs, for this thread only."""
    clocks = ("time", "time_ns", "monotonic", "monotonic_ns", "sleep")
    with ExitStack() as stack:
        for name in clocks:
            stack.enter_context(replaced(time, name, _forbidden("time", getattr(time, name))))
        stack.enter_context(replaced(os, "urandom", _forbidden("os", os.urandom)))
        stack.enter_context(
            replaced(threading.Thread, "start", _forbidden("Thread", threading.Thread.start))
        )
        stack.enter_context(
            replaced(socket.socket, "__init__", _forbidden("socket", socket.socket.__init__))
        )
        inline = partial(_run_inline, get_ident(), anyio.to_thread.run_sync)
        stack.enter_context(replaced(anyio.to_thread, "run_sync", inline))
        yield


def _forbidden(owner: str, real: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap ``real`` so that it raises Nondeterminism when the simulated code calls it."""
    thread_id = get_ident()

    def forbidden(*args: Any, **kwargs: Any) -> Any:
        caller = sys._getframe(1).f_globals.get("__name__", "?")
        if caller.partition(".")[0] in EXEMPT or get_ident() != thread_id:
            return real(*args, **kwargs)
        if (caller, real.__name__) == ("http.cookiejar", "time"):
            # httpx asks it for every response. Cookies expire on virtual time.
            return _EPOCH_S + anyio.current_time()
        raise Nondeterminism(
            f"{caller} called {owner}.{real.__name__} in a simulated run, so the run cannot be "
            "repeated: take time from the cluster's clock and randomness from the seed"
        )

    return forbidden


async def _run_inline[T](
    thread_id: int,
    real: Callable[..., Awaitable[T]],
    func: Callable[..., T],
    *args: Any,
    **options: Any,
) -> T:
    """Do a thread's work at once: no time passes, and the order is always the same."""
    if get_ident() != thread_id:
        return await real(func, *args, **options)
    await anyio.lowlevel.checkpoint()
    return func(*args)
