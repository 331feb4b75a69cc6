"""Finds when each member had a Raft role, was down or was paused, from a run's recording.

It also finds how each member's commit index advanced.
"""

import re
from collections.abc import Iterator

from attrs import frozen

from kube_actors.campaign.recording import RecordedEvent, Recording

NUMBERED = re.compile(r"(.*?)[ /-]?(\d*)\Z", re.DOTALL)

ENDS = {"crash": ("role", "pause"), "restart": ("down",), "pause": (), "resume": ("pause",)}
BEGINS = {"crash": "down", "pause": "pause"}


@frozen
class Span:
    """An interval in which one member or actor (a lane) had a Raft role, was down or was paused.

    ``kind`` is ``role``, ``down`` or ``pause``. For a role, ``text`` is its name and ``term`` is
    the Raft term, if that was recorded.
    """

    lane: str
    kind: str
    begin_s: float
    end_s: float
    text: str = ""
    term: int = 0


def lanes_in_order(recording: Recording) -> list[str]:
    """Order the timeline's rows: those with Raft roles first, and ``n1``, ``n2``… together."""
    with_roles = {event.lane for event in recording.events if event.kind == "role"}
    groups: dict[str, int] = {}
    sort_keys: dict[str, tuple[bool, int, int]] = {}
    for lane in recording.lanes:
        match = NUMBERED.match(lane)
        name, number = match.groups() if match else (lane, "")
        group = groups.setdefault(name, len(groups))
        sort_keys[lane] = (lane not in with_roles, group, int(number[:18] or 0))
    return sorted(recording.lanes, key=sort_keys.__getitem__)


def in_time(recording: Recording) -> list[RecordedEvent]:
    """Return the events sorted by time; simultaneous events keep their recorded order."""
    return sorted(recording.events, key=lambda event: event.time_s)


def spans(recording: Recording) -> list[Span]:
    """Return each period in which a member had a Raft role, was down or was paused.

    The periods are ordered by start time. One that never ended lasts until the end of the
    recording.
    """
    open_spans: dict[tuple[str, str], RecordedEvent] = {}
    closed_spans: list[Span] = []

    def close(lane: str, kind: str, end_s: float) -> None:
        start_event = open_spans.pop((lane, kind), None)
        if start_event is not None:
            closed_spans.append(_span(start_event, kind, end_s))

    for event in in_time(recording):
        if event.kind == "role":
            close(event.lane, "role", event.time_s)
            close(event.lane, "down", event.time_s)
            open_spans[event.lane, "role"] = event
            continue
        for kind in ENDS.get(event.kind, ()):
            close(event.lane, kind, event.time_s)
        if event.kind in BEGINS:
            open_spans.setdefault((event.lane, BEGINS[event.kind]), event)
    end_s = recording.end_s
    for lane, kind in list(open_spans):
        close(lane, kind, end_s)
    return sorted(closed_spans, key=lambda span: (span.begin_s, span.end_s))


def _span(start_event: RecordedEvent, kind: str, end_s: float) -> Span:
    term = start_event.data.get("term", 0)
    return Span(
        start_event.lane,
        kind,
        start_event.time_s,
        end_s,
        start_event.text,
        term if isinstance(term, int) else 0,
    )


def commits(recording: Recording) -> Iterator[tuple[str, float, int]]:
    """Return each change of a member's Raft commit index, as (member, time, index)."""
    for event in in_time(recording):
        index = event.data.get("index")
        if event.kind == "commit" and isinstance(index, int):
            yield event.lane, event.time_s, index
