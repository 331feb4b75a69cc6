"""Human-readable ages, as kubectl prints them: ``42s``, ``3m7s``, ``5h12m``, ``8d``, ``2y31d``."""

from datetime import UTC, datetime
from typing import Any

UNKNOWN = "<unknown>"
_MINUTE, _HOUR, _DAY = 60, 3600, 86400
_YEAR = 365 * _DAY


def _two(first: int, unit: str, second: int, lesser: str) -> str:
    return f"{first}{unit}{second}{lesser}" if second else f"{first}{unit}"


def human_duration(duration_s: float) -> str:
    """Format a duration with two or three significant digits; -1 s (clock skew) is ``0s``."""
    seconds = int(duration_s)
    if seconds < -1:
        return "<invalid>"
    if seconds < 0:
        return "0s"
    if seconds < 2 * _MINUTE:
        return f"{seconds}s"
    if seconds < 10 * _MINUTE:
        return _two(seconds // _MINUTE, "m", seconds % _MINUTE, "s")
    if seconds < 3 * _HOUR:
        return f"{seconds // _MINUTE}m"
    if seconds < 8 * _HOUR:
        return _two(seconds // _HOUR, "h", seconds % _HOUR // _MINUTE, "m")
    if seconds < 2 * _DAY:
        return f"{seconds // _HOUR}h"
    if seconds < 8 * _DAY:
        return _two(seconds // _DAY, "d", seconds % _DAY // _HOUR, "h")
    if seconds < 2 * _YEAR:
        return f"{seconds // _DAY}d"
    if seconds < 8 * _YEAR:
        return _two(seconds // _YEAR, "y", seconds % _YEAR // _DAY, "d")
    return f"{seconds // _YEAR}y"


def parse_time(text: Any) -> float | None:
    """Parse an RFC 3339 timestamp into unix seconds; return None if it is invalid."""
    if not isinstance(text, str) or not text:
        return None
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        return None
    if moment.tzinfo is None:
        moment = moment.replace(tzinfo=UTC)
    return moment.timestamp()


def since(text: Any, now_s: float) -> str:
    """Format the time elapsed since a timestamp; ``<unknown>`` if it is invalid."""
    moment_s = parse_time(text)
    return UNKNOWN if moment_s is None else human_duration(now_s - moment_s)


def age(obj: dict[str, Any], now_s: float) -> str:
    """Format the time elapsed since an object was created."""
    return since((obj.get("metadata") or {}).get("creationTimestamp"), now_s)
