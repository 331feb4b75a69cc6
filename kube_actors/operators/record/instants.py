"""Parses timestamps in any common format to Unix time. Pure."""

import re
from contextlib import suppress
from datetime import datetime

from kube_actors.operators.record.events import State

UNIX_TIME = r"\b1[7-9]\d{8}(?:(?:\d{3}){1,3}|\.\d+)?\b"
"""Matches a Unix time in seconds, or in milli-, micro- or nanoseconds.

A match may also be some other large number, such as a size in bytes.
"""
NEAR_S = 41 * 3600
"""A timestamp within this distance of a run's clock counts as generated during the run.

This is far longer than a run, and is no usual lifetime, so no expiry date lies at the border.
"""

_UNIX_TIME = re.compile(UNIX_TIME)
_CIVIL_TIME = re.compile(
    r"(\d{4})[-/]?(\d\d)[-/]?(\d\d)[-tT ]?(\d\d):?(\d\d):?(\d\d)(?:[.,]\d+)?"
    r" ?(?:([+-]\d\d):?(\d\d))?"
)
_HTTP_TIME = re.compile(r"\w{3}, (\d\d) (\w{3}) (\d{4}) (.{8})")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


def unix_seconds(text: str) -> int | None:
    """Read a number that may be a Unix time, as whole seconds."""
    return int(text[:10]) if _UNIX_TIME.fullmatch(text) else None


def instant_of(time: str) -> int | None:
    """Read a timestamp as whole seconds of Unix time. A timestamp without a zone is in UTC."""
    if (seconds := unix_seconds(time)) is not None:
        return seconds
    with suppress(ValueError):
        if http := _HTTP_TIME.match(time):
            time = f"{http[3]}-{_MONTHS.index(http[2]) + 1:02}-{http[1]} {http[4]}"
        if civil := _CIVIL_TIME.match(time):
            text = "{}-{}-{}T{}:{}:{}{}:{}".format(
                *civil.groups()[:6], civil[7] or "+00", civil[8] or "00"
            )
            return int(datetime.fromisoformat(text).timestamp())
    return None


def clock_of(objects: State) -> int | None:
    """Estimate the cluster's current Unix time from the creation time of its youngest object."""
    times = (obj.get("metadata", {}).get("creationTimestamp") or "" for obj in objects.values())
    return instant_of(max(times, default=""))
