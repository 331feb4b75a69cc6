"""A disk that stores a copy of each record, so a protocol cannot change a written record."""

from contextlib import suppress
from typing import Any, NamedTuple

from kube_actors.consensus import LabError
from kube_actors.lab.untimed import clone, freeze
from kube_actors.simulation.protocol import Disk


class _Mutable(NamedTuple):
    """A mutable disk record that the node still refers to, and a copy made when it was written."""

    original: Any
    written: Any


def as_written(record: Any) -> Any:
    """Return a snapshot of a record for a ``CopyingDisk``, unaffected by later mutation."""
    try:
        copy = clone(record, {})
    except TypeError as error:
        raise LabError(f"cannot copy a record, so no disk could hold it: {error}") from error
    return record if copy is record else _Mutable(record, copy)


class CopyingDisk(Disk):
    """A simulated disk of record snapshots: mutating a record after the write has no effect."""

    def recover(self) -> tuple[Any, ...]:
        """Read all records as they were written. Raises CorruptDisk."""
        return tuple(_read(each) if type(each) is _Mutable else each for each in super().recover())


def _read(record: _Mutable) -> Any:
    # An object without ``__eq__`` equals only itself, so an unchanged one keeps its identity.
    with suppress(LabError):
        if freeze(record.original) == freeze(record.written):
            return record.original
    return clone(record.written, {})
