"""Equal things as one object, worked out once: thousands of pods say what a few templates do.

Every view and every cache of a process keeps the labels of what it holds; sharing them makes that
cost one reference. The same goes for conditions, which a hundred healthy nodes have in common.
What comes out is shared by everybody and must not be changed.

What is remembered by what a client has written is bounded by size: a bound on the number alone, as
``lru_cache`` has it, lets requests that were refused hold thousands of times their megabytes.
"""

import sys
from collections.abc import Callable, Hashable, Mapping
from typing import Any, TypeVar

K = TypeVar("K", bound=Hashable)
V = TypeVar("V")

_SHARE_CHARS = 512
_NONE: dict[str, str] = {}


class _Memory(dict[Any, Any]):
    """Forgets all when it is full; a long key takes the room of several."""

    __slots__ = ("_count_max", "_taken", "_work")

    def __init__(self, count_max: int, work: Callable[[Any], Any]) -> None:
        self._count_max, self._taken, self._work = count_max, 0, work

    def __missing__(self, key: Hashable) -> Any:
        found = self._work(key)
        self.keep(key, found)
        return found

    def keep(self, key: Hashable, value: Any) -> None:
        # As keys 1, 1.0 and True are one, and to work on they are not.
        if isinstance(key, int | float):
            return
        shares = 1 + len(key if isinstance(key, str | bytes) else repr(key)) // _SHARE_CHARS
        self._taken += shares
        if self._taken > self._count_max:
            self.clear()
            self._taken = shares
        if shares <= self._count_max // 16:
            self[key] = value


def remembered(count_max: int) -> Callable[[Callable[[K], V]], Callable[[K], V]]:
    """Have a function of one argument remember so many answers, or fewer to long arguments."""
    return lambda work: _Memory(count_max, work).__getitem__


_sets = _Memory(16_384, dict)


def shared_labels(labels: Mapping[str, Any] | None) -> dict[str, str]:
    """Return labels equal to ``labels`` (None: no labels), the same object for equal ones."""
    if not labels:
        return _NONE
    return _shared(labels)


def shared_condition(condition: Mapping[str, Any]) -> dict[str, Any]:
    """Return a condition equal to ``condition``, the same object for equal ones."""
    return _shared(condition)


def _shared(given: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] | None = _sets.get((*given, *given.values()))
    if found is None:
        found = {
            sys.intern(key): sys.intern(value) if type(value) is str else value
            for key, value in given.items()
        }
        # Not by what it was asked with, which would cost three times what it answers.
        _sets.keep((*found, *found.values()), found)
    return found
