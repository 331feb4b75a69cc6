"""The injection point for faults in a container's file operations."""

from typing import NamedTuple


class Operation(NamedTuple):
    """A file operation that is about to happen.

    Attributes:
        method: Its name in FUSE, such as "write".
        path: The file's absolute path in the container.
        size: The bytes that it reads or writes.
        volume: The mount path of the file's volume; empty for the container's own files.
        in_memory: Whether that volume is in memory instead of on a disk.
        is_allocated: Whether it is a write to blocks that the file already has.
    """

    method: str
    path: str
    size: int
    volume: str
    in_memory: bool
    is_allocated: bool = False


class FileEffect(NamedTuple):
    """What faults do to one operation.

    Attributes:
        delays_s: Each delay with the id of its fault, whose healing ends it.
        errors: Error numbers; the operation fails with the first.
        attributes: The values that replace those of ``stat``.
        damage: Offsets in the data, each with the bytes that overwrite it there.
    """

    delays_s: list[tuple[int, float]]
    errors: list[int]
    attributes: dict[str, int]
    damage: list[tuple[int, bytes]]


class FileFaults:
    """The faults of one container's files. This class has none; subclass it to change that."""

    def active(self) -> list[int]:
        """Return the ids of the active faults. Without any, ``effect`` need not be called."""
        return []

    def effect(self, operation: Operation) -> FileEffect:
        """Decide what the active faults do to an operation."""
        return FileEffect([], [], {}, [])
