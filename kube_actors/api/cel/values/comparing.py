"""Equality and ordering of CEL values."""

import math
from typing import Any

from kube_actors.api.cel.errors import CostExceeded, EvaluationError, no_such_overload
from kube_actors.api.cel.values.kinds import AssociativeList, Optional, SetList, Uint

_NUMBERS = frozenset((int, float, Uint))
_LISTS = frozenset((list, SetList, AssociativeList))
_ORDERED = frozenset((bool, str, bytes))
_ATOMS = frozenset((str, int, bool, float, bytes, type(None)))
_COMPARED_MAX = 100_000


class _Truth:
    """Wrapper for a boolean map key, because Python treats True as 1."""

    def __init__(self, value: bool) -> None:
        self.value = value


_TRUTHS = {True: _Truth(True), False: _Truth(False)}


def key_of(value: Any) -> Any:
    """Convert a CEL map key to a Python dictionary key.

    Raises ``EvaluationError`` for a value whose type cannot be a key.
    """
    kind = type(value)
    if kind is str:
        return value
    if kind is bool:
        return _TRUTHS[value]
    if kind is int or kind is Uint or (kind is float and value.is_integer()):
        return value
    raise EvaluationError(f"unsupported key type: {value}")


def index_key(value: Any) -> Any:
    """Return the Python dictionary key with which to look up a CEL value in a map.

    A value that cannot be a map key raises no error here; the lookup just finds nothing.
    """
    return _TRUTHS[value] if type(value) is bool else value


def restored_key(key: Any) -> Any:
    """Convert a Python dictionary key back to the CEL value that it stands for.

    Only booleans differ: they are wrapped as keys, because Python treats True as 1.
    """
    return key.value if type(key) is _Truth else key


def equal(left: Any, right: Any) -> bool:
    """Check two values for equality; values of different types differ, except for numbers.

    Raises ``CostExceeded`` for trees that are too large to compare quickly. An expression can build
    one by repeating a few values many times.
    """
    kind, other = type(left), type(right)
    if kind is other and kind in _ATOMS:
        return bool(left == right)
    return _same(left, right, [_COMPARED_MAX])


def _same(left: Any, right: Any, left_over: list[int]) -> bool:
    kind, other = type(left), type(right)
    if kind in _LISTS or kind is dict:
        if len(left) != len(right) if other in _LISTS or other is dict else True:
            return False
        left_over[0] -= len(left) + 1
        if left_over[0] < 0:
            raise CostExceeded
        if kind is dict:
            return other is dict and _same_maps(left, right, left_over)
        return other in _LISTS and _same_lists(left, right, left_over)
    if kind is Optional:
        if other is not Optional or left.present is not right.present:
            return False
        return not left.present or _same(left.value, right.value, left_over)
    if kind is other:
        return bool(left == right)
    if kind not in _NUMBERS or other not in _NUMBERS:
        return False
    return float(left) == float(right) if float in (kind, other) else bool(left == right)


def _same_maps(left: dict[Any, Any], right: dict[Any, Any], left_over: list[int]) -> bool:
    return all(key in right and _same(value, right[key], left_over) for key, value in left.items())


def _same_lists(left: list[Any], right: list[Any], left_over: list[int]) -> bool:
    if type(left) is SetList:
        found = {scalar_key(item) for item in left}
        return found == {scalar_key(item) for item in right}
    if type(left) is AssociativeList:
        by_key = {item_key(item, left.keys): item for item in left}
        others = [(item_key(item, left.keys), item) for item in right]
        return len({key for key, _ in others}) == len(by_key) and all(
            key in by_key and _same(by_key[key], item, left_over) for key, item in others
        )
    return all(_same(one, other, left_over) for one, other in zip(left, right, strict=True))


def scalar_key(item: Any) -> Any:
    """Return a hashable key for an item of a set-type list; raise if it is a list or map."""
    if isinstance(item, list | dict):
        raise EvaluationError("listSet operations are only supported on lists of scalar values")
    return (type(item) is bool, item)


def item_key(item: Any, keys: tuple[str, ...]) -> tuple[Any, ...]:
    """Return the values of an associative list item's key fields, as a hashable tuple."""
    if type(item) is not dict:
        raise no_such_overload()
    found = [item.get(key) for key in keys]
    if any(isinstance(value, dict | list) for value in found):
        raise no_such_overload()
    return tuple(map(index_key, found))


def compare(left: Any, right: Any) -> int:
    """Order two CEL values: return -1, 0 or 1 if ``left`` is less, equal or greater.

    Raises ``EvaluationError`` for values that cannot be ordered.
    """
    kind, other = type(left), type(right)
    if kind in _NUMBERS and other in _NUMBERS:
        if (kind is float and math.isnan(left)) or (other is float and math.isnan(right)):
            raise EvaluationError("NaN values cannot be ordered")
        if float in (kind, other):
            # As upstream, which loses the last digits of large whole numbers here.
            left, right = float(left), float(right)
    elif kind is not other or (kind not in _ORDERED and not hasattr(left, "__lt__")):
        raise no_such_overload()
    try:
        return -1 if left < right else int(left > right)
    except TypeError:
        raise no_such_overload() from None
