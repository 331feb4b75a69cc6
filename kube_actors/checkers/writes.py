"""Checks that each acknowledged write of a unique value was applied exactly once."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple


class Write(NamedTuple):
    """A write of a unique value, which was sent once, at ``sent_s``.

    The outcome of one that was not acknowledged is unknown: an error may follow a commit.
    """

    value: str
    sent_s: float
    acknowledged: bool


class WriteAudit(NamedTuple):
    """The numbers of acknowledged and other writes, and the acknowledged ones that went wrong."""

    acknowledged: int
    unknown: int
    lost: tuple[Write, ...]
    duplicated: tuple[Write, ...]


def audit_writes(
    writes: Iterable[Write], counts: Mapping[str, int], occurrences: int = 1
) -> WriteAudit:
    """Compare writes with a read that began after all of them. Findings keep the writes' order.

    Args:
        writes: Every write that was sent.
        counts: How often the read has each value.
        occurrences: How often it has a value that was applied once.

    Raises:
        ValueError: Two writes have the same value, or ``occurrences`` is less than 1.
    """
    writes = list(writes)
    if len({write.value for write in writes}) < len(writes):
        raise ValueError("each write needs a value of its own")
    if occurrences < 1:
        raise ValueError(f"occurrences must be at least 1, got {occurrences}")
    acknowledged = [write for write in writes if write.acknowledged]
    return WriteAudit(
        acknowledged=len(acknowledged),
        unknown=len(writes) - len(acknowledged),
        lost=tuple(w for w in acknowledged if counts.get(w.value, 0) < occurrences),
        duplicated=tuple(w for w in acknowledged if counts.get(w.value, 0) > occurrences),
    )
