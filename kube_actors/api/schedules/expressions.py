"""Cron expression parser: five fields, macros such as ``@hourly``, or ``@every 1h30m``.

Accepted syntax and error messages match Kubernetes' parser (robfig/cron).
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, tzinfo

from kube_actors.api.names import decimal_of
from kube_actors.api.schedules.due_times import Every, Schedule
from kube_actors.serialization import go_duration_s

_MACROS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_DAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
_FIELDS: tuple[tuple[int, int, Mapping[str, int]], ...] = (
    (0, 59, {}),
    (0, 23, {}),
    (1, 31, {}),
    (1, 12, {month: index + 1 for index, month in enumerate(_MONTHS)}),
    (0, 6, {day: index for index, day in enumerate(_DAYS)}),
)


class BadSchedule(ValueError):
    """The cron expression or time zone is invalid; the message matches Kubernetes'."""


def zone_of(name: str | None) -> tzinfo:
    """Return the time zone with an IANA name, or UTC for an empty name; raises BadSchedule."""
    if not name:
        return UTC
    try:
        from zoneinfo import ZoneInfo

        return ZoneInfo(name)
    except KeyError, ValueError, OSError:
        raise BadSchedule(f"unknown time zone {name}") from None


def parse_schedule(text: str) -> Schedule | Every:
    """Parse a cron expression; raises BadSchedule."""
    if text.startswith("@every "):
        return Every(_every_s(text.removeprefix("@every "), text))
    if text.startswith("@") and text not in _MACROS:
        raise BadSchedule(f"unrecognized descriptor: {text}")
    fields = _MACROS.get(text, text).split()
    if len(fields) != 5:
        shown = " ".join(fields)
        raise BadSchedule(f"expected exactly 5 fields, found {len(fields)}: [{shown}]")
    found = [
        _field(field, low, high, words)
        for field, (low, high, words) in zip(fields, _FIELDS, strict=True)
    ]
    (minutes, _), (hours, _), (days, any_day), (months, _), (weekdays, any_weekday) = found
    return Schedule(
        tuple(sorted(minutes)),
        tuple(sorted(hours)),
        frozenset(days),
        frozenset(months),
        frozenset(weekdays),
        either_day=not any_day and not any_weekday,
    )


def _every_s(text: str, whole: str) -> int:
    try:
        return max(1, int(go_duration_s(text)))
    except ValueError as error:
        raise BadSchedule(f"failed to parse duration {whole}: {error}") from None


def _field(field: str, low: int, high: int, words: Mapping[str, int]) -> tuple[set[int], bool]:
    """Return the values of a field, and whether it is a wildcard."""
    values: set[int] = set()
    free = False
    for part in field.split(","):
        span, slash, steps = part.partition("/")
        if "/" in steps:
            raise BadSchedule(f"too many slashes: {part}")
        step = _number(steps, {}) if slash else 1
        if span in {"*", "?"}:
            ends: Sequence[int] = (low, high)
            free = free or step == 1
        else:
            ends = [_number(end, words) for end in span.split("-")]
            if len(ends) > 2:
                raise BadSchedule(f"too many hyphens: {part}")
            if slash and len(ends) == 1:
                ends = (ends[0], high)
        first, last = ends[0], ends[-1]
        if first < low:
            raise BadSchedule(f"beginning of range ({first}) below minimum ({low}): {part}")
        if last > high:
            raise BadSchedule(f"end of range ({last}) above maximum ({high}): {part}")
        if first > last:
            raise BadSchedule(f"beginning of range ({first}) beyond end of range ({last}): {part}")
        if step == 0:
            raise BadSchedule(f"step of range should be a positive number: {part}")
        values.update(range(first, last + 1, step))
    return values, free


def _number(text: str, words: Mapping[str, int]) -> int:
    known = words.get(text.lower())
    if known is not None:
        return known
    if (number := decimal_of(text)) is None:
        why = f'strconv.Atoi: parsing "{text}": invalid syntax'
        raise BadSchedule(f"failed to parse int from {text}: {why}")
    return number
