"""A disk that stores a copy of each record, so a protocol cannot change a written record."""

from contextlib import suppress
from typing import Any, NamedTuple

from kube_actors.consensus import LabError
from kube_actors.lab.untimed import clone, freeze
from kube_actors.simulation.protocol import Disk


class _Mutable(NamedTuple):
    """A mutable record that the node still holds, with a copy from the time of the write."""

    original: Any
    written: Any


def as_written(record: Any) -> Any:
    """Return what a ``CopyingDisk`` stores for a record that is written now."""
    try:
        copy = clone(record, {})
    except TypeError as error:
        raise LabError(f"cannot copy a record, so no disk could hold it: {error}") from error
    return record if copy is record else _Mutable(record, copy)


class CopyingDisk(Disk):
    """A disk of records from ``as_written``: later changes to the node's memory do not reach it."""

    def recover(self) -> tuple[Any, ...]:
        """Read all records as they were written. Raises CorruptDisk."""
        return tuple(_read(each) if type(each) is _Mutable else each for each in super().recover())


def _read(record: _Mutable) -> Any:
    # An object without ``__eq__`` equals only itself, so an unchanged one keeps its identity.
    with suppress(LabError):
        if freeze(record.original) == freeze(record.written):
            return record.original
    return clone(record.written, {})
