"""Formatting of durations, crashes and Events that all parts of a report share. Pure."""

import re
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from kube_actors.chaos.judge.dependencies import Dependency
from kube_actors.chaos.plan import short_name
from kube_actors.chaos.record import Exit, Record
from kube_actors.checkers import ReadAudit
from kube_actors.serialization import printable

_LINES_MAX: Final = 100
_COLOURS: Final = re.compile(r"\x1b\[[0-9;]*[mK]")


def counted(count: int, noun: str) -> str:
    """Return a number with its noun, such as ``1 run`` or ``2 runs``."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def without_colours(line: str) -> str:
    """Remove the terminal's colour codes from a line of a log."""
    return _COLOURS.sub("", line)


def seconds(duration_s: float) -> str:
    """Format a duration, with a decimal only if it is short."""
    return f"{round(duration_s, 1 if duration_s < 10 else 0):g} s"


def describe_crash(crash: Exit) -> str:
    """Say which container crashed, how and when."""
    reason = "" if crash.reason in ("", "Error", "Completed") else f" ({crash.reason})"
    when = "before any fault" if crash.seen_s < 0 else f"at {seconds(crash.seen_s)}"
    return f"{crash.name} exited with code {crash.code}{reason} {when}"


def describe_dependency(dependency: Dependency) -> str:
    """Say how often a Service went down with another."""
    both = dependency.subject, dependency.needs
    subject, needs = (short_name(name, both) for name in both)
    count = f"{dependency.shared} of {counted(dependency.outages, 'outage')}"
    if dependency.shared == dependency.outages:
        return f"{subject} is down whenever {needs} is ({count})"
    return f"{subject} is sometimes down when {needs} is ({count})"


def last_lines(crash: Exit) -> str:
    """Quote the end of a container's log, or return ""."""
    quoted = " | ".join(printable(line.strip()) for line in crash.lines)
    return quoted and f"its last lines: {quoted}"


def event_lines(record: Record) -> list[tuple[float, str, str]]:
    """Return (time, object, text) of each Warning, and of each Event since time 0.

    If there are too many lines, Warnings are kept first, and then the earliest.
    """
    found = []
    for event in record.objects.get("events", ()):
        stamp = event.get("lastTimestamp") or event["metadata"]["creationTimestamp"]
        time_s = datetime.fromisoformat(stamp).timestamp() - record.epoch_s
        about = event["involvedObject"]
        if (is_warning := event.get("type") == "Warning") or time_s > -1:
            count = f" ({event['count']} times)" if event.get("count", 1) > 1 else ""
            text = f"{'Warning ' if is_warning else ''}{event.get('reason', '')}{count}"
            name = f"{about.get('kind', '').lower()}/{about.get('name', '')}"
            found.append((not is_warning, time_s, name, f"{text}: {event.get('message', '')}"))
    return sorted(line[1:] for line in sorted(found)[:_LINES_MAX])


def describe_reads(audits: Sequence[ReadAudit]) -> str:
    """Say how many values were read stale, and how many were read and later gone; "" if none."""
    delays_s = [delay_s for audit in audits for delay_s in audit.stale_s.values()]
    vanished, parts = [value for audit in audits for value in audit.vanished], []
    if delays_s:
        count = f"{len(delays_s):,} value{' was' if len(delays_s) == 1 else 's were'}"
        parts.append(f"{count} stale, for up to {seconds(max(delays_s))}")
    if vanished:
        count = (
            f"{len(vanished):,} unacknowledged value{' was' if len(vanished) == 1 else 's were'}"
        )
        parts.append(f"{count} read and then gone, such as {vanished[0]}")
    return "; ".join(parts)
