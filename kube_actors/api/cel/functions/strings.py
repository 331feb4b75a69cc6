"""CEL string functions, as in version 2 of cel-go's string library, which Kubernetes uses.

Indexes count characters, not bytes. A result that could grow without bound is charged for before it
is built.
"""

import math
import re
from collections.abc import Sequence
from typing import Any

from kube_actors.api.cel.costs import (
    ANY_SIZE,
    CHARACTER,
    MOST,
    PATTERN,
    SEARCH,
    TEXT_SEARCH,
    Argument,
    Cost,
    Estimate,
    Span,
    exactly,
    traversal,
)
from kube_actors.api.cel.errors import EvaluationError, no_such_overload
from kube_actors.api.cel.functions.formatting import format_text
from kube_actors.api.cel.functions.signatures import table
from kube_actors.api.cel.regex import find, find_all, matches
from kube_actors.api.cel.values import weight


def _out_of_range(index: int) -> EvaluationError:
    return EvaluationError(f"index out of range: {index}")


def _character_at(text: str, index: int) -> str:
    if not 0 <= index <= len(text):
        raise _out_of_range(index)
    return text[index : index + 1]


def _index(text: str, part: str, start: int = 0) -> int:
    if start < 0:
        raise _out_of_range(start)
    return text.find(part, start) if start <= len(text) else -1


def _last_index(text: str, part: str, end: int | None = None) -> int:
    if end is None:
        return text.rfind(part)
    if end < 0:
        raise _out_of_range(end)
    if not part:
        return min(end, len(text))
    return text.rfind(part, 0, end + len(part)) if end < len(text) else -1


def _substring(text: str, start: int, end: int | None = None) -> str:
    if end is None:
        if not 0 <= start <= len(text):
            raise _out_of_range(start)
        return text[start:]
    if start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    for index in (start, end):
        if not 0 <= index <= len(text):
            raise _out_of_range(index)
    return text[start:end]


def _replace(text: str, old: str, new: str, most: int = -1) -> str:
    return text.replace(old, new, most)


def _replacing(text: str, old: str, new: str, most: int = -1) -> int:
    """Charge for two traversals of the string, as upstream, or for the result if it is longer."""
    count = text.count(old) if most < 0 else min(most, text.count(old))
    grown = len(text) + count * (len(new) - len(old))
    return math.ceil(max(2 * len(text), grown) * CHARACTER)


def _estimate_replacing(arguments: Sequence[Argument]) -> Estimate:
    text, old, new = (argument.size for argument in arguments[:3])

    def count(size: int, part: int) -> int:
        return min(MOST, size + 1) if part == 0 else math.ceil(size / part)

    most, kept_most = count(text.most, old.least), text.most if old.least == 0 else 0
    if old.least and new.most <= old.least:
        most, kept_most = 0, text.most
    least, kept_least = count(text.least, old.most), text.least if old.most == 0 else 0
    if old.most and old.most <= new.least:
        least, kept_least = 0, text.least
    size = Span(least, most).times(new).plus(Span(kept_least, kept_most))
    return Estimate(text.scaled(2 * CHARACTER), size)


def _split(text: str, separator: str, most: int = -1) -> list[str]:
    if most == 0:
        return []
    if separator:
        return text.split(separator, most - 1 if most > 0 else -1)
    if 0 < most < len(text):
        return [*text[: most - 1], text[most - 1 :]]
    return list(text)


def _estimate_splitting(arguments: Sequence[Argument]) -> Estimate:
    size = arguments[0].size
    most = arguments[2].literal if len(arguments) > 2 else None
    count = most % 2**64 if isinstance(most, int) else size.most
    return Estimate(size.scaled(2 * CHARACTER), Span(0, count))


def _join(items: list[Any], separator: str = "") -> str:
    if not all(type(item) is str for item in items):
        raise no_such_overload()
    return separator.join(items)


def _joining(items: list[Any], separator: str = "") -> int:
    length = sum(len(item) for item in items if isinstance(item, str))
    length += max(0, len(items) - 1) * len(separator)
    return math.ceil(length * 2 * CHARACTER)


def _estimate_joining(arguments: Sequence[Argument]) -> Estimate:
    items = arguments[0].size
    size = items.times(arguments[0].item_size or ANY_SIZE)
    if len(arguments) > 1:
        between = Span(max(0, items.least - 1), max(0, items.most - 1))
        size = size.plus(arguments[1].size.times(between))
    return Estimate(size.scaled(CHARACTER), size)


_UPPER = {code: code - 32 for code in range(ord("a"), ord("z") + 1)}
_LOWER = {code: code + 32 for code in range(ord("A"), ord("Z") + 1)}
_SPACES = (
    "\t\n\v\f\r \x85\xa0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a"
)
_SPACES += "\u2028\u2029\u202f\u205f\u3000"
_QUOTED = re.compile(r'[\a\b\f\n\r\t\v\\"]')
_ESCAPES = {"\a": "\\a", "\b": "\\b", "\f": "\\f", "\n": "\\n", "\r": "\\r", "\t": "\\t"}
_ESCAPES |= {"\v": "\\v", "\\": "\\\\", '"': '\\"'}


def _quote(text: str) -> str:
    return '"' + _QUOTED.sub(lambda match: _ESCAPES[match[0]], text) + '"'


def _estimate_quoting(arguments: Sequence[Argument]) -> Estimate:
    size = arguments[0].size
    grown = Span(size.least, min(MOST, size.most * 2)).plus(exactly(2))
    return Estimate(size.scaled(CHARACTER), grown)


def _formatting(template: str, values: list[Any]) -> int:
    """Charge for the template, as upstream, or for the values if they are much longer."""
    written = weight(values, _WRITTEN_MAX)
    return math.ceil(max(len(template), written if written > _MUCH else 0) * CHARACTER)


_MUCH, _WRITTEN_MAX = 10_000, 10_000_000
_SAME_SIZE = traversal(keeps_size=True)
_REPLACING = Cost(_replacing, _estimate_replacing)
_SPLITTING = Cost(traversal(factor=2 * CHARACTER).actual, _estimate_splitting)
_JOINING = Cost(_joining, _estimate_joining)
# Upstream estimates these by the argument's size, but charges by the receiver's.
_END = Cost(traversal().actual, traversal(1).estimate)

STRINGS = table(
    ("(string).contains(string) -> bool", lambda text, part: part in text, SEARCH),
    ("(string).endsWith(string) -> bool", str.endswith, _END),
    ("(string).startsWith(string) -> bool", str.startswith, _END),
    ("(string).matches(string) -> bool", matches, PATTERN),
    ("matches(string, string) -> bool", matches, PATTERN),
    ("(string).find(string) -> string", find, PATTERN),
    ("(string).findAll(string) -> list(string)", find_all, PATTERN),
    ("(string).findAll(string, int) -> list(string)", find_all, PATTERN),
    ("(string).charAt(int) -> string", _character_at),
    ("(string).format(list(dyn)) -> string", format_text, Cost(_formatting, traversal().estimate)),
    ("(string).indexOf(string) -> int", _index, TEXT_SEARCH),
    ("(string).indexOf(string, int) -> int", _index, TEXT_SEARCH),
    ("(string).lastIndexOf(string) -> int", _last_index, TEXT_SEARCH),
    ("(string).lastIndexOf(string, int) -> int", _last_index, TEXT_SEARCH),
    ("(string).lowerAscii() -> string", lambda text: text.translate(_LOWER), _SAME_SIZE),
    ("(string).upperAscii() -> string", lambda text: text.translate(_UPPER), _SAME_SIZE),
    ("(string).replace(string, string) -> string", _replace, _REPLACING),
    ("(string).replace(string, string, int) -> string", _replace, _REPLACING),
    ("(string).split(string) -> list(string)", _split, _SPLITTING),
    ("(string).split(string, int) -> list(string)", _split, _SPLITTING),
    ("(string).substring(int) -> string", _substring, _SAME_SIZE),
    ("(string).substring(int, int) -> string", _substring, _SAME_SIZE),
    ("(string).trim() -> string", lambda text: text.strip(_SPACES), _SAME_SIZE),
    ("(list(string)).join() -> string", _join, _JOINING),
    ("(list(string)).join(string) -> string", _join, _JOINING),
    ("strings.quote(string) -> string", _quote, Cost(_SAME_SIZE.actual, _estimate_quoting)),
)
