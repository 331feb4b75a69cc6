"""How much work a function does, counted and never timed."""

import sys
from collections.abc import Callable
from typing import Any


def calls_of(work: Callable[[], Any]) -> int:
    """Count the calls, of Python and of C, that ``work`` makes."""
    count = 0

    def note(*_: Any) -> None:
        nonlocal count
        count += 1

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        work()
    finally:
        sys.setprofile(before)
    return count


def grows_as_its_size(work: Callable[[int], Callable[[], Any]], size: int) -> bool:
    """Whether twice the size makes about twice the calls; ``work`` prepares one of a size."""
    return calls_of(work(2 * size)) < 2.5 * calls_of(work(size))
