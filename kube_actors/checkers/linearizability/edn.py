"""A reader for EDN, and for what Clojure's printer adds to it in Jepsen's histories.

Numbers (with ratios, hexadecimal, ``N``, ``M``, ``##NaN`` and ``##Inf``), strings, characters,
booleans, nil, keywords, symbols, lists, vectors, maps (also ``#:namespace{}``), sets, comments and
``#_``. The tag of a tagged value, record or ``#object[]`` is dropped, and so is metadata. Regular
expressions, vars and ``#<objects>`` become strings. Every error says the line and column.
"""

import math
import re
from collections.abc import Iterator
from fractions import Fraction
from typing import Any, Final

from attrs import frozen


class EdnError(ValueError):
    """Text that is not EDN. ``line`` and ``column`` count from 1."""

    def __init__(self, line: int, column: int, text: str) -> None:
        super().__init__(f"{line}:{column}: {text}")
        self.line = line
        self.column = column
        self.text = text


class Keyword(str):
    """``:name``; equal to the text without its colon."""

    __slots__ = ()


class _Map(dict[Any, Any]):
    """A map that can be a key or a member of a set, as in EDN."""

    __slots__ = ()

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


class _NotANumber(float):
    """NaN that equals itself: a register that is written NaN must be able to return it."""

    __slots__ = ()
    __hash__ = object.__hash__

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _NotANumber)

    def __ne__(self, other: object) -> bool:
        return not self == other


NAN: Final = _NotANumber("nan")


@frozen
class Placed:
    """A parsed EDN value, with the line and column at which it begins."""

    value: Any
    line: int
    column: int


TOKEN = re.compile(
    r"""[\s,]+ | ;[^\n]*
    | (?P<open>\#\{|\#:[^\s,()\[\]{}"\\;]+\s*\{|[(\[{]) | (?P<close>[)\]}])
    | (?P<text>"[^"\\]*(?:\\.[^"\\]*)*")
    | (?P<opaque>\#"[^"\\]*(?:\\.[^"\\]*)*" | \#<[^\n]*?>(?=[\s,)\]}]|\Z) | \#'[^\s,()\[\]{}"\\;]+)
    | (?P<discard>\#_|\^)
    | (?P<tag>\#[A-Za-z][\w.*+!?$%&=<>/'|:-]*)
    | (?P<character>\\(?:newline|return|space|tab|formfeed|backspace|u[0-9a-fA-F]{4}|.))
    | (?P<atom>[^\s,()\[\]{}"\\;]+)
    """,
    re.VERBOSE | re.DOTALL,
)
CLOSES: Final = {"(": ")", "[": "]", "{": "}"}
CONSTANTS: Final = {"nil": None, "true": True, "false": False}
SYMBOLIC: Final = {"##NaN": NAN, "##Inf": math.inf, "##-Inf": -math.inf}
HEXADECIMAL = re.compile(r"[+-]?0[xX][0-9a-fA-F]+N?\Z")
RATIO = re.compile(r"[+-]?\d+/0*[1-9]\d*\Z")
INTEGER = re.compile(r"[+-]?\d+N?\Z")
FLOAT = re.compile(r"[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?\Z")
ESCAPES: Final = {"n": "\n", "t": "\t", "r": "\r", '"': '"', "\\": "\\", "b": "\b", "f": "\f"}
CHARACTERS: Final = {
    "newline": "\n",
    "return": "\r",
    "space": " ",
    "tab": "\t",
    "formfeed": "\f",
    "backspace": "\b",
}
ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
DEPTH_MAX = 100
DIGITS_MAX = 1000


def read_edn(text: str) -> Iterator[Placed]:
    """Parse every top-level value. Raises EdnError at the first syntax error."""
    reader = _Reader(text)
    while (item := reader.value(0)) is not None:
        yield item


def read_value(text: str) -> Any:
    """Parse exactly one EDN value; empty input gives the empty string. Raises EdnError."""
    if not text:
        return ""
    values = list(read_edn(text))
    if len(values) != 1:
        raise EdnError(1, 1, f"{len(values)} values, expected one")
    return values[0].value


def read_items(text: str) -> Iterator[Placed]:
    """Yield the top-level values with their positions; a list or vector yields its items."""
    reader = _Reader(text, outermost=True)
    while (item := reader.value(0)) is not None:
        if isinstance(item.value, tuple):
            yield from reader.items
        else:
            yield item


class _Reader:
    """The EDN parser. With ``outermost``, ``items`` has the last top-level sequence's items."""

    def __init__(self, text: str, *, outermost: bool = False) -> None:
        self.text = text
        self.items: list[Placed] = []
        self._outermost = outermost
        self.position = 0
        self._line = 1
        self._line_start = 0
        self._counted_until = 0

    def value(self, depth: int, opened: tuple[str, int] | None = None) -> Placed | None:
        """Read one value; None at the end, or at the bracket that closes ``opened``."""
        discards: list[int] = []
        while True:
            match = self._token()
            if match is None:
                if opened is not None:
                    raise self._error(opened[1], f"{opened[0]} is never closed: the text ends")
                if discards:
                    raise self._error(discards[-1], "#_ is not followed by a value")
                return None
            start = match.start()
            kind = match.lastgroup
            if kind == "close":
                if opened is None or CLOSES[opened[0][-1]] != match.group():
                    raise self._error(start, f"{match.group()} closes nothing")
                if discards:
                    raise self._error(discards[-1], "#_ is not followed by a value")
                self.position = start
                return None
            if kind == "discard":
                discards.append(start)
            elif kind != "tag":
                line, column = self._line_and_column(start)
                value = self._read(match, depth)
                if not discards:
                    return Placed(value, line, column)
                discards.pop()

    def _token(self) -> re.Match[str] | None:
        """Consume the next token, skipping whitespace and comments; return None at the end."""
        while self.position < len(self.text):
            match = TOKEN.match(self.text, self.position)
            if match is None:
                problem = (
                    ("a string has no closing quote")
                    if self.text[self.position] == '"'
                    else "no EDN"
                )
                raise self._error(self.position, f"{problem}: {self.text[self.position :][:20]!r}")
            self.position = match.end()
            if match.lastgroup is not None:
                return match
        return None

    def _read(self, match: re.Match[str], depth: int) -> Any:
        """Parse the value that begins with the token ``match``, inside ``depth`` brackets."""
        token = match.group()
        kind = match.lastgroup
        if kind == "open":
            if depth >= DEPTH_MAX:
                raise self._error(match.start(), f"brackets are nested more than {DEPTH_MAX} deep")
            return self._collection(token, match.start(), depth + 1)
        if kind == "text":
            return ESCAPE.sub(lambda escape: self._escape(match.start(), escape), token[1:-1])
        if kind == "opaque":
            return token
        if kind == "character":
            name = token[1:]
            if len(name) == 5 and name[0] == "u":
                return chr(int(name[1:], 16))
            return CHARACTERS.get(name, name)
        return self._atom(token, match.start())

    def _escape(self, start: int, match: re.Match[str]) -> str:
        escape = match.group(1)
        if len(escape) == 5:
            return chr(int(escape[1:], 16))
        if escape not in ESCAPES:
            raise self._error(start, f"a string has the unknown escape \\{escape}")
        return ESCAPES[escape]

    def _atom(self, token: str, start: int) -> Any:
        """Convert a bare token to a keyword, constant or number. A symbol stays a string."""
        if token[0] == ":" and len(token) > 1:
            return Keyword(token[1:])
        if token in CONSTANTS:
            return CONSTANTS[token]
        if token in SYMBOLIC:
            return SYMBOLIC[token]
        if len(token) > DIGITS_MAX and token.lstrip("+-")[:1].isdigit():
            raise self._error(start, f"a number of {len(token)} digits, at most {DIGITS_MAX}")
        if INTEGER.match(token):
            return int(token.rstrip("N"))
        if FLOAT.match(token):
            return float(token.rstrip("M"))
        if HEXADECIMAL.match(token):
            return int(token.rstrip("N"), 16)
        if RATIO.match(token):
            ratio = Fraction(token)
            return ratio.numerator if ratio.denominator == 1 else ratio
        if token[0].isdigit() or token[0] in ":#":
            raise self._error(start, f"{token[:60]!r} is neither a number nor a name")
        return token

    def _collection(self, opening: str, start: int, depth: int) -> Any:
        """Parse up to and including the closing bracket; return a tuple, frozenset or map."""
        items: list[Any] = []
        outermost = self._outermost and depth == 1
        if outermost:
            self.items = []
        while (item := self.value(depth, (opening, start))) is not None:
            items.append(item.value)
            if outermost:
                self.items.append(item)
        self.position += 1
        if opening in "([":
            return tuple(items)
        if opening == "#{":
            return frozenset(items)
        if len(items) % 2:
            raise self._error(start, "the map has a key without a value")
        keys = items[::2]
        if opening != "{":
            keys = [_qualified(opening[2:-1].strip(), key) for key in keys]
        mapping = _Map(zip(keys, items[1::2], strict=True))
        # To Python, :a and "a" are one key, and so are 1, 1.0 and true.
        if len(mapping) < len(keys) and len({(type(key), key) for key in keys}) < len(keys):
            raise self._error(start, "the map has a key twice")
        return mapping

    def _line_and_column(self, position: int) -> tuple[int, int]:
        """Convert an offset in the text to a line and column, both counted from 1.

        Counting resumes at the furthest offset so far, so that the text is not rescanned.
        """
        if position < self._counted_until:
            lines_before = self.text.count("\n", 0, position)
            return lines_before + 1, position - (self.text.rfind("\n", 0, position) + 1) + 1
        if newlines := self.text.count("\n", self._counted_until, position):
            self._line += newlines
            self._line_start = self.text.rfind("\n", 0, position) + 1
        self._counted_until = position
        return self._line, position - self._line_start + 1

    def _error(self, position: int, text: str) -> EdnError:
        line, column = self._line_and_column(position)
        return EdnError(line, column, text)


def _qualified(namespace: str, key: Any) -> Any:
    """Give a key of ``#:namespace{}`` its namespace; ``:_/name`` asks for none."""
    if not isinstance(key, Keyword):
        return key
    return Keyword(key.removeprefix("_/") if "/" in key else f"{namespace}/{key}")
