"""What the simulated functions of one run share."""

import itertools
import logging
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from random import Random
from threading import get_ident
from typing import Any, Final, NoReturn
from weakref import WeakValueDictionary

from kube_actors.machine.network import Host, Network
from kube_actors.simulation.ambient.children import Children
from kube_actors.simulation.ambient.interception import RUNS, frames, location, outside
from kube_actors.simulation.ambient.scheduler import LoopClock, Scheduler
from kube_actors.simulation.determinism import Nondeterminism

_log: Final = logging.getLogger("kube_actors.simulation")

FIRST_DESCRIPTOR: Final = 1 << 30
"""Simulated sockets are numbered from here, beyond any real file descriptor."""


class Run:
    """The state of a run.

    Attributes:
        loopback: The host that the run's code reaches as ``localhost``.
        hosts: For each running cluster, a function that returns its host there. The last is used.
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
        self.scheduler = Scheduler(clock, seed)
        self.children = Children(self.scheduler)
        self._noted: set[str] = set()
        self.entropy = {"": Random(f"{seed}/entropy")}
        self.loopback = Network(self.scheduler).add_host("127.0.0.1", "localhost")
        self.hosts: list[Callable[[], Host]] = []
        self.sockets: WeakValueDictionary[int, Any] = WeakValueDictionary()
        self.descriptors = itertools.count(FIRST_DESCRIPTOR)
        self.executors: dict[ThreadPoolExecutor, dict[str, Any]] = {}
        self.refusal = ""
        self.has_ended = False
        self.clock_reads = self.skipped_sleeps = 0
        self.read_s = 0.0
        self.on_send: Callable[[bytes], None] | None = None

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


def current_run() -> Run:
    """Return the calling thread's run. Raises KeyError outside one."""
    run: Run = RUNS[get_ident()]
    return run
