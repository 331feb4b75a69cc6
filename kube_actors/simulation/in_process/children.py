"""Waits for the child processes of a run, which live on the machine's clock.

The virtual clock stands still while a task waits for a child. A child that is not awaited, or that
has used up ``PATIENCE_S``, is polled as virtual time passes.
"""

import os
import select
import stat
from collections.abc import Callable, Hashable
from typing import Final

from kube_actors.host import real_monotonic
from kube_actors.simulation.in_process.interception import outside
from kube_actors.simulation.in_process.loop_driver import LoopDriver

PATIENCE_S = 30.0
"""The real time for which awaited children may stop the clock after one of them has started."""
_POLL_MS: Final = 2
_TICK_S: Final = 1.0


class Children:
    """The pipes and exits that the tasks of a run wait for.

    Attributes:
        awaited: Functions that say whether a task cannot go on without a child.
    """

    def __init__(self, scheduler: LoopDriver) -> None:
        self._scheduler = scheduler
        self._pipes: dict[tuple[int, int], Callable[[], object]] = {}
        self._exits: dict[Hashable, Callable[[], bool]] = {}
        self.awaited: dict[Hashable, Callable[[], bool]] = {}
        self._patience_s = 0.0
        self._has_started = self._is_ticking = False

    def started(self) -> None:
        """Record the start of a child."""
        self._has_started = True
        self._patience_s = PATIENCE_S

    def owns(self, descriptor: int) -> bool:
        """Check whether a descriptor may lead to a child: it is real, and not a socket."""
        try:
            return self._has_started and not stat.S_ISSOCK(os.fstat(descriptor).st_mode)
        except OSError:
            return False

    def watch(self, descriptor: int, events: int, on_ready: Callable[[], object]) -> None:
        """Call ``on_ready`` whenever a pipe is ready for these events, until ``unwatch``."""
        self._pipes[descriptor, events] = on_ready
        self._keep_ticking()

    def unwatch(self, descriptor: int, events: int) -> bool:
        """Stop watching a pipe, and return whether it was watched."""
        return self._pipes.pop((descriptor, events), None) is not None

    def watch_exit(self, child: Hashable, reap: Callable[[], bool]) -> None:
        """Call ``reap`` now and then, until it returns True."""
        self._exits[child] = reap
        self._keep_ticking()

    def wait(self, is_idle: Callable[[], bool]) -> None:
        """Block while the loop has nothing to do and a task waits for a child."""
        while self._patience_s > 0 and is_idle() and any(f() for f in self.awaited.values()):
            began_s = _real_now()
            self._poll()
            self._patience_s -= _real_now() - began_s

    def _poll(self) -> None:
        """Wait for a moment, and call what is ready."""
        masks: dict[int, int] = {}
        for descriptor, events in self._pipes:
            masks[descriptor] = masks.get(descriptor, 0) | events
        with outside():
            poller = select.poll()
            for descriptor, mask in masks.items():
                poller.register(descriptor, mask)
            ready = dict(poller.poll(_POLL_MS))
        failed = select.POLLERR | select.POLLHUP | select.POLLNVAL
        for descriptor, events in [*self._pipes]:
            on_ready = self._pipes.get((descriptor, events))
            if on_ready and ready.get(descriptor, 0) & (events | failed):
                on_ready()
        reaped = [child for child, reap in self._exits.items() if reap()]
        for child in reaped:
            del self._exits[child]

    def _keep_ticking(self) -> None:
        if not self._is_ticking and (self._pipes or self._exits):
            self._is_ticking = True
            self._scheduler.after(_TICK_S, self._tick)

    def _tick(self) -> None:
        self._is_ticking = False
        if self._pipes or self._exits:
            self._poll()
            self._keep_ticking()


def _real_now() -> float:
    with outside():
        return real_monotonic()
