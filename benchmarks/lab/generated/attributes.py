"""Finds the attributes in which two states of a node differ."""

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any

from kube_actors.lab import Effects, LabError, Node
from kube_actors.lab.untimed import freeze

Path = tuple[str, ...]
_DEPTH = 3


def started(node: type[Node], like: Node, records: Sequence[Any]) -> Node:
    """Return a new node with the ID and the options of ``like``, started from some records."""
    instance = node(like.id, like.nodes, like.options)
    instance.on_start(Effects(Random(0)), records)
    return instance


def differences(one: Any, other: Any, path: Path = ()) -> Iterator[Path]:
    """Yield the paths of the attributes in which two objects differ."""
    names = getattr(one, "__dict__", None) or getattr(one, "__slots__", ())
    if names and len(path) < _DEPTH and all(hasattr(other, name) for name in names):
        for name in names:
            yield from differences(getattr(one, name), getattr(other, name), (*path, name))
        return
    try:
        if freeze(one) != freeze(other):
            yield path
    except LabError:  # A source of random numbers.
        return
