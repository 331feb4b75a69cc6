"""Finds a value in text that has quoted, escaped or encoded it, as loggers and URLs do. Pure."""

import html
import re
from base64 import b64encode
from collections.abc import Iterator, Mapping
from typing import TypeVar

_T = TypeVar("_T")
_WORD = re.compile(r"[A-Za-z0-9]+")
"""No kind of quoting changes these characters."""
_PIECE = re.compile(r"([A-Za-z0-9]+)|(\\+)|(.)", re.DOTALL)
_CONTROLS = dict(zip("\a\b\f\n\r\t\v", "abfnrtv", strict=True))
_BACKSLASHES_MAX = 8
"""Each level of quoting doubles them, as when a line of JSON holds the repr of other JSON."""
_ESCAPE = rf"\\{{1,{_BACKSLASHES_MAX}}}"
_URL_SAFE = str.maketrans("+/", "-_")


def with_spellings(values: Mapping[str, _T], text: str) -> dict[str, _T]:
    """Return the ``values``, each followed by the other ways in which ``text`` spells it."""
    spelled: dict[str, _T] = {}
    for value, meaning in values.items():
        spelled[value] = meaning
        for spelling in (*_quoted(value, text), *_in_base64(value, text)):
            if spelling not in values:
                spelled.setdefault(spelling, meaning)
    return spelled


def _quoted(value: str, text: str) -> list[str]:
    """Find a value whose characters are escaped in any mix, as encoders differ in which they do."""
    if _WORD.fullmatch(value) or not all(word in text for word in _WORD.findall(value)):
        return []
    pattern = "".join(
        word or (_backslashes(len(run)) if run else _character(other))
        for word, run, other in _PIECE.findall(value)
    )
    return sorted(set(re.findall(pattern, text)), key=lambda found: (-len(found), found))


def _backslashes(count: int) -> str:
    return rf"(?:\\|%5[Cc]){{{count},{count * _BACKSLASHES_MAX}}}"


def _character(character: str) -> str:
    """Return a pattern for a character in a URL, a form, JSON, HTML, or a repr of Python or Go."""
    code, data = ord(character), character.encode()
    units = character.encode("utf-16-be").hex(" ", 2).split()
    numeric = (
        "".join(f"%(?:25)?{byte:02x}" for byte in data),
        "".join(f"{_ESCAPE}x{byte:02x}" for byte in data),
        "".join(f"{_ESCAPE}u{unit}" for unit in units),
        f"{_ESCAPE}(?:x{code:02x}|U{code:08x})",
        f"&#(?:{code}|x{code:x});",
    )
    forms = [f"(?i:{'|'.join(numeric)})", re.escape(html.escape(character)), re.escape(character)]
    if character in _CONTROLS:
        forms.append(_ESCAPE + _CONTROLS[character])
    elif character in "\"'/":
        forms.append(_ESCAPE + character)
    elif character == " ":
        forms.append(r"\+")
    return f"(?:{'|'.join(dict.fromkeys(forms))})"


def _in_base64(value: str, text: str) -> Iterator[str]:
    """Find a value in the base64 of a longer text, such as ``user:password``.

    Its digits depend on its offset modulo 3. Those at its ends also depend on its neighbours.
    """
    for offset in range(3):
        data = bytes(offset) + value.encode()
        digits = b64encode(data).decode()[(offset * 8 + 5) // 6 : len(data) * 8 // 6]
        for spelling in (digits, digits.translate(_URL_SAFE)):
            if spelling in text:
                yield spelling
