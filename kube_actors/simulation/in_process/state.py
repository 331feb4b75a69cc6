"""What the simulated functions of one run share."""

import itertools
import logging
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from functools import partial
from random import Random
from threading import Thread, get_ident
from typing import Any, Final, NoReturn

from kube_actors.simulation.determinism import Livelock, Nondeterminism
from kube_actors.simulation.in_process.children import Children
from kube_actors.simulation.in_process.interception import RUNS, Function, frames, location, outside
from kube_actors.simulation.in_process.loop_driver import LoopClock, LoopDriver
from kube_actors.simulation.network import CURRENT_PROGRAM, Host, Network
from kube_actors.simulation.processes.shim.scheduling import ScheduledThread, never

_log: Final = logging.getLogger("kube_actors.simulation")

FIRST_DESCRIPTOR: Final = 1 << 30
"""Simulated sockets are numbered from here, beyond any real file descriptor."""
READS_MAX = 1_000_000
"""The number of clock reads, without any wait between them, that counts as a busy loop."""
_SKIPPED_SLEEPS_MAX: Final = 10_000
_YIELD_S: Final = 0.001
"""The virtual duration of ``sleep(0)`` in a thread, so that a polling loop lets time pass."""


class Run:
    """The state of a run, and the ``Process`` of the simulated clocks and threads.

    Attributes:
        loopback: The host that the run's code reaches as ``localhost``.
        hosts: For each running cluster, a function that returns its host there. The last is used.
        locked: The real descriptors through which it has locked files.
        refusal: The message of the first call that was rejected, even if the caller caught it.
        abort: Ends the run with an error. Any thread may call it.
    """

    def __init__(
        self,
        clock: LoopClock,
        seed: int,
        epoch_s: float,
        abort: Callable[[BaseException], None],
        *,
        has_threads: bool,
    ) -> None:
        self.seed = seed
        self.epoch_s = epoch_s
        self.abort = abort
        self.has_threads = has_threads
        self.scheduler = LoopDriver(clock, seed)
        self.children = Children(self.scheduler)
        self._noted: set[str] = set()
        self.entropy = {"": Random(f"{seed}/entropy")}
        self.loopback = Network(self.scheduler).add_host("127.0.0.1", "localhost")
        self.hosts: list[Callable[[], Host]] = []
        self.sockets: dict[int, Any] = {}
        self.locked: set[int] = set()
        self.descriptors = itertools.count(FIRST_DESCRIPTOR)
        self.executors: dict[ThreadPoolExecutor, dict[str, Any]] = {}
        self.refusal = ""
        self.has_ended = False
        self.clock_reads = self._skipped_sleeps = 0
        self._read_s = self.uptime_s = 0.0
        self.on_send: Callable[[bytes], None] | None = None

    def clock(self) -> float:
        """Return the virtual time. Raises Livelock if a loop does nothing but read it."""
        now_s = self.scheduler.now()
        self.clock_reads = self.clock_reads + 1 if now_s == self._read_s else 0
        self._read_s = now_s
        if self.clock_reads > READS_MAX:
            self.clock_reads = 0
            raise Livelock(f"a busy loop waits for the clock at {now_s:.6f} s: sleep inside it")
        return now_s

    def wall_time(self) -> float:
        """Return the Unix time; in a pod, that of its node."""
        now_s = self.clock()
        program = CURRENT_PROGRAM.get()
        if program and program.wall_clock and not self.has_ended:
            # In an empty context, because the node's clock may itself read ``time.time``.
            return float(self.scheduler.in_loop_thread(Context().run, program.wall_clock))
        return self.epoch_s + now_s

    def sleep(self, seconds: float) -> None:
        """Wait on virtual time, or return at once in a run without threads."""
        if self.has_threads:
            self.scheduler.wait(never, seconds or (_YIELD_S if self.scheduler.current else 0))
            return
        # Thread work runs inline here, so an endless sleep loop would block the whole run.
        self._skipped_sleeps += 1
        if self._skipped_sleeps > _SKIPPED_SLEEPS_MAX:
            self.refuse_blocking()

    def wait(self, condition: Callable[[], object], timeout_s: float | None) -> bool:
        """Wait for another thread to make ``condition`` true; False on a timeout or a deadlock."""
        if self.has_threads:
            return self.scheduler.wait(condition, timeout_s)
        if timeout_s:
            self.refuse_blocking()
        return bool(condition())

    def adopt(self, thread: Any, scheduled: ScheduledThread) -> Callable[[], None]:
        """Return the body of a new thread of the run."""
        if not self.has_threads:
            self.refuse("it called Thread.start", "run it as a process")
        bootstrap = with_current_program(thread._bootstrap_inner)
        # A thread that never ends must not keep the interpreter from exiting.
        thread._daemonic = True

        def body() -> None:
            RUNS[get_ident()] = self
            try:
                bootstrap()
            finally:
                del RUNS[get_ident()]
                # Its finalizers must not race the next thread.
                scheduled.request = partial(self.unscheduled, Thread.join, thread)

        return body

    def unscheduled(self, function: Function, *args: Any) -> Any:
        """Call a function with the real clocks and locks."""
        with outside():
            return function(*args)

    def note(self, what: str, consequence: str) -> None:
        """Log a call that does not follow the run, with its place, once for each ``what``."""
        if what not in self._noted:
            self._noted.add(what)
            place = location([*frames()])
            with outside():
                _log.warning("note: %s in a simulated run, at %s: %s", what, place, consequence)

    def refuse(self, what: str, remedy: str) -> NoReturn:
        """Raise Nondeterminism with the place of the call in the user's code."""
        message = f"{what} in a simulated run, at {location([*frames()])}: {remedy}"
        self.refusal = self.refusal or message
        raise Nondeterminism(message)

    def refuse_blocking(self) -> NoReturn:
        """Reject a wait in the event loop's thread that only the loop could end."""
        self.refuse(
            "it blocks on a socket or waits for a thread",
            "that stops the event loop, so make the call through to_thread",
        )


def with_current_program(work: Function) -> Function:
    """Wrap ``work`` so that it uses the calling pod's network and clock in another thread."""
    program = CURRENT_PROGRAM.get()

    def run_in_program(*args: Any, **kwargs: Any) -> Any:
        CURRENT_PROGRAM.set(program)
        return work(*args, **kwargs)

    return run_in_program


def current_run() -> Run:
    """Return the calling thread's run. Raises KeyError outside one."""
    run: Run = RUNS[get_ident()]
    return run
