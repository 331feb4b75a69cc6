"""CEL accessors of timestamps and durations. Months and days of the year count from zero."""

from collections.abc import Callable
from datetime import datetime
from typing import Any

from kube_actors.api.cel.functions.signatures import Row, table
from kube_actors.api.cel.values import Duration, calendar

_PARTS: dict[str, Callable[[datetime], int]] = {
    "getFullYear": lambda date: date.year,
    "getMonth": lambda date: date.month - 1,
    "getDate": lambda date: date.day,
    "getDayOfMonth": lambda date: date.day - 1,
    "getDayOfYear": lambda date: date.timetuple().tm_yday - 1,
    "getDayOfWeek": lambda date: date.isoweekday() % 7,
    "getHours": lambda date: date.hour,
    "getMinutes": lambda date: date.minute,
    "getSeconds": lambda date: date.second,
}
_UNITS = {"getHours": 3600 * 10**9, "getMinutes": 60 * 10**9, "getSeconds": 10**9}
_UNITS["getMilliseconds"] = 10**6


def _part(name: str, read: Callable[[datetime], int]) -> list[Row]:
    def run(moment: Any, zone: str = "UTC") -> int:
        return read(calendar(moment, zone))

    return [
        (f"(timestamp).{name}() -> int", run),
        (f"(timestamp).{name}(string) -> int", run),
    ]


def _whole_units(unit: int) -> Callable[[Duration], int]:
    return lambda length: abs(length.nanos) // unit * (-1 if length.nanos < 0 else 1)


def _milliseconds(moment: Any, zone: str = "UTC") -> int:
    calendar(moment, zone)
    return int(moment.nanos % 10**9 // 10**6)


TIMES = table(
    *(row for name, read in _PARTS.items() for row in _part(name, read)),
    ("(timestamp).getMilliseconds() -> int", _milliseconds),
    ("(timestamp).getMilliseconds(string) -> int", _milliseconds),
    *((f"(duration).{name}() -> int", _whole_units(unit)) for name, unit in _UNITS.items()),
)
