"""Finds a value in text that has quoted, escaped or encoded it, as loggers and URLs do. Pure."""

import html
import json
import re
from base64 import b64encode
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from functools import cached_property
from urllib.parse import quote

_WORD = re.compile(r"[A-Za-z0-9]+")
"""Matches letters and digits, which no kind of quoting changes."""
_PIECE = re.compile(r"([A-Za-z0-9]+)|(\\+)|(.)", re.DOTALL)
_CONTROLS = dict(zip("\a\b\f\n\r\t\v", "abfnrtv", strict=True))
_BACKSLASHES_MAX = 8
"""The most backslashes that one backslash may have become in a log.

Each level of quoting doubles them, as when a line of JSON holds the repr of other JSON.
"""
_ESCAPE = rf"\\{{1,{_BACKSLASHES_MAX}}}"
_URL_SAFE = str.maketrans("+/", "-_")
_LONG, _SHORT_MIN, _WRAPPED_MIN = 8, 6, 16
"""Length thresholds for finding a secret value in a text.

A short value may occur by chance, even more so if the match may span wrapped lines.
"""
_MIXED = re.compile(r"(?=.*[A-Za-z])(?=.*[^A-Za-z_./:-])\S+")
_SETTING = re.compile(
    r"(v|tlsv?|http/)?[\d.]+([a-z]{1,2})?|(\d+[hms])+|(sha|aes|rsa|base|utf|latin)-?\d+(mb\d)?"
    r"|(ed|x)25519",
    re.IGNORECASE,
)
"""Versions, quantities, and the names of algorithms and encodings."""
_WORD_START = r"(?:(?<![\w-])|(?<=\\[nt])|(?<=\dm))"
"""Matches the start of a word, also right after an escaped line break or an ANSI color code."""
_LAYOUT = re.compile(r"""(?:\\[nrt]|[\s\\'"])+""")
"""The characters that wrapping and indenting add, with YAML's quotes and escapes."""
_LINE_BREAK = re.compile(r"\n|\\n")
_ELLIPSIS = re.compile(r"…|\.\.\.")
_CUT_MIN, _CUT_VALUE_MAX = 4, 1 << 14
"""The shortest remainder of a cut value that is found, and the longest value that has one."""
_INDEXED_MIN = 1 << 15
"""In a text of this length, an index costs less than a scan for each form of each value."""


def truncated(text: str, length: int = 200) -> str:
    """Shorten a string, and mark the cut, so that the start of a secret is still recognized."""
    return text if len(text) <= length else f"{text[:length]}…"


def with_spellings[T](values: Mapping[str, T], text: str) -> dict[str, T]:
    """Return the ``values`` and their escaped or encoded forms, as far as they occur in ``text``.

    A short value counts only in base64, unless it looks like a password and is a word of the text.
    """
    spelled: dict[str, T] = {}
    searched = _Text(text)
    for value, meaning in values.items():
        for spelling in _spellings(value, searched) if len(value) <= 2 * len(text) else ():
            if spelling == value or spelling not in values:
                spelled.setdefault(spelling, meaning)
    return spelled


def find_spans[T](values: Mapping[str, T], text: str) -> list[tuple[int, int, T]]:
    """Return the start, the end and the meaning of each value in a text, in order.

    The spans include what is left of a value beside an ellipsis. Overlapping spans are merged.
    """
    spans = list(_cut_spans(values, text)) if values else []
    for spelling, meaning in with_spellings(values, text).items():
        start = -1
        while (start := text.find(spelling, start + 1)) >= 0:
            spans.append((start, start + len(spelling), meaning))
    merged: list[tuple[int, int, T]] = []
    for start, end, meaning in sorted(spans, key=lambda span: (span[0], -span[1])):
        if merged and start < merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1]), merged[-1][2]
        else:
            merged.append((start, end, meaning))
    return merged


def _spellings(value: str, text: "_Text") -> Iterator[str]:
    if len(value) >= _LONG:
        yield from filter(text.has, [value])
        yield from _quoted(value, text)
        for form in (value, *_base64_forms(value)):
            yield from text.wrapped(form)
    elif len(value) >= _SHORT_MIN and _MIXED.fullmatch(value) and not _SETTING.fullmatch(value):
        forms = (value, *_quoted(value, text))
        yield from (form for form in forms if text.has(form) and _has_word(text.whole, form))
    else:
        yield from filter(text.has, _padded_base64(value))
        return
    encoded = (*_padded_base64(value), *_base64_forms(value), *_byte_forms(value, text))
    yield from filter(text.has, encoded)


def _cut_spans[T](values: Mapping[str, T], text: str) -> Iterator[tuple[int, int, T]]:
    """Yield the spans of the values' starts before an ellipsis, and of their ends after one."""
    before: dict[str, list[int]] = {}
    after: dict[str, list[int]] = {}
    for cut in _ELLIPSIS.finditer(text):
        before.setdefault(text[max(cut.start() - _CUT_MIN, 0) : cut.start()], []).append(
            cut.start()
        )
        after.setdefault(text[cut.end() : cut.end() + _CUT_MIN], []).append(cut.end())
    edges = [edge for edge in {*before, *after} if len(edge) == _CUT_MIN]
    for value, meaning in values.items() if edges else ():
        if not _LONG <= len(value) <= _CUT_VALUE_MAX:
            continue
        escaped = json.dumps(value)[1:-1], repr(value)[1:-1], quote(_bytes(value), safe="")
        for form in {value, *escaped, *_padded_base64(value)}:
            if len(edges) < len(form) and not any(edge in form for edge in edges):
                continue
            for index in range(len(form) - _CUT_MIN + 1):
                edge = form[index : index + _CUT_MIN]
                for end in before.get(edge, ()):
                    if text.endswith(form[: index + _CUT_MIN], 0, end):
                        yield end - index - _CUT_MIN, end, meaning
                for start in after.get(edge, ()):
                    if text.startswith(form[index:], start):
                        yield start, start + len(form) - index, meaning


def _has_word(text: str, word: str) -> bool:
    return word in text and bool(re.search(rf"{_WORD_START}{re.escape(word)}(?![\w-])", text))


class _Text:
    """A text that is searched for many strings, also across line breaks and indentation."""

    def __init__(self, text: str) -> None:
        self.whole = text

    def has(self, part: str) -> bool:
        """Check whether the text contains a string."""
        return self._may_have(part) and part in self.whole

    def wrapped(self, value: str) -> Iterator[str]:
        """Yield the passages that equal a value, ignoring line breaks and indentation."""
        bare = _LAYOUT.sub("", value)
        start = self._bare.find(bare) if len(bare) >= _WRAPPED_MIN and self._may_have(value) else -1
        if start >= 0 and self._bare.count(bare) == self.whole.count(value):
            return  # No occurrence is wrapped, and to locate them would be dear.
        while start >= 0:
            end = start + len(bare)
            passage = self.whole[self._position(start) : self._position(end - 1) + 1]
            if _LINE_BREAK.search(passage):
                yield passage
            start = self._bare.find(bare, end)

    def _may_have(self, part: str) -> bool:
        """Rule out most strings that a long text lacks, by the text's groups of four bytes."""
        if len(self.whole) < _INDEXED_MIN:
            return True
        # After a backslash in the text, the first character may have counted as an escape.
        data = _LAYOUT.sub("", part[:64]).encode(errors="replace")[1:]
        return any(self._index.issuperset(_groups(data[offset:])) for offset in range(4))

    @cached_property
    def _index(self) -> set[int]:
        return set(_groups(self._bare.encode(errors="replace")))

    @cached_property
    def _bare(self) -> str:
        return _LAYOUT.sub("", self.whole)

    @cached_property
    def _gaps(self) -> tuple[list[int], list[int]]:
        """The positions at which whitespace was removed, each with the total removed so far."""
        indexes, removed = [0], [0]
        for gap in _LAYOUT.finditer(self.whole):
            indexes.append(gap.start() - removed[-1])
            removed.append(removed[-1] + len(gap[0]))
        return indexes, removed

    def _position(self, index: int) -> int:
        indexes, removed = self._gaps
        return index + removed[bisect_right(indexes, index) - 1]


def _groups(data: bytes) -> memoryview:
    return memoryview(data[: len(data) // 4 * 4]).cast("I")


def _bytes(value: str) -> bytes:
    """Encode a value, in which surrogates stand for the bytes that are not valid UTF-8."""
    try:
        return value.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return value.encode(errors="surrogatepass")


def _quoted(value: str, text: _Text) -> list[str]:
    """Find a value in a text in which any of its characters may be escaped, as encoders differ."""
    words = sorted(_WORD.findall(value), key=len, reverse=True)
    if _WORD.fullmatch(value) or not all(map(text.has, words)):
        return []
    pattern = "".join(
        word or (_backslashes(len(run)) if run else _character(other))
        for word, run, other in _PIECE.findall(value)
    )
    return sorted(set(re.findall(pattern, text.whole)), key=lambda found: (-len(found), found))


def _backslashes(count: int) -> str:
    return rf"(?:\\|%5[Cc]){{{count},{count * _BACKSLASHES_MAX}}}"


def _character(character: str) -> str:
    """Return a regex for a character, plain or escaped as in URLs, JSON, HTML, code or shells."""
    code, data = ord(character), _bytes(character)
    units = character.encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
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
    if "\ud800" <= character <= "\udfff":
        forms.append("\ufffd")  # A byte that is not valid UTF-8.
    else:  # JSON escapes a few characters with a backslash, and shells many.
        forms.append(_ESCAPE + re.escape(character))
    if character == " ":
        forms.append(r"\+")
    elif character == "'":  # As shells and YAML quote it.
        forms[:0] = ["'\"'\"'", r"'\\+''", "''"]
    return f"(?:{'|'.join(dict.fromkeys(forms))})"


def _byte_forms(value: str, text: _Text) -> Iterator[str]:
    """Yield a value as lists of byte numbers, as Go, Rust, Java and Node.js print bytes."""

    def forms(data: bytes) -> Iterator[str]:
        for separator in (" ", ", ", ","):
            yield separator.join(map(str, data))
        yield from (", ".join(map(hex, data)), data.hex(), data.hex().upper(), data.hex(" "))

    if any(map(text.has, forms(_bytes(value)[:_LONG]))):  # The forms of a long value are dear.
        yield from forms(_bytes(value))


def _padded_base64(value: str) -> list[str]:
    """Return a value's base64, also with the line break that ``echo`` or a file has added."""
    return [b64encode(_bytes(value) + end).decode() for end in (b"", b"\n")]


def _base64_forms(value: str) -> Iterator[str]:
    """Yield the base64 digits that a value has inside a longer text, such as ``user:password``.

    The digits depend on the value's offset modulo 3, and the outer digits on its neighbours.
    """
    for offset in range(3):
        data = bytes(offset) + _bytes(value)
        digits = b64encode(data).decode()[(offset * 8 + 5) // 6 : len(data) * 8 // 6]
        yield from dict.fromkeys((digits, digits.translate(_URL_SAFE)))
