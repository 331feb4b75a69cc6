"""Garbage collector (GC) tuning that keeps pauses short regardless of heap size.

A full collection scans every object and blocks the process, so its pause grows with the store.
Here, objects that survive a young collection are frozen (``gc.freeze``) and not scanned again.
Frozen cyclic garbage stays until the heap has doubled since the last full collection. Reference
counting still frees everything else immediately. While the heap only grows, young collections find
next to nothing, so most of them are skipped.

While a cluster runs, the first threshold is at least 5,000. It is higher during boot, in a
dedicated process, and with dozens of nodes. A higher threshold that the process already has is
kept.
"""

import gc
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager

from kube_actors.host import on_fork

_SERVING_THRESHOLD, _SHORT_PAUSE_THRESHOLD, _GROWING_THRESHOLD = 5_000, 10_000, 200_000
_DEFAULT_OLDER, _SHORT_MIDDLE = (10, 10), (0, 65)
"""The older generations' thresholds. Ours shrink the middle one; full collections stay rare."""
_OBJECTS_PER_REQUEST = 300
"""Generous estimate of the number of live objects per in-flight request."""
BLOCKS_MIN = 1_000_000
"""Allocated blocks (about two per object) below which a full collection is not worthwhile."""
_WORTHWHILE_OBJECTS = 200
"""A young garbage collection that frees fewer objects than this was not worth its time."""
_SKIPS = 7
"""The number of young garbage collections to skip after one that was not worth its time."""


@contextmanager
def short_collections() -> Iterator[None]:
    """Keep garbage collection pauses short inside the block, by freezing surviving objects.

    This affects the whole process, so do not use it when embedded in another program.
    """
    collector = _Collector()
    gc.freeze()
    gc.callbacks.append(collector.on_collection)
    young, *older = gc.get_threshold()
    # Nothing is frozen while a full collection is due, so make that happen soon.
    gc.set_threshold(young, 0, *(_DEFAULT_OLDER if tuple(older) == _SHORT_MIDDLE else older)[1:])
    try:
        with _THRESHOLD.at_least(_SHORT_PAUSE_THRESHOLD):
            yield
    finally:
        gc.set_threshold(gc.get_threshold()[0], *older)
        gc.callbacks.remove(collector.on_collection)
        gc.unfreeze()


@contextmanager
def growing() -> Iterator[None]:
    """Make garbage collection rare in a ``with`` block that creates many long-lived objects."""
    with _THRESHOLD.at_least(_GROWING_THRESHOLD):
        yield
        if gc.isenabled() and gc.get_threshold()[1:] == _SHORT_MIDDLE:
            gc.collect(1)  # Otherwise they are scanned twice, the second time while serving.
        elif any(isinstance(getattr(each, "__self__", None), _Collector) for each in gc.callbacks):
            gc.freeze()  # The next collection would scan them all, only to freeze them.


def serving(at_once: int = 0) -> AbstractContextManager[None]:
    """Make garbage collection less frequent inside a ``with`` block that serves API requests.

    A batch of requests then finishes before its objects are scanned. Otherwise they are promoted to
    older generations and trigger full collections, which take a fifth of a busy cluster's time.
    ``at_once`` is the number of requests known to arrive simultaneously.
    """
    return _THRESHOLD.at_least(max(_SERVING_THRESHOLD, at_once * _OBJECTS_PER_REQUEST))


class _Threshold:
    """Sets the GC threshold to the highest value that any thread currently requests.

    The threshold that the process already had is kept if it is higher, or if it is 0 (GC is off).
    Those of the older generations are changed only if they are Python's defaults.
    """

    def __init__(self) -> None:
        self._requested: list[int] = []
        self._baseline = self._applied = -1
        self._lock = threading.RLock()

    @contextmanager
    def at_least(self, threshold: int) -> Iterator[None]:
        self._update_requests(self._requested.append, threshold)
        try:
            yield
        finally:
            self._update_requests(self._requested.remove, threshold)

    def renew_lock(self) -> None:
        """Replace the lock in a forked child, where the thread that held it is gone."""
        self._lock = threading.RLock()

    def _update_requests(self, update: Callable[[int], None], threshold: int) -> None:
        with self._lock:
            current = gc.get_threshold()[0]
            if current != self._applied:
                self._baseline = current  # Other code has set the threshold.
            update(threshold)
            self._applied = max((self._baseline, *self._requested)) if self._baseline else 0
            older = gc.get_threshold()[1:]
            if older in (_DEFAULT_OLDER, _SHORT_MIDDLE):
                older = _SHORT_MIDDLE if self._requested and self._applied else _DEFAULT_OLDER
            gc.set_threshold(self._applied, *older)


_THRESHOLD = _Threshold()
on_fork(_THRESHOLD.renew_lock)


class _Collector:
    def __init__(self) -> None:
        self._baseline_blocks = max(BLOCKS_MIN, sys.getallocatedblocks())
        self._awaits_full_collection = False
        self._skips_left = 0

    def on_collection(self, phase: str, info: dict[str, int]) -> None:
        """Freeze the survivors of a collection; this is a ``gc.callbacks`` hook.

        Once the heap has doubled, unfreeze everything until a full collection has run.
        """
        is_young = info["generation"] < 2
        if self._awaits_full_collection and is_young:
            return
        if phase == "start":
            if self._skips_left and is_young:
                gc.freeze()  # This leaves the collection nothing to scan.
            return
        gc.freeze()
        if self._skips_left:
            self._skips_left -= 1
        elif is_young and info["collected"] < _WORTHWHILE_OBJECTS:
            self._skips_left = _SKIPS
        if self._awaits_full_collection:
            self._awaits_full_collection = False
            self._baseline_blocks = max(BLOCKS_MIN, sys.getallocatedblocks())
        elif sys.getallocatedblocks() > 2 * self._baseline_blocks:
            gc.unfreeze()
            self._awaits_full_collection = True
