"""Keeps the pauses of Python's garbage collector short, however much a process holds.

A full collection walks over every object of the process in one piece, and nobody runs meanwhile:
the more a store remembers, the longer. Here what has lived through two of the small ones is set
aside and not walked over again. What of that becomes garbage in a circle stays until twice as much
is there as when all was looked at last; all the rest goes at once, as ever.
"""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager

_GROWING = 200_000
BLOCKS_MIN = 1_000_000
"""Blocks of memory, about two to an object, below which it is not worth looking at all again."""


@contextmanager
def short_collections() -> Iterator[None]:
    """Collect so for as long as the block lasts: for a process that is ours alone."""
    collector = _Collector()
    gc.callbacks.append(collector.collected)
    try:
        yield
    finally:
        gc.callbacks.remove(collector.collected)
        gc.unfreeze()


@contextmanager
def growing() -> Iterator[None]:
    """Collect seldom while the block lasts: for one in which much is made that will stay.

    Of blocks that overlap the first one counts; a higher threshold of the process stays.
    """
    threshold = gc.get_threshold()[0]
    raised = 0 < threshold < _GROWING
    if raised:
        gc.set_threshold(_GROWING)
    try:
        yield
    finally:
        if raised and gc.get_threshold()[0] == _GROWING:
            gc.set_threshold(threshold)


class _Collector:
    def __init__(self) -> None:
        self._blocks = 0
        self._at_all = True

    def collected(self, phase: str, info: dict[str, int]) -> None:
        """Hear from Python that a collection begins or has ended."""
        generation = info["generation"]
        if phase != "stop" or not generation or (self._at_all and generation < 2):
            return
        gc.freeze()
        if self._at_all:
            self._at_all = False
            self._blocks = max(BLOCKS_MIN, sys.getallocatedblocks())
        elif sys.getallocatedblocks() > 2 * self._blocks:
            gc.unfreeze()
            self._at_all = True
