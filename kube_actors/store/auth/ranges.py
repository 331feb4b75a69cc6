"""Checks whether a user's etcd key-range permissions cover a requested range."""

from bisect import bisect_right
from collections.abc import Iterable

from kube_actors.store.messages import Permission, PermissionKind

Interval = tuple[bytes, bytes | None]
"""A half-open key interval; an end of None means unbounded."""

OPEN = b"\0"
"""The ``range_end`` that means unbounded."""


def interval_of(key: bytes, range_end: bytes) -> Interval:
    """Convert an etcd key and range end to a half-open interval, whose end is None if unbounded."""
    if not range_end:
        return key, key + b"\0"
    return key, None if range_end == OPEN else range_end


def is_range(key: bytes, range_end: bytes) -> bool:
    """Check whether a key and range end may be used in a permission.

    They must name either a single key or a non-empty range.
    """
    return bool(key) and (not range_end or range_end == OPEN or key < range_end)


class PermittedRanges:
    """The key ranges that a set of permissions allows for one kind of access.

    ``wanted`` is that kind: READ or WRITE. Touching ranges are merged, as in etcd. Authorizing a
    lease does one lookup per attached key.
    """

    __slots__ = ("_ends", "_starts")

    def __init__(self, permissions: Iterable[Permission], wanted: PermissionKind) -> None:
        self._starts: list[bytes] = []
        self._ends: list[bytes | None] = []
        kinds = (wanted, PermissionKind.READWRITE)
        intervals = [
            interval_of(permission.key, permission.range_end)
            for permission in permissions
            if permission.kind in kinds
        ]
        for start, end in sorted(intervals, key=lambda interval: interval[0]):
            if self._ends and _reaches(self._ends[-1], start):
                if not _reaches(self._ends[-1], end):
                    self._ends[-1] = end
            else:
                self._starts.append(start)
                self._ends.append(end)

    def covers(self, key: bytes, range_end: bytes) -> bool:
        """Check whether a whole range is permitted. An empty range is checked by its start key."""
        start, end = interval_of(key, range_end)
        if end is not None and end <= start:
            end = start + b"\0"
        index = bisect_right(self._starts, start) - 1
        return index >= 0 and _reaches(self._ends[index], end)


def _reaches(interval_end: bytes | None, end: bytes | None) -> bool:
    """Check whether ``interval_end`` is at least ``end``; None means unbounded."""
    return interval_end is None or (end is not None and interval_end >= end)
