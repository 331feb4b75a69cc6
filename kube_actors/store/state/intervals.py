"""Sorted key index and etcd-style key ranges (start and exclusive end, NUL for no end). Pure."""

from collections.abc import Iterator
from heapq import merge
from typing import Any

from sortedcontainers import SortedList


def is_within(candidate: bytes, key: bytes, range_end: bytes) -> bool:
    """Check whether ``candidate`` lies in a range. An empty ``range_end`` means ``key`` alone."""
    if not range_end:
        return candidate == key
    return candidate >= key and (range_end == b"\0" or candidate < range_end)


class Names:
    """Sorted index of keys: ``live`` ones, and ``dead`` (deleted) ones that still have history."""

    def __init__(self) -> None:
        self.live: Any = SortedList()
        self.dead: Any = SortedList()

    def mark_deleted(self, key: bytes) -> None:
        """Mark a live key as deleted."""
        self.live.remove(key)
        self.dead.add(key)

    def revive(self, key: bytes) -> None:
        """Mark a deleted key as live again."""
        self.dead.remove(key)
        self.live.add(key)

    def between(self, key: bytes, range_end: bytes, *, dead: bool) -> Iterator[bytes]:
        """Iterate in order over the keys of a range. Deleted keys are included if ``dead`` is true.

        The index must not change during iteration.
        """
        if not dead:
            return _between(self.live, key, range_end)
        return merge(_between(self.live, key, range_end), _between(self.dead, key, range_end))

    def count(self, key: bytes, range_end: bytes) -> int:
        """Count the live keys of a range without iterating over them."""
        end_position = len(self.live) if range_end == b"\0" else self.live.bisect_left(range_end)
        return int(max(0, end_position - self.live.bisect_left(key)))


def _between(index: Any, key: bytes, range_end: bytes) -> Iterator[bytes]:
    if range_end == b"\0":
        keys: Iterator[bytes] = index.irange(key)
    elif range_end <= key:
        keys = iter(())
    else:
        keys = index.irange(key, range_end, inclusive=(True, False))
    return keys
