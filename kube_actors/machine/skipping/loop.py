"""An asyncio event loop whose clock jumps together with those of a ``ProcessTree``.

A jump ends at the next timer of either side, and happens only while nothing else can: all threads
sleep, and no socket has bytes to send or to read. So timers fire in their order in real time.
"""

import asyncio
import math
import os
import selectors
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Final

from kube_actors._base.worker_threads import OwnWorkersLoop
from kube_actors.machine.skipping import procfs
from kube_actors.machine.skipping.tree import ProcessTree

_Events = list[tuple[selectors.SelectorKey, int]]
_POLL_MIN_S, _POLL_MAX_S = 0.0002, 0.02
_EPOLL_RESOLUTION_S: Final = 0.001
_SIOCOUTQNSD: Final = 0x894B


class _Selector(selectors.DefaultSelector):
    def __init__(self) -> None:
        super().__init__()
        self.tree: ProcessTree | None = None
        self.skipped_s, self.holds = 0.0, 0
        self._foreign_threads = set(procfs.threads(os.getpid()))
        self._poll_s = _POLL_MIN_S
        self._has_stale_timeouts = False

    def now(self) -> float:
        return time.monotonic() + self.skipped_s

    def select(self, timeout: float | None = None) -> _Events:
        until_s = math.inf if timeout is None else self.now() + timeout
        events = super().select(0)
        while not events and self.now() < until_s:
            due_s = self._idle_until()
            # A thread may have written to us just before it went to sleep.
            if events := super().select(0):
                break
            if due_s is None or min(due_s, until_s) == math.inf:
                events = self._wait(until_s)
            else:
                self._jump(min(due_s, until_s), is_due=due_s <= until_s)
        return events

    def _idle_until(self) -> float | None:
        if self.tree:
            due_s = self.tree.idle_until(self.now())
        else:
            # Between two processes, go on only if the first could skip.
            due_s = math.inf if self.skipped_s else None
        if due_s is None or self.holds or self._has_busy_thread() or self._has_unsent_bytes():
            return None
        return due_s

    def _jump(self, to_s: float, *, is_due: bool) -> None:
        self.skipped_s += max(0.0, to_s - self.now())
        self._poll_s, self._has_stale_timeouts = _POLL_MIN_S, not is_due
        if self.tree:
            self.tree.shift(self.skipped_s)
            if is_due:
                self.tree.wake(self.now())
                time.sleep(_POLL_MIN_S)

    def _wait(self, until_s: float) -> _Events:
        if self.tree and self._has_stale_timeouts:
            self._has_stale_timeouts = False
            self.tree.wake()
        wait_s = max(0.0, min(self._poll_s, until_s - self.now()))
        self._poll_s = min(self._poll_s * 1.3, _POLL_MAX_S)
        if wait_s >= _EPOLL_RESOLUTION_S:
            return super().select(wait_s)
        time.sleep(wait_s)
        return super().select(0)

    def _has_busy_thread(self) -> bool:
        """An idle worker thread waits on a futex with no timeout; a wait for the GIL has one."""
        pid = os.getpid()
        try:
            workers = set(procfs.threads(pid)) - self._foreign_threads
            calls = [procfs.call_of(pid, thread) for thread in workers]
        except OSError:
            return True
        return any(call.name != "futex" or call.arguments[3] for call in calls)

    def _has_unsent_bytes(self) -> bool:
        import fcntl

        for key in self.get_map().values():
            with suppress(OSError):  # It is no TCP connection.
                if any(fcntl.ioctl(key.fd, _SIOCOUTQNSD, bytes(4))):
                    return True
        return False


class SkippingLoop(OwnWorkersLoop):
    """Runs in real time until a Go program in ``with loop.following(tree)`` first waits."""

    def __init__(self) -> None:
        self._skipper = _Selector()
        super().__init__(self._skipper)

    def time(self) -> float:
        """Return the machine's monotonic time plus all that was skipped."""
        return self._skipper.now()

    @property
    def skipped_s(self) -> float:
        """The sum of all jumps."""
        return self._skipper.skipped_s

    @contextmanager
    def following(self, tree: ProcessTree) -> Iterator[None]:
        """Keep the clocks of ``tree`` equal to ours inside the block, and close it afterwards."""
        tree.shift(self.skipped_s)
        self._skipper.tree = tree
        try:
            yield
        finally:
            self._skipper.tree = None
            tree.close()

    @contextmanager
    def held(self) -> Iterator[None]:
        """Skip nothing inside the block."""
        self._skipper.holds += 1
        try:
            yield
        finally:
            self._skipper.holds -= 1


def real_time_only() -> AbstractContextManager[None]:
    """Return a context manager for code that may wait for anything, in which nothing is skipped."""
    loop = asyncio.get_running_loop()
    return loop.held() if isinstance(loop, SkippingLoop) else nullcontext()


def skipped_s() -> float:
    """Return by how much the running asyncio loop's clock has jumped."""
    loop = asyncio.get_running_loop()
    return loop.skipped_s if isinstance(loop, SkippingLoop) else 0.0
