"""Finds the constant parts of values that vary between runs, so these are still compared. Pure."""

import sys
from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Any

from kube_actors.operators.record import (
    NEAR_S,
    WORD,
    Record,
    clock_of,
    digest,
    fields_of,
    find_volatile,
    given_forms,
    instant_of,
    written,
)

_YEAR_2000_S = 946_684_800
"""Times before the year 2000 are zero values that mean "never", so they stay masked."""

_ALL = sys.maxsize
Lines = tuple[tuple[int, int], ...]
"""For each line of a varying text, how many words are constant at its start and at its end."""
VaryingLines = Mapping[str, Lines]


def constant_values(records: Sequence[Record]) -> set[str]:
    """Return the times and UUIDs that runs of different seeds all write; these are not masked.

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


def is_setting(path: str) -> bool:
    """Check for a field under ``data`` or ``spec``, whose text is compared word by word."""
    return path.startswith((".data.", ".spec."))


def lines_of(value: Any, secret_lines: Mapping[str, Sequence[str]]) -> Sequence[str]:
    """Return a field's lines, or their hashes for a Secret's value. PEM text is not split."""
    text = str(value)
    return secret_lines.get(text) or ([text] if "-----BEGIN " in text else text.split("\n"))


def varying_lines(
    values: Sequence[Sequence[str]], *, by_word: bool, known: Lines | None = None
) -> Lines:
    """Count for each line the leading and trailing words that agree in ``values`` and ``known``."""
    if len({len(lines) for lines in values}) != 1:
        return ()
    columns = list(zip(*values, strict=True))
    lines = [_constant_ends(column, by_word) for column in columns]
    if known is not None:
        pairs = zip(lines, known, strict=True) if len(lines) == len(known) else ()
        return tuple((min(new[0], old[0]), min(new[1], old[1])) for new, old in pairs)
    is_useful = (any(ends) and texts[0].strip() for ends, texts in zip(lines, columns, strict=True))
    return tuple(lines) if any(is_useful) else ()


def _constant_ends(texts: Sequence[str], by_word: bool) -> tuple[int, int]:
    if len(set(texts)) == 1:
        return _ALL, _ALL
    words = [WORD.findall(text) if by_word else [] for text in texts]
    return _agreeing(words), _agreeing([each[::-1] for each in words])


def _agreeing(words: Sequence[Sequence[str]]) -> int:
    """Count the leading words that are equal in all lists."""
    return len(list(takewhile(lambda column: len(set(column)) == 1, zip(*words, strict=False))))


def constant_parts(value: Any, ends: Lines, secret_lines: Mapping[str, Sequence[str]]) -> str:
    """Return a value with ``*`` for its varying parts. A Secret's value stays a single hash."""
    lines = list(lines_of(value, secret_lines))
    if len(lines) != len(ends):
        return f"({len(lines)} lines)"
    for index, (head, tail) in enumerate(ends):
        if head != _ALL:
            words = WORD.findall(lines[index])
            lines[index] = " ".join((*words[:head], "*", *words[len(words) - tail :]))
    text = "\n".join(lines)
    return digest(text.encode()) if value in secret_lines else text
