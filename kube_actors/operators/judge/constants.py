"""Finds the parts of masked values that are equal in all fault-free runs, to compare them. Pure."""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.operators.record import (
    NEAR_S,
    Record,
    clock_of,
    fields_of,
    find_volatile,
    given_forms,
    instant_of,
    written,
)

_YEAR_2000_S = 946_684_800
"""Times before the year 2000 are zero values that mean "never", so they stay masked."""

VaryingLines = Mapping[str, tuple[bool, ...]]
"""For a field of ``Mask.learned`` with several lines of text, whether each line varies."""


def constant_values(records: Sequence[Record]) -> set[str]:
    """Return the times and UUIDs that runs of different seeds all write, for ``Mask.given``.

    The operator derives these from its input, since neither the clock nor chance would repeat them.
    """
    if len({record.seed for record in records}) < 2:
        return set()
    common = set.intersection(*map(_unissued_values, records))
    return {form for value in common for form in given_forms(value)}


def _unissued_values(record: Record) -> set[str]:
    resources, clock_s = written(record), clock_of(record.end)
    objects = (obj for key, obj in record.end.items() if key.resource in resources)
    texts = (text for obj in objects for _, text in fields_of(obj) if isinstance(text, str))
    uids = {obj["metadata"].get("uid") for obj in record.objects.values()}

    def is_issued(value: str) -> bool:
        if (instant_s := instant_of(value)) is None:
            return value in uids
        return clock_s is None or instant_s < _YEAR_2000_S or abs(instant_s - clock_s) <= NEAR_S

    return {value for text in texts for value in find_volatile(text) if not is_issued(value)}


def lines_of(value: Any, secret_lines: Mapping[str, Sequence[str]]) -> Sequence[str]:
    """Return a field's lines, or their hashes for a Secret's value. PEM text is not split."""
    text = str(value)
    return secret_lines.get(text) or ([text] if "-----BEGIN " in text else text.split("\n"))


def varying_lines(values: Sequence[Sequence[str]]) -> tuple[bool, ...]:
    """Return for each line whether it differs between runs; () if no line is constant."""
    if len({len(lines) for lines in values}) > 1:
        return ()
    columns = list(zip(*values, strict=True))
    has_constant = any(len(set(column)) == 1 and column[0].strip() for column in columns)
    return tuple(len(set(column)) > 1 for column in columns) if has_constant else ()
