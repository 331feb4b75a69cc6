"""The types that JSON holds as strings, and the JSON type of every supported type."""

import base64
import sys
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import lru_cache, partial
from pathlib import PurePath
from typing import Any, NamedTuple
from urllib.parse import ParseResult, SplitResult, urlparse, urlsplit
from uuid import UUID

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.fields import array_of, choices_of, is_record, mapping_of
from kube_actors.serialization import go_duration_ns

_PLAIN = {str: "string", int: "integer", float: "number", bool: "boolean"}
_NUMBER = r"[0-9]+(?:\.[0-9]*)?|\.[0-9]+"
_DURATION = f"^-?(0|(({_NUMBER})(ns|us|µs|ms|s|m|h))+)$"
_DECIMAL = f"^[-+]?(({_NUMBER})([eE][-+]?[0-9]+)?|Infinity)$"


class TextForm(NamedTuple):
    """How a type is stored as a string."""

    schema: Object
    read: Callable[[str], Any]
    write: Callable[[Any], str] = str


def _string(**keywords: str) -> Object:
    return {"type": "string", **keywords}


def _read_duration(text: str) -> timedelta:
    return timedelta(microseconds=round(Fraction(go_duration_ns(text), 1000)))


def _write_duration(value: timedelta) -> str:
    minutes, rest = divmod(abs(value // timedelta.resolution), 60 * 10**6)
    parts = zip((*divmod(minutes, 60), Decimal(rest) / 10**6), "hms", strict=True)
    text = "".join(f"{count}{unit}" for count, unit in parts if count) or "0s"
    return f"-{text}" if value.days < 0 else text


def _write_time(value: date | time) -> str:
    if isinstance(value, datetime) and (value.utcoffset() or timedelta()) % timedelta(minutes=1):
        value = value.astimezone(UTC)  # RFC 3339 has no seconds in an offset.
    return value.isoformat().replace("+00:00", "Z")


def _time_form(cls: Any, schema: Object) -> TextForm:
    # RFC 3339 allows "t" and "z".
    return TextForm(schema, lambda text: cls.fromisoformat(text.upper()), _write_time)


_FORMS: dict[type, TextForm] = {
    datetime: _time_form(datetime, _string(format="date-time")),
    date: _time_form(date, _string(format="date")),
    time: _time_form(time, _string(pattern="^[0-9]{2}:[0-9]{2}")),
    timedelta: TextForm(_string(pattern=_DURATION), _read_duration, _write_duration),
    UUID: TextForm(_string(format="uuid"), UUID),
    Decimal: TextForm({"x-kubernetes-int-or-string": True, "pattern": _DECIMAL}, Decimal),
    bytes: TextForm(
        _string(pattern="^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$"),
        partial(base64.b64decode, validate=True),
        lambda value: base64.b64encode(value).decode(),
    ),
    ParseResult: TextForm(_string(), urlparse, ParseResult.geturl),
    SplitResult: TextForm(_string(), urlsplit, SplitResult.geturl),
}
"""Bytes have a pattern, because Kubernetes' format "byte" rejects the empty string."""


def text_form(hint: Any) -> TextForm | None:
    """Return the string form of a type, or None if the type has none."""
    return _form_of_class(hint) if isinstance(hint, type) and hint not in _PLAIN else None


@lru_cache(maxsize=1024)
def _form_of_class(cls: Any) -> TextForm | None:
    if cls in _FORMS or issubclass(cls, Enum) or is_record(cls):
        return _FORMS.get(cls)
    # httpx and yarl each have a class URL.
    if issubclass(cls, PurePath) or cls.__module__ == "ipaddress" or cls.__name__ == "URL":
        return TextForm(_string(), cls)
    if not cls.__module__.startswith("pydantic") or hasattr(cls, "model_fields"):
        return None
    adapter = sys.modules["pydantic"].TypeAdapter(cls)
    if adapter.json_schema().get("type") != "string" or cls.__name__ == "SecretBytes":
        return None
    is_secret = hasattr(cls, "get_secret_value")
    return TextForm(_string(), adapter.validate_python, cls.get_secret_value if is_secret else str)


def json_type(hint: Any) -> str:
    """Return OpenAPI's name for the JSON form of a type; "" if there is no single form."""
    if array_of(hint):
        return "array"
    if mapping_of(hint) or is_record(hint):
        return "object"
    try:
        classes = set(map(type, choices_of(hint))) or {hint}
    except TypeError:  # An Enum's values are unhashable.
        return ""
    if text_form(hint):
        return "string"
    first = classes.pop()
    return "" if classes else _PLAIN.get(first) or _PLAIN.get(plain_base(first), "")


def plain_base(hint: Any) -> Any:
    """Return str, int or float for a subclass of that type which is not an Enum; otherwise None."""
    if not isinstance(hint, type) or hint in _PLAIN or issubclass(hint, Enum):
        return None
    return next((base for base in _PLAIN if issubclass(hint, base)), None)
