"""The set of visited states: exact while the set is small, and then fingerprints."""

from array import array
from collections.abc import Callable, Hashable, Iterable
from typing import Any, Final

EXACT_STATES_MAX: Final = 20_000


def _is_negative(state: object) -> bool:
    text = repr(state)
    return "-1" in text or "-2" in text


class Visited:
    """Remembers states, or their 64-bit hashes in an open-addressing table.

    The first states are kept whole, and their hashes are compared, because Python's hash function
    has systematic collisions. If two of these states collide, all states are kept whole. The most
    common collision is between -1 and -2, so a state that contains either number is always kept
    whole.

    Args:
        exact: Always keep the states whole.
        key: Maps a state to the value that identifies it; None for the state itself.
        may_be_negative: False if the states hold no negative number.
    """

    def __init__(
        self, exact: bool, key: Callable[[Any], Hashable] | None, *, may_be_negative: bool = True
    ) -> None:
        self._may_be_negative = may_be_negative
        self._negative: set[Hashable] = set()
        self._states: set[Hashable] | None = set()
        self._may_hash = not exact
        self._key = key
        self._table = array("q")
        self._free = 0

    @property
    def is_exact(self) -> bool:
        """True while visited states are stored whole, and False once only their hashes are."""
        return self._states is not None

    def bytes_to_grow(self, states: int) -> int:
        """Return the bytes that the hash table will allocate if ``states`` more are added."""
        return 16 * len(self._table) if self._free <= states else 0

    def add(self, steps: Iterable[tuple[Any, Any]]) -> list[tuple[int, Any]]:
        """Mark the states in ``steps`` as visited, and return those that were not visited before.

        ``steps`` has (label, state) pairs. Each new state is returned as (its position in
        ``steps``, state).
        """
        new = []
        key = self._key
        if (states := self._states) is not None:
            for position, (_, state) in enumerate(steps):
                before = len(states)
                states.add(state if key is None else key(state))
                if len(states) > before:
                    new.append((position, state))
            if self._may_hash and len(states) > EXACT_STATES_MAX:
                self._begin_hashing(states)
            return new
        # Double hashing: the high bits give an odd stride. 0 marks an empty slot.
        table = self._table
        mask = len(table) - 1
        position = -1
        for _, state in steps:
            position += 1
            identity = state if key is None else key(state)
            fingerprint = hash(identity) or 1
            slot = fingerprint & mask
            while (occupant := table[slot]) != fingerprint:
                if not occupant and self._may_be_negative and _is_negative(identity):
                    if identity not in self._negative:
                        self._negative.add(identity)
                        new.append((position, state))
                    break
                if not occupant:
                    table[slot] = fingerprint
                    new.append((position, state))
                    self._free -= 1
                    if not self._free:
                        table = self._fill(table, 2 * len(table))
                        mask = len(table) - 1
                    break
                slot = (slot + (fingerprint >> 40 | 1)) & mask
        return new

    def _begin_hashing(self, states: set[Hashable]) -> None:
        negative = {*filter(_is_negative, states)} if self._may_be_negative else set()
        fingerprints = {hash(state) or 1 for state in states - negative}
        self._may_hash = len(fingerprints) + len(negative) == len(states)
        if self._may_hash:
            self._negative = negative
            self._states = None
            self._fill(fingerprints, 4 << len(states).bit_length())

    def _fill(self, fingerprints: Iterable[int], size: int) -> "array[int]":
        """Rebuild the hash table of visited states with ``size`` slots; it grows when half full."""
        table = array("q", [0]) * size
        mask = size - 1
        free = size // 2
        for fingerprint in filter(None, fingerprints):
            slot = fingerprint & mask
            while table[slot]:
                slot = (slot + (fingerprint >> 40 | 1)) & mask
            table[slot] = fingerprint
            free -= 1
        self._table = table
        self._free = free
        return table
