"""CEL type conversions, and the functions ``type``, ``dyn`` and ``size``."""

import math
import re
from decimal import Decimal
from typing import Any

from kube_actors.api.cel.costs import (
    CHARACTER,
    Argument,
    Cost,
    Estimate,
    Span,
    traversal,
)
from kube_actors.api.cel.errors import EvaluationError
from kube_actors.api.cel.functions.operators import in_range, unsigned
from kube_actors.api.cel.functions.signatures import table
from kube_actors.api.cel.values import (
    Duration,
    Timestamp,
    TypeValue,
    Uint,
    duration,
    kind_of,
    timestamp,
)

_INT = re.compile(r"[+-]?[0-9]+\Z", re.ASCII)
_DOUBLE = re.compile(r"[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?\Z", re.ASCII)
_SPECIAL = re.compile(r"[+-]?(?:inf|infinity)\Z|nan\Z", re.IGNORECASE | re.ASCII)
_TRUTHS = {"1": True, "t": True, "T": True, "true": True, "TRUE": True, "True": True}
_TRUTHS |= {"0": False, "f": False, "F": False, "false": False, "FALSE": False, "False": False}
# Longer than any number that fits; Python would take very long for very long ones.
_DIGITS_MAX = 400


def _inconvertible(text: str, kind: str) -> EvaluationError:
    return EvaluationError(f"type conversion error from 'string' to '{kind}'")


def _int_of_text(text: str) -> int:
    if len(text) > _DIGITS_MAX or _INT.match(text) is None or not -(2**63) <= int(text) < 2**63:
        raise _inconvertible(text, "int")
    return int(text)


def _uint_of_text(text: str) -> Uint:
    if len(text) > _DIGITS_MAX or not text.isdecimal() or not text.isascii() or int(text) >= 2**64:
        raise _inconvertible(text, "uint")
    return Uint(text)


def _double_of_text(text: str) -> float:
    if len(text) > _DIGITS_MAX or not (_DOUBLE.match(text) or _SPECIAL.match(text)):
        raise _inconvertible(text, "double")
    value = float(text)
    if math.isinf(value) and _DOUBLE.match(text):
        raise _inconvertible(text, "double")
    return value


def _bool_of_text(text: str) -> bool:
    if text not in _TRUTHS:
        raise _inconvertible(text, "bool")
    return _TRUTHS[text]


def _whole(value: float, most: float, what: str) -> int:
    # The bounds are exclusive.
    if not -(2.0**63 if most == 2.0**63 else 1.0) < value < most:
        raise EvaluationError(what)
    return int(value)


def _text_of_bytes(value: bytes) -> str:
    try:
        return value.decode()
    except UnicodeDecodeError:
        raise EvaluationError("invalid UTF-8 in bytes, cannot convert to string") from None


def text_of_double(value: float) -> str:
    """Format a double as Go's ``%g`` does: shortest form, with an exponent if large or tiny."""
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "+Inf" if value > 0 else "-Inf"
    if value == 0 or 1e-4 <= abs(value) < 1e6:
        return repr(value).removesuffix(".0")
    mantissa, _, exponent = f"{Decimal(repr(value)).normalize():e}".partition("e")
    return f"{mantissa}e{int(exponent):+03}"


def _duration_of_text(text: str) -> Duration:
    try:
        return duration(text)
    except ValueError:
        raise _inconvertible(text, "google.protobuf.Duration") from None


def _timestamp_of_text(text: str) -> Timestamp:
    try:
        return timestamp(text)
    except ValueError:
        raise _inconvertible(text, "google.protobuf.Timestamp") from None


def _resized(least: float, most: int) -> Cost:
    """Make the cost of traversing a string whose length changes by up to these factors."""

    def estimate(arguments: list[Argument] | Any) -> Estimate:
        size = arguments[0].size
        grown = Span(int(size.least * least), size.most).times(Span(1, most))
        return Estimate(size.scaled(CHARACTER), grown)

    return Cost(traversal().actual, estimate)


def _same(value: Any) -> Any:
    return value


CONVERSIONS = table(
    ("type(A) -> type(A)", lambda value: TypeValue(kind_of(value))),
    ("dyn(A) -> dyn", _same),
    ("bool(bool) -> bool", _same),
    ("bool(string) -> bool", _bool_of_text),
    ("bytes(bytes) -> bytes", _same),
    ("bytes(string) -> bytes", str.encode, _resized(1, 4)),
    ("double(double) -> double", _same),
    ("double(int) -> double", float),
    ("double(string) -> double", _double_of_text),
    ("double(uint) -> double", float),
    ("duration(duration) -> duration", _same),
    ("duration(string) -> duration", _duration_of_text),
    ("int(int) -> int", _same),
    ("int(double) -> int", lambda value: _whole(value, 2.0**63, "integer overflow")),
    ("int(duration) -> int", lambda value: value.nanos),
    ("int(string) -> int", _int_of_text),
    ("int(timestamp) -> int", lambda value: value.nanos // 10**9),
    ("int(uint) -> int", lambda value: in_range(int(value))),
    ("string(string) -> string", _same),
    ("string(bool) -> string", lambda value: "true" if value else "false"),
    ("string(bytes) -> string", _text_of_bytes, _resized(0.25, 1)),
    ("string(double) -> string", text_of_double),
    ("string(duration) -> string", str),
    ("string(int) -> string", str),
    ("string(timestamp) -> string", str),
    ("string(uint) -> string", lambda value: str(int(value))),
    ("timestamp(timestamp) -> timestamp", _same),
    ("timestamp(int) -> timestamp", lambda value: Timestamp(value * 10**9)),
    ("timestamp(string) -> timestamp", _timestamp_of_text),
    ("uint(uint) -> uint", _same),
    (
        "uint(double) -> uint",
        lambda value: Uint(_whole(value, 2.0**64, "unsigned integer overflow")),
    ),
    ("uint(int) -> uint", unsigned),
    ("uint(string) -> uint", _uint_of_text),
    *(
        row
        for kind in ("string", "bytes", "list(A)", "map(A, B)")
        for row in ((f"size({kind}) -> int", len), (f"({kind}).size() -> int", len))
    ),
)
