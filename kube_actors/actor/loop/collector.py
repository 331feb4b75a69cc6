"""Keeps the pauses of Python's garbage collector short, however much a process holds.

A full collection walks over every object of the process in one piece, and nobody runs meanwhile:
the more a store remembers, the longer. Here what has lived through one of the small ones is set
aside and not walked over again. What of that becomes garbage in a circle stays until twice as much
is there as when all was looked at last; all the rest goes at once, as ever.
"""

import gc
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager

from kube_actors.host import on_fork

_SERVING, _SHORT, _GROWING = 5_000, 10_000, 200_000
_OF_A_REQUEST = 300
"""Objects that there are for a request while it is under way, and some more."""
BLOCKS_MIN = 1_000_000
"""Blocks of memory, about two to an object, below which it is not worth looking at all again."""


@contextmanager
def short_collections() -> Iterator[None]:
    """Collect so for as long as the block lasts: for a process that is ours alone."""
    collector = _Collector()
    gc.callbacks.append(collector.collected)
    young, middle, _ = gc.get_threshold()
    # While nothing is set aside, the collection that looks at all is to come soon.
    gc.set_threshold(young, 0)
    try:
        with _THRESHOLD.at_least(_SHORT):
            yield
    finally:
        gc.set_threshold(gc.get_threshold()[0], middle)
        gc.callbacks.remove(collector.collected)
        gc.unfreeze()


def growing() -> AbstractContextManager[None]:
    """Collect seldom while the block lasts: for one in which much is made that will stay."""
    return _THRESHOLD.at_least(_GROWING)


def serving(at_once: int = 0) -> AbstractContextManager[None]:
    """Let a batch of requests end before it is looked at.

    Else it grows old in a moment, and brings on full collections: a fifth of a busy cluster's time.
    ``at_once`` is how many requests are known to come in one moment.
    """
    return _THRESHOLD.at_least(max(_SERVING, at_once * _OF_A_REQUEST))


class _Threshold:
    """The highest that a block of any thread wants; the process's own stays if it is higher, or
    0."""

    def __init__(self) -> None:
        self._wanted: list[int] = []
        self._own = self._set = -1
        self._lock = threading.RLock()

    @contextmanager
    def at_least(self, threshold: int) -> Iterator[None]:
        self._change(self._wanted.append, threshold)
        try:
            yield
        finally:
            self._change(self._wanted.remove, threshold)

    def renew_lock(self) -> None:
        """Replace the lock in a forked child, where the thread that held it is gone."""
        self._lock = threading.RLock()

    def _change(self, change: Callable[[int], None], threshold: int) -> None:
        with self._lock:
            if (found := gc.get_threshold()[0]) != self._set:
                self._own = found
            change(threshold)
            self._set = self._own and max((self._own, *self._wanted))
            gc.set_threshold(self._set)


_THRESHOLD = _Threshold()
on_fork(_THRESHOLD.renew_lock)


class _Collector:
    def __init__(self) -> None:
        self._blocks = 0
        self._at_all = True

    def collected(self, phase: str, info: dict[str, int]) -> None:
        """Hear from Python that a collection begins or has ended."""
        if phase != "stop" or (self._at_all and info["generation"] < 2):
            return
        gc.freeze()
        if self._at_all:
            self._at_all = False
            self._blocks = max(BLOCKS_MIN, sys.getallocatedblocks())
        elif sys.getallocatedblocks() > 2 * self._blocks:
            gc.unfreeze()
            self._at_all = True
