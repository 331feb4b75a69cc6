"""Field errors (Status causes), worded as in apimachinery's ``util/validation/field``.

Validation returns causes and does not raise; ``errors.invalid`` combines them into one Status.
Values are formatted as in Go, because people compare the messages.
"""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from kube_actors._base.frozen import frozen

_ESCAPES = {'"': '\\"', "\\": "\\\\", "\n": "\\n", "\t": "\\t", "\r": "\\r", "\a": "\\a"}
_ESCAPES |= {"\b": "\\b", "\f": "\\f", "\v": "\\v"}


def quote(text: str) -> str:
    """Quote a string as Go's ``%q`` does, escaping the characters that are not printable."""
    if text.isascii() and text.isprintable() and '"' not in text and "\\" not in text:
        return f'"{text}"'
    parts = []
    for char in text:
        point = ord(char)
        if char in _ESCAPES:
            parts.append(_ESCAPES[char])
        elif char.isprintable():
            parts.append(char)
        elif point < 0x80:
            parts.append(f"\\x{point:02x}")
        else:
            parts.append(f"\\u{point:04x}" if point < 0x10000 else f"\\U{point:08x}")
    return '"' + "".join(parts) + '"'


def shortened(text: str, chars_max: int = 1000) -> str:
    """Truncate a client-supplied string, so that error messages that quote it stay small."""
    return text if len(text) <= chars_max else text[:chars_max] + "…"


def show(value: Any) -> str:
    """Format a value for a field error: strings quoted, everything else as compact JSON."""
    if isinstance(value, str):
        return quote(value)
    if isinstance(value, float) and value.is_integer() and abs(value) < 1e21:
        value = int(value)
    text = json.dumps(value, ensure_ascii=False, separators=(",", ":"), default=str)
    return text.replace("<", "\\u003c").replace(">", "\\u003e").replace("&", "\\u0026")


_GO_TYPES: dict[type, str] = {
    str: "string",
    bool: "bool",
    int: "int64",
    float: "float64",
    dict: "map[string]interface {}",
    list: "[]interface {}",
}


def go_type(value: Any) -> str:
    """Return the name of the Go type to which a JSON value decodes, for error messages."""
    return _GO_TYPES.get(type(value), "nil")


def printed(value: Any) -> str:
    """Format a JSON value as Go's ``%v`` does, for error messages."""
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{printed(value[key])}' for key in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(printed, value))}]"
    if value is None:
        return "<nil>"
    return str(value).lower() if isinstance(value, bool) else str(value)


_STRING = r'"(?:[^"\\]|\\.)*"'
_SHOWN_VALUE = (
    # What `show` or Go's %#v prints, after the words of a field error.
    rf"((?:(?:Invalid|Unsupported|Duplicate) value|Not found|must be of type [\w-]+)): "
    rf"(?:{_STRING}|-?[0-9][0-9.e+-]*|[\w.*]*[\[{{](?:{_STRING}|[^\"])*?[\]}}](?=: |, [a-z]|\]?$))"
    # Server-side apply prints a value without quotes, so its end is unknown.
    r"|(expected [^,]*), got &(?s:.*)|(cannot unmarshal number) [0-9.e+-]+"
)


def without_values(message: str) -> str:
    """Remove the rejected values from an API server's error, and keep its paths and reasons."""
    return re.sub(_SHOWN_VALUE, r"\1\2\3", message)


def _plural(count: int, noun: str) -> str:
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


@frozen
class Cause:
    """One field error in a failed validation, Kubernetes' ``StatusCause``.

    ``type`` is the machine-readable reason. ``message`` does not include the field path.
    """

    type: str
    field: str
    message: str

    def __str__(self) -> str:
        return f"{self.field}: {self.message}"

    def to_object(self) -> dict[str, str]:
        """Return the ``StatusCause`` object, omitting empty members as Go does."""
        pairs = (("reason", self.type), ("message", self.message), ("field", self.field))
        return {name: value for name, value in pairs if value}

    @classmethod
    def _made(cls, kind: str, path: str, words: str, detail: str) -> "Cause":
        return cls(kind, path, f"{words}: {detail}" if detail else words)

    @classmethod
    def invalid(cls, path: str, value: Any, detail: str = "") -> "Cause":
        """Make the error for an invalid value of the right type; the message shows the value."""
        return cls._made("FieldValueInvalid", path, f"Invalid value: {show(value)}", detail)

    @classmethod
    def invalid_unshown(cls, path: str, detail: str) -> "Cause":
        """Make the error for an invalid value that is too large or too secret to show."""
        return cls._made("FieldValueInvalid", path, "Invalid value", detail)

    @classmethod
    def type_invalid(cls, path: str, value: Any, detail: str = "") -> "Cause":
        """Make the error for a value whose type differs from the schema's."""
        return cls._made("FieldValueTypeInvalid", path, f"Invalid value: {show(value)}", detail)

    @classmethod
    def required(cls, path: str, detail: str = "") -> "Cause":
        """Make the error for a required field that is missing or empty."""
        return cls._made("FieldValueRequired", path, "Required value", detail)

    @classmethod
    def duplicate(cls, path: str, value: Any, detail: str = "") -> "Cause":
        """Make the error for a repeated value that must be unique."""
        return cls._made("FieldValueDuplicate", path, f"Duplicate value: {show(value)}", detail)

    @classmethod
    def not_found(cls, path: str, value: Any, detail: str = "") -> "Cause":
        """Make the error for a reference to something that does not exist, such as a volume."""
        return cls._made("FieldValueNotFound", path, f"Not found: {show(value)}", detail)

    @classmethod
    def not_supported(cls, path: str, value: Any, supported: Sequence[str]) -> "Cause":
        """Make the error for a value that is not one of the supported ones.

        The message lists them in the order given; Kubernetes sorts them if they come from a set.
        """
        listed = ", ".join(quote(each) for each in supported)
        detail = f"supported values: {listed}" if listed else ""
        return cls._made(
            "FieldValueNotSupported", path, f"Unsupported value: {show(value)}", detail
        )

    @classmethod
    def forbidden(cls, path: str, detail: str) -> "Cause":
        """Make the error for a field that may not be set or changed in the current state."""
        return cls._made("FieldValueForbidden", path, "Forbidden", detail)

    @classmethod
    def too_long(cls, path: str, max_bytes: int) -> "Cause":
        """Make the error for a value longer than ``max_bytes``; the value is not shown."""
        detail = f"may not be more than {_plural(max_bytes, 'byte')}"
        return cls._made("FieldValueTooLong", path, "Too long", detail)

    @classmethod
    def too_many(cls, path: str, actual: int, most: int) -> "Cause":
        """Make the error for a list whose length, ``actual``, exceeds the limit ``most``."""
        detail = f"must have at most {_plural(most, 'item')}"
        return cls._made("FieldValueTooMany", path, f"Too many: {actual}", detail)

    @classmethod
    def internal(cls, path: str, detail: str) -> "Cause":
        """Make the error for a failure of the validation itself."""
        return cls._made("InternalError", path, "Internal error", detail)


def aggregate(messages: Iterable[str]) -> str:
    """Join error messages as Kubernetes' aggregate errors do, leaving out duplicates.

    A single message is returned as it is, and several become ``[a, b]``.
    """
    unique = list(dict.fromkeys(messages))
    return unique[0] if len(unique) == 1 else f"[{', '.join(unique)}]"


Tree = dict[str, Any]
"""A JSON object under validation."""

Causes = Iterator[Cause]
"""The field errors that a validator yields."""
