"""Unix seconds to and from the API's text forms of a moment (RFC 3339, UTC). Pure."""

from datetime import UTC, datetime
from functools import lru_cache


def format_timestamp(moment: float) -> str:
    """Format unix seconds as a metav1.Time: ``2026-01-01T00:00:00Z``."""
    return _second(int(moment))


@lru_cache(maxsize=64)
def _second(moment: int) -> str:
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def format_micro_timestamp(moment: float) -> str:
    """Format unix seconds as a metav1.MicroTime: ``2026-01-01T00:00:00.000000Z``."""
    return datetime.fromtimestamp(moment, UTC).isoformat("T", "microseconds")[:26] + "Z"


def format_log_timestamp(moment: float) -> str:
    """Format unix seconds for a container log line: ``2026-01-01T00:00:00.000000000Z``."""
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f000Z")


def parse_timestamp(text: str | None) -> float:
    """Parse an RFC 3339 UTC timestamp to unix seconds; return 0.0 for None or ""."""
    if not text:
        return 0.0
    seconds, _, fraction = text.rstrip("Z").partition(".")
    moment = datetime.fromisoformat(seconds).replace(tzinfo=UTC).timestamp()
    return moment + (float(f"0.{fraction}") if fraction else 0.0)
