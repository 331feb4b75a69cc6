"""Checks the reads of a set that only grows, as Jepsen's ``set-full`` checker does."""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple


class SetRead(NamedTuple):
    """A read that succeeded. ``asked`` has the values that it looked for, unless it read all."""

    began_s: float
    ended_s: float
    values: Collection[str]
    asked: Collection[str] | None = None


class ReadAudit(NamedTuple):
    """The stale and the vanished values of a history's reads.

    Attributes:
        stale_s: For each final value that a read lacked after it was known: the longest such delay.
        vanished: The values that were read and are not among the final ones.
    """

    stale_s: Mapping[str, float]
    vanished: tuple[str, ...]


def audit_reads(
    reads: Sequence[SetRead], acknowledged_s: Mapping[str, float], final: Collection[str]
) -> ReadAudit:
    """Compare reads with what was known when each began, and with the ``final`` values.

    A value is known from its acknowledgement, or from the end of the first read that has it.
    """
    seen_s: dict[str, float] = {}
    for read in sorted(reads, key=lambda read: read.ended_s):
        for value in read.values:
            seen_s.setdefault(value, read.ended_s)
    known_s = {v: min(seen_s.get(v, math.inf), acknowledged_s.get(v, math.inf)) for v in final}
    stale_s: dict[str, float] = {}
    for read in reads:
        wanted = known_s.keys() if read.asked is None else known_s.keys() & read.asked
        for value in wanted - set(read.values):
            if (delay_s := read.began_s - known_s[value]) > stale_s.get(value, 0):
                stale_s[value] = delay_s
    return ReadAudit(dict(sorted(stale_s.items())), tuple(sorted(seen_s.keys() - set(final))))
