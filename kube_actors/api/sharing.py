"""Interning and size-bounded memoization, which save memory when many objects repeat data.

Thousands of pods have the labels of a few templates, and every cache in a process keeps those
labels. Interning makes them all refer to one dictionary. The same goes for conditions, which
healthy nodes have in common. The results are shared and must not be mutated.

Caches keyed by client input are bounded by size. With a bound on the count alone, as in
``lru_cache``, rejected requests could retain thousands of keys of megabytes each.
"""

import sys
from collections.abc import Callable, Hashable, Mapping
from typing import Any, TypeVar

K = TypeVar("K", bound=Hashable)
V = TypeVar("V")

_SHARE_CHARS = 512
_NONE: dict[str, str] = {}


class _Memory(dict[Any, Any]):
    """Memoization cache that is cleared when full; a long key counts as several entries."""

    __slots__ = ("_count_max", "_taken", "_work")

    def __init__(self, count_max: int, work: Callable[[Any], Any]) -> None:
        self._count_max, self._taken, self._work = count_max, 0, work

    def __missing__(self, key: Hashable) -> Any:
        found = self._work(key)
        self.keep(key, found)
        return found

    def keep(self, key: Hashable, value: Any) -> None:
        # 1, 1.0 and True are the same key, but can give different results.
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
    """Return a decorator that caches the results of a one-argument function.

    The cache holds up to ``count_max`` results, or fewer if the arguments are long.
    """
    return lambda work: _Memory(count_max, work).__getitem__


_sets = _Memory(16_384, dict)


def shared_labels(labels: Mapping[str, Any] | None) -> dict[str, str]:
    """Intern a label mapping: return one shared dictionary for all equal sets of labels.

    None counts as no labels. The result must not be mutated.
    """
    if not labels:
        return _NONE
    return _shared(labels)


def shared_condition(condition: Mapping[str, Any]) -> dict[str, Any]:
    """Intern a status condition: return one shared dictionary for all equal conditions."""
    return _shared(condition)


def _shared(given: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] | None = _sets.get((*given, *given.values()))
    if found is None:
        found = {
            sys.intern(key): sys.intern(value) if type(value) is str else value
            for key, value in given.items()
        }
        # Key by the interned strings: keeping the caller's would cost three times the result's
        # size.
        _sets.keep((*found, *found.values()), found)
    return found
