"""Removal from an index that groups its members into buckets."""

from typing import Any, TypeVar

K = TypeVar("K")
M = TypeVar("M")


def remove_member(index: dict[K, dict[M, Any]], key: K, member: M) -> None:
    """Remove a member from the bucket at ``key``, and the bucket too if that leaves it empty."""
    bucket = index[key]
    del bucket[member]
    if not bucket:
        del index[key]
