"""YAML into JSON values by the rules of sigs.k8s.io/yaml, which are YAML 1.1 as Go reads it.

``yes``, ``on`` and ``y`` are booleans, ``017`` and ``0o17`` are 15, ``1e3`` and ``1.0`` become
integers on the way through JSON, dates and times stay strings, keys become strings, merge keys work
and infinities are rejected. Nesting, the number of values and the expansion of aliases are limited.
PyYAML is imported on first use, because every layer imports this package.
"""

import binascii
import math
import re
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from kube_actors.serialization.user_files import InputError

if TYPE_CHECKING:
    import yaml

# orjson writes at most 254 levels, and the value must be written again.
DEPTH_MAX = 200
ALIAS_VALUES_MAX = 100_000
ALIAS_CHARS_MAX = 16 << 20
_DUPLICATES_MAX = 100
_PATH_CHARS_MAX = 1000

_TAG = "tag:yaml.org,2002:"
_TRUE = frozenset({"y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"})
_FALSE = frozenset({"n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"})
_NULL = frozenset({"", "~", "null", "Null", "NULL"})
_NOT_FINITE = frozenset(
    [sign + word for sign in ("", "+", "-") for word in (".inf", ".Inf", ".INF")]
    + [".nan", ".NaN", ".NAN"]
)
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?\Z")
_INTEGER = re.compile(
    r"([-+]?)(?:0[xX]([0-9a-fA-F]+)|0[bB]([01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]*))\Z"
)
_BASES = (16, 2, 8, 10)
_INTEGERS = range(-(1 << 63), 1 << 64)


class TooManyValues(InputError):
    """The input holds more values than the caller allows."""


class YamlDocument(NamedTuple):
    """One parsed YAML document, with the number of its first line.

    ``duplicates`` maps the path of each repeated key to its line. ``replacements`` has each
    repetition as Go's parser reports it: the key, and the line on which its new value begins.
    """

    value: Any
    line: int
    duplicates: dict[str, int]
    replacements: tuple[tuple[str, int], ...] = ()


def _number(text: str) -> int | float | None:
    """Resolve a number. As in Go, an integer beyond 64 bits is a float if it looks like one."""
    plain = text.replace("_", "")
    if match := _INTEGER.match(plain):
        digits, base = next((d, b) for d, b in zip(match.groups()[1:], _BASES, strict=True) if d)
        if len(digits) <= 64 and (number := int(match[1] + digits, base)) in _INTEGERS:
            return number
    if _FLOAT.match(plain) and not math.isinf(value := float(plain)):
        return int(value) if value.is_integer() and int(value) in _INTEGERS else value
    return None


def needs_yaml_quotes(text: str) -> bool:
    """Check whether a string, written without quotes, would be read as something else."""
    return (
        text in _NULL
        or text in _TRUE
        or text in _FALSE
        or text == "<<"
        or text in _NOT_FINITE
        or (text[0] in "+-.0123456789" and _number(text) is not None)
    )


def _line(event: "yaml.Event") -> int:
    return event.start_mark.line + 1 if event.start_mark else 0


def _error_at(event: "yaml.Event", problem: str) -> InputError:
    return InputError(
        "", problem, _line(event), event.start_mark.column + 1 if event.start_mark else 0
    )


def _scalar(event: "yaml.ScalarEvent") -> Any:
    text, tag = event.value, event.tag
    if tag == f"{_TAG}str" or (tag in {None, "!"} and not event.implicit[0]):
        return text
    if tag == f"{_TAG}binary":
        try:
            return binascii.a2b_base64(text).decode(errors="replace")
        except ValueError as error:
            raise _error_at(event, "!!binary value contains invalid base64 data") from error
    if text in _NULL:
        return None
    if text in _TRUE:
        return True
    if text in _FALSE:
        return False
    if text in _NOT_FINITE:
        raise _error_at(event, f"json: unsupported value: {text}")
    if text[0] in "+-.0123456789":
        number = _number(text)
        if number is not None:
            return number
    return text


def _key_text(value: Any, event: "yaml.Event") -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        return str(value)
    raise _error_at(event, "unsupported map key")


class _Sequence:
    """A YAML sequence whose items are still being parsed."""

    def __init__(self, anchor: str | None) -> None:
        self.anchor = anchor
        self.value: list[Any] = []

    def step(self) -> str:
        return f"[{len(self.value)}]"

    def add(self, value: Any, event: Any) -> bool:
        self.value.append(value)
        return False


class _Mapping:
    """A YAML mapping whose entries are still being parsed.

    Keys and values are added alternately. Merge keys (``<<``) are applied at the end.
    """

    def __init__(self, anchor: str | None) -> None:
        self.anchor = anchor
        self._value: dict[str, Any] = {}
        self._merged: dict[str, Any] = {}
        self._key: str | None = None
        self._merges = False

    @property
    def value(self) -> dict[str, Any]:
        for key, value in self._merged.items():
            self._value.setdefault(key, value)
        return self._value

    def step(self) -> str:
        return f".{self._key}"

    def add(self, value: Any, event: Any) -> bool:
        """Add the next key or value; return True for a duplicate key."""
        if self._merges:
            self._merges = False
            for each in value if isinstance(value, list) else [value]:
                if not isinstance(each, dict):
                    problem = "map merge requires map or sequence of maps as the value"
                    raise _error_at(event, problem)
                for key, child in each.items():
                    self._merged.setdefault(key, child)
            return False
        if self._key is None:
            if value == "<<" and getattr(event, "implicit", (False,))[0]:
                self._merges = True
                return False
            self._key = _key_text(value, event)
            return self._key in self._value
        self._value[self._key] = value
        self._key = None
        return False


_UNFINISHED = object()


class _Builder:
    """Builds documents from parser events, without recursion because the input controls the depth.

    Aliases are copied, so that nothing in the result is shared. The copies are counted over all
    documents, so that a short input cannot expand to fill the memory.
    """

    def __init__(self, values_max: int, as_typed: bool) -> None:
        self._as_typed = as_typed
        self.document: YamlDocument | None = None
        self.values_left = values_max
        self._alias_values = self._alias_chars = self._line = 0
        self._duplicates: dict[str, int] = {}
        self._replacements: list[tuple[str, int]] = []
        self._repeated_key: str | None = None
        self._open: list[_Sequence | _Mapping] = []
        self._anchors: dict[str | None, Any] = {}

    def begin_document(self, event: "yaml.Event") -> None:
        self.document, self._duplicates, self._anchors = None, {}, {}
        self._replacements = []

    def scalar(self, event: "yaml.ScalarEvent") -> None:
        self._begin_value(event)
        value = event.value if self._as_typed and not event.tag else _scalar(event)
        if event.anchor:
            self._anchors[event.anchor] = value
        if self._open:
            self._add(value, event)
        elif event.value or not event.implicit[0]:
            self.document = YamlDocument(value, _line(event), {})

    def begin(self, event: "yaml.CollectionStartEvent", kind: type[_Sequence | _Mapping]) -> None:
        self._begin_value(event)
        if len(self._open) >= DEPTH_MAX:
            raise _error_at(event, f"exceeded max depth of {DEPTH_MAX}")
        if not self._open:
            self._line = _line(event)
        if event.anchor:
            self._anchors[event.anchor] = _UNFINISHED
        self._open.append(kind(event.anchor))

    def end(self, event: "yaml.Event") -> None:
        done = self._open.pop()
        if done.anchor:
            self._anchors[done.anchor] = done.value
        if self._open:
            self._add(done.value, event)
        else:
            replacements = tuple(self._replacements)
            self.document = YamlDocument(done.value, self._line, self._duplicates, replacements)

    def alias(self, event: "yaml.AliasEvent") -> None:
        self._begin_value(event)
        if event.anchor not in self._anchors:
            # The name is left out, because it is often a password that begins with `*`.
            raise _error_at(event, "unknown anchor referenced; quote a value that begins with *")
        if (value := self._anchors[event.anchor]) is _UNFINISHED:
            raise _error_at(event, f"anchor '{event.anchor}' value contains itself")
        before = self._alias_values
        self._add(self._copy(value, len(self._open), event), event)
        self.values_left -= self._alias_values - before
        if self.values_left < 0:
            raise _error_at(event, "document contains excessive aliasing")

    def _copy(self, value: Any, depth: int, event: "yaml.Event") -> Any:
        self._alias_values += 1
        if isinstance(value, str):
            self._alias_chars += len(value)
        elif isinstance(value, dict):
            self._alias_chars += sum(map(len, value))
        if self._alias_values > ALIAS_VALUES_MAX or self._alias_chars > ALIAS_CHARS_MAX:
            raise _error_at(event, "document contains excessive aliasing")
        if not isinstance(value, dict | list):
            return value
        if depth >= DEPTH_MAX:
            raise _error_at(event, f"exceeded max depth of {DEPTH_MAX}")
        if isinstance(value, list):
            return [self._copy(child, depth + 1, event) for child in value]
        return {key: self._copy(child, depth + 1, event) for key, child in value.items()}

    def _begin_value(self, event: "yaml.Event") -> None:
        if self._repeated_key is not None and len(self._replacements) < _DUPLICATES_MAX:
            self._replacements.append((self._repeated_key, _line(event)))
        self._repeated_key = None

    def _add(self, value: Any, event: "yaml.Event") -> None:
        if self._open[-1].add(value, event) and len(self._duplicates) < _DUPLICATES_MAX:
            path = "".join(each.step() for each in self._open).removeprefix(".")
            if len(path) > _PATH_CHARS_MAX:
                path = path[:_PATH_CHARS_MAX] + "…"
            self._duplicates.setdefault(path, _line(event))
            self._repeated_key = _key_text(value, event)[:_PATH_CHARS_MAX]


class _Chunks:
    """A file-like object that feeds bytes to the YAML parser in chunks.

    Its ``read`` is Python code, so other threads can take the GIL between chunks.
    """

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._next = 0

    def read(self, size: int = -1, /) -> bytes:
        chunk = self._data[self._next : self._next + size]
        self._next += len(chunk)
        return chunk


def _events(text: bytes | str) -> "Iterator[yaml.Event]":
    import yaml

    data = text.encode(errors="surrogatepass") if isinstance(text, str) else text
    try:
        yield from yaml.parse(_Chunks(data), Loader=yaml.CSafeLoader)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line, column = (mark.line + 1, mark.column + 1) if mark else (0, 0)
        raise InputError("", error.problem or error.context or "malformed", line, column) from None
    except yaml.reader.ReaderError as error:
        before = data[: error.position]
        column = len(before) - before.rfind(b"\n")
        raise InputError("", error.reason, before.count(b"\n") + 1, column) from None


def load_yaml(
    text: bytes | str, values_max: int, *, as_typed: bool = False
) -> Iterator[YamlDocument]:
    """Yield every document that is not empty.

    Raises InputError, without a source, at the first error, and TooManyValues beyond ``values_max``
    in all documents together. The end of a list or an object counts as a value too. With
    ``as_typed``, scalars stay the strings that were written.
    """
    import yaml

    builder = _Builder(values_max, as_typed)
    handlers: dict[type, Callable[[Any], None]] = {
        yaml.DocumentStartEvent: builder.begin_document,
        yaml.ScalarEvent: builder.scalar,
        yaml.AliasEvent: builder.alias,
        yaml.SequenceStartEvent: lambda event: builder.begin(event, _Sequence),
        yaml.MappingStartEvent: lambda event: builder.begin(event, _Mapping),
        yaml.SequenceEndEvent: builder.end,
        yaml.MappingEndEvent: builder.end,
    }
    for event in _events(text):
        builder.values_left -= 1
        if builder.values_left < 0:
            raise TooManyValues(
                "", f"has more than the limit of {values_max:,} values", _line(event)
            )
        if handler := handlers.get(type(event)):
            handler(event)
        elif isinstance(event, yaml.DocumentEndEvent) and builder.document:
            yield builder.document


def find_line(text: str, first_line: int, keys: Sequence[str | int]) -> int:
    """Find the line of a key path in the document that begins at ``first_line``.

    If the path is not written there, the result is the line of the longest prefix that is. The text
    is parsed again, so that reading a valid file pays nothing for positions.
    """
    import yaml

    found, found_depth, begun = first_line, 0, False
    # For each open collection: whether it is a mapping, its number of children, its current key.
    opened: list[list[Any]] = []
    try:
        for event in _events(text):
            if isinstance(event, yaml.DocumentEndEvent) and begun:
                break
            if isinstance(event, yaml.CollectionEndEvent) and begun:
                opened.pop()
            if not isinstance(event, yaml.NodeEvent) or _line(event) < first_line:
                continue
            begun = True
            if opened:
                is_mapping, count, _ = parent = opened[-1]
                parent[1] += 1
                if not is_mapping or count % 2 == 0:
                    parent[2] = getattr(event, "value", None) if is_mapping else count
                    if len(opened) >= found_depth and [e[2] for e in opened] == list(
                        keys[: len(opened)]
                    ):
                        found, found_depth = _line(event), len(opened)
            if isinstance(event, yaml.CollectionStartEvent):
                opened.append([isinstance(event, yaml.MappingStartEvent), 0, None])
    except InputError:  # Some JSON is not YAML; the best line so far will do.
        pass
    return found
