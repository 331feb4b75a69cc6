"""CEL timestamps and durations, with nanosecond precision as in protobuf.

Strings are parsed and formatted as in Go. Time zone names are looked up in the system's database;
nothing else here touches the machine, and no clock is read.
"""

import re
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo

from kube_actors._base.frozen import frozen
from kube_actors.api.cel.errors import EvaluationError
from kube_actors.serialization import go_duration_ns

_SECOND = 10**9
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FIRST_S = int((datetime(1, 1, 1, tzinfo=UTC) - _EPOCH).total_seconds())
_LAST_S = int((datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC) - _EPOCH).total_seconds())
_DURATION_MAX = 2**63 - 1


def _fraction(nanos: int) -> str:
    return f".{nanos:09d}".rstrip("0") if nanos else ""


@frozen(order=True)
class Duration:
    """A duration in nanoseconds. Go holds it in 64 bits, about 292 years either way."""

    nanos: int

    def __attrs_post_init__(self) -> None:
        if abs(self.nanos) > _DURATION_MAX:
            raise EvaluationError("duration overflow")

    def __str__(self) -> str:
        seconds, nanos = divmod(abs(self.nanos), _SECOND)
        return f"{'-' if self.nanos < 0 else ''}{seconds}{_fraction(nanos)}s"


@frozen(order=True)
class Timestamp:
    """A timestamp in nanoseconds since 1970 UTC, within the years 1 to 9999."""

    nanos: int

    def __attrs_post_init__(self) -> None:
        if not _FIRST_S <= self.nanos // _SECOND <= _LAST_S:
            raise EvaluationError("timestamp overflow")

    def __str__(self) -> str:
        seconds, nanos = divmod(self.nanos, _SECOND)
        moment = _EPOCH + timedelta(seconds=seconds)
        return f"{moment.replace(tzinfo=None).isoformat()}{_fraction(nanos)}Z"


_TIMESTAMP = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2})"
    r"(?:[.,]([0-9]+))?(Z|[+-][0-9]{2}:[0-9]{2})\Z"
)
_TEXT_CHARS_MAX = 100


def duration(text: str) -> Duration:
    """Parse a duration such as ``1h30m`` like Go's ``time.ParseDuration``; raises ValueError."""
    nanos = go_duration_ns(text)
    if abs(nanos) > _DURATION_MAX:
        raise ValueError(f"invalid duration {text}")
    return Duration(nanos)


def timestamp(text: str) -> Timestamp:
    """Parse an RFC 3339 timestamp with any number of fractional digits. Raises ``ValueError``."""
    match = _TIMESTAMP.match(text) if len(text) <= _TEXT_CHARS_MAX else None
    if match is None:
        raise ValueError(f"invalid timestamp {text[:_TEXT_CHARS_MAX]}")
    zone = "+00:00" if match[3] == "Z" else match[3]
    if int(zone[1:3]) > 23 or int(zone[4:]) > 59:
        raise ValueError(f"invalid timestamp {text}")
    offset_s = (int(zone[1:3]) * 60 + int(zone[4:])) * 60 * (-1 if zone[0] == "-" else 1)
    moment = datetime.fromisoformat(match[1]).replace(tzinfo=UTC)
    since = moment - _EPOCH
    seconds = since.days * 86400 + since.seconds - offset_s
    return Timestamp(seconds * _SECOND + int((match[2] or "0")[:9].ljust(9, "0")))


_OFFSET = re.compile(r"([+-]?)([0-9]{1,2}):([0-9]{1,2})\Z")


def _zone(name: str) -> tzinfo:
    match = _OFFSET.match(name)
    if match is not None:
        if int(match[3]) > 59:
            raise EvaluationError(f"timezone offset minutes out of range [0, 59]: {name}")
        length = timedelta(hours=int(match[2]), minutes=int(match[3]))
        if length < timedelta(days=1):
            return timezone(-length if match[1] == "-" else length)
    if name in ("", "UTC"):
        return UTC
    try:
        return ZoneInfo(name)
    except ValueError, OSError, LookupError:
        # The name is not a valid key of the database, or is not in it.
        raise EvaluationError(f"unknown time zone {name}") from None


def calendar(moment: Timestamp, zone: str = "UTC") -> datetime:
    """Convert a CEL timestamp to a ``datetime`` in a time zone, dropping fractions of a second.

    Raises ``EvaluationError`` for an unknown zone.
    """
    try:
        return (_EPOCH + timedelta(seconds=moment.nanos // _SECOND)).astimezone(_zone(zone))
    except OverflowError:
        raise EvaluationError("timestamp overflow") from None
