"""Numbers with units, as users write them in files and flags: ``30s``, ``1h30m``, ``20%``."""

import json
import re
from datetime import timedelta
from typing import Any, Final

from kube_actors.serialization.errors import Malformed, shown

Duration = float | str | timedelta
"""Seconds, or a text such as ``5m``."""

_UNITS_NS: Final = {
    "ns": 1,
    "us": 10**3,
    "\N{MICRO SIGN}s": 10**3,
    "\N{GREEK SMALL LETTER MU}s": 10**3,
    "ms": 10**6,
    "s": 10**9,
    "m": 60 * 10**9,
    "h": 3600 * 10**9,
}
_NUMBER: Final = r"[0-9]{1,20}(?:\.[0-9]{0,20})?|\.[0-9]{1,20}"
_PART: Final = re.compile(rf"({_NUMBER})({'|'.join(_UNITS_NS)})")
_DURATION: Final = re.compile(rf"[+-]?(?:0|(?:{_PART.pattern})+)")
_CHARACTERS_MAX: Final = 200


def go_duration_ns(text: str) -> int:
    """Parse a duration as Go's ``time.ParseDuration`` does. Raises ValueError with its message."""
    if len(text) > _CHARACTERS_MAX or not _DURATION.fullmatch(text):
        quoted = json.dumps(text[:_CHARACTERS_MAX], ensure_ascii=False)
        raise ValueError(f"time: invalid duration {quoted}")
    total_ns = 0
    for number, unit in _PART.findall(text):
        whole, _, fraction = number.partition(".")
        total_ns += int(whole + fraction) * _UNITS_NS[unit] // 10 ** len(fraction)
    return -total_ns if text[0] == "-" else total_ns


def go_duration_s(text: str) -> float:
    """Return ``go_duration_ns`` in seconds."""
    return go_duration_ns(text) / 10**9


def parse_duration(text: str) -> float:
    """Return the seconds of a duration such as ``500 ms`` or ``1h30m``. Raises Malformed."""
    try:
        return go_duration_s(re.sub(r"(?<=[0-9.]) (?=[^0-9.])", "", text))
    except ValueError:
        problem = f"expected a number or a duration such as 30s or 5m, got {shown(text)}"
        raise Malformed("", problem) from None


def seconds_of[Absent: (float, None)](duration: Duration | Absent) -> float | Absent:
    """Return the seconds of a duration; a bare number is in seconds. Raises Malformed."""
    if not isinstance(duration, str | timedelta):
        return duration
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    return float(duration) if re.fullmatch(_NUMBER, duration) else parse_duration(duration)


def parse_percentage(text: str) -> float:
    """Return a percentage as a share: ``20%`` is 0.2. Raises Malformed."""
    if not (found := re.fullmatch(rf"({_NUMBER}) ?%", text)):
        raise Malformed("", f"expected a number or a percentage such as 20%, got {shown(text)}")
    return round(float(found[1]) / 100, 12)


def unit_of(name: str, bounds: object = None) -> str:
    """Return the unit of a numeric field, from its name and its range.

    It is ``s``, ``ms``, ``percent``, ``share`` (from 0 to 1), or empty for a plain number.
    """
    if (suffix := name.rpartition("_")[2]) in ("s", "ms", "percent") and "_per_" not in name:
        return suffix
    return "share" if suffix == "probability" or bounds == (0, 1) else ""


def in_unit(value: Any, unit: str, path: str = "") -> Any:
    """Convert a string with a unit to a number of ``unit``; return other values as they are.

    Raises:
        Malformed: The string has no unit, or one of another kind.
    """
    if not unit or not isinstance(value, str):
        return value
    try:
        number = parse_duration(value) if unit in ("s", "ms") else parse_percentage(value)
    except Malformed as error:
        raise Malformed(path, error.text) from None
    number = round(number * {"ms": 1000, "percent": 100}.get(unit, 1), 12)
    return int(number) if number.is_integer() else number
