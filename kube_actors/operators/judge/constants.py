"""Finds the constant parts of values that vary between runs, so these are still compared. Pure."""

import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import reduce
from itertools import takewhile
from operator import and_
from typing import Any, NamedTuple

from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.instants import NEAR_S, clock_of, instant_of
from kube_actors.operators.record.record import (
    WORD,
    OperatorRecord,
    digest,
    find_volatile,
    given_forms,
    written,
)

_YEAR_2000_S = 946_684_800
"""Times before the year 2000 are zero values that mean "never", so they stay masked."""

_ALL = sys.maxsize


class ConstantWords(NamedTuple):
    """The words of a line of text that are the same in every run.

    ``head`` counts those that begin the line, and ``tail`` those that end it.
    """

    head: int
    tail: int
    words: Counter[str]


Lines = tuple[ConstantWords, ...]
VaryingLines = Mapping[str, Lines]


def constant_values(records: Sequence[OperatorRecord]) -> set[str]:
    """Return the times and UUIDs that the operator writes in every run, whatever the seed.

    Neither the clock nor chance would repeat these values, so they come from the operator's input,
    and are not masked.
    """
    if len({record.seed for record in records}) < 2:
        return set()
    common = set.intersection(*map(_unissued_values, records))
    return {form for value in common for form in given_forms(value)}


def _unissued_values(record: OperatorRecord) -> set[str]:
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
    """Return the constant words of each line of a text that varies between runs.

    ``values`` has the text's lines in each run. With ``known``, a word must also be constant in
    that earlier result. The result is empty if the number of lines varies, or nothing is constant.
    """
    if len({len(lines) for lines in values}) != 1:
        return ()
    columns = list(zip(*values, strict=True))
    lines = [_constant_words(column, by_word) for column in columns]
    if known is not None:
        return tuple(map(_common, lines, known, strict=False)) if len(lines) == len(known) else ()
    is_useful = (any(line) and texts[0].strip() for line, texts in zip(lines, columns, strict=True))
    return tuple(lines) if any(is_useful) else ()


def _constant_words(texts: Sequence[str], by_word: bool) -> ConstantWords:
    words = [WORD.findall(text) if by_word else [] for text in texts]
    shared = reduce(and_, map(Counter, words))
    if len(set(texts)) == 1:
        return ConstantWords(_ALL, _ALL, shared)
    return ConstantWords(_agreeing(words), _agreeing([each[::-1] for each in words]), shared)


def _common(new: ConstantWords, old: ConstantWords) -> ConstantWords:
    return ConstantWords(min(new.head, old.head), min(new.tail, old.tail), new.words & old.words)


def _agreeing(words: Sequence[Sequence[str]]) -> int:
    """Count the leading words that are equal in all the word lists."""
    return len(list(takewhile(lambda column: len(set(column)) == 1, zip(*words, strict=False))))


def constant_parts(value: Any, constant: Lines, secret_lines: Mapping[str, Sequence[str]]) -> str:
    """Return a text with ``*`` for the parts that vary between runs; a hash if it is a Secret's."""
    lines = list(lines_of(value, secret_lines))
    if len(lines) != len(constant):
        return f"({len(lines)} lines)"
    for index, (head, tail, shared) in enumerate(constant):
        if head != _ALL:
            words = WORD.findall(lines[index])
            first, last = words[:head], words[len(words) - tail :]
            # A generated value may contain separators, so positions in the middle mean nothing.
            middle = sorted(((shared & Counter(words)) - Counter(first + last)).elements())
            lines[index] = " ".join((*first, "*", *middle, *(["*"] if middle else ()), *last))
    text = "\n".join(lines)
    return digest(text.encode()) if value in secret_lines else text
