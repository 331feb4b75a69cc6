"""Equality of JSON values: numbers compare by value, but a boolean never equals a number."""

from collections.abc import Hashable
from typing import Any


def same(left: Any, right: Any) -> bool:
    """Check whether two JSON values are deeply equal."""
    if isinstance(left, dict):
        return (
            isinstance(right, dict)
            and left.keys() == right.keys()
            and all(same(value, right[key]) for key, value in left.items())
        )
    if isinstance(left, list):
        return (
            isinstance(right, list)
            and len(left) == len(right)
            and all(same(a, b) for a, b in zip(left, right, strict=True))
        )
    if isinstance(left, bool) or isinstance(right, bool):
        return left is right
    return bool(left == right)


def same_type(left: Any, right: Any) -> bool:
    """Check whether two JSON values have the same type; integers and floats count as different."""
    return type(left) is type(right)


def identity(value: Any) -> Hashable:
    """Return a hashable key that is equal exactly for equal JSON values."""
    if isinstance(value, dict):
        return (dict, frozenset((key, identity(child)) for key, child in value.items()))
    if isinstance(value, list):
        return (list, tuple(identity(child) for child in value))
    if isinstance(value, bool):
        return (bool, value)
    found: Hashable = value
    return found
