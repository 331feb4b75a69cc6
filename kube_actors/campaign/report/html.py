"""Renders one run as a self-contained HTML file, in which recorded strings cannot inject markup.

The page is assembled from the files in ``assets``. The recording is embedded as JSON with every
``<`` escaped, and the page only ever draws its strings or inserts them as text.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.campaign.recording import FATES, Recording
from kube_actors.campaign.report.opening import choose_opening
from kube_actors.campaign.report.spans import commits, in_time, lanes_in_order, spans
from kube_actors.campaign.report.templates import render_template

SCRIPTS = (
    "data.js",
    "colours.js",
    "layout.js",
    "drawing.js",
    "disks.js",
    "timeline.js",
    "table.js",
    "page.js",
)


def render(
    recording: Recording,
    *,
    title: str,
    command: str,
    logs: Mapping[str, Sequence[tuple[int, str, bool]]] | None = None,
    opens_at_fault: bool = False,
) -> str:
    """Render a run as HTML. ``command`` is the command that replays it.

    ``logs`` has (index, entry, is committed) for a part of each node's log, to show as a grid.
    With ``opens_at_fault``, the timeline opens at the faults that led to the violation.
    """
    payload = _payload(recording, title=title, command=command)
    if opens_at_fault:
        payload["opening"] = choose_opening(recording)
    if logs:
        payload["logs"] = list(logs.items())
    return render_template("run.html", title=title, scripts=SCRIPTS, data=payload)


def _payload(recording: Recording, *, title: str, command: str) -> dict[str, Any]:
    """Return the JSON data from which a run's HTML page draws its timeline.

    Lanes, and the kinds and texts of messages, are listed once and referred to by index.
    """
    end_s = recording.end_s
    lanes = {lane: index for index, lane in enumerate(lanes_in_order(recording))}
    kinds: dict[str, int] = {}
    texts: dict[str, int] = {}
    messages = [
        [
            message.step,
            message.sent_s,
            lanes[message.source],
            lanes[message.target],
            message.received_s,
            kinds.setdefault(message.kind, len(kinds)),
            texts.setdefault(message.text, len(texts)),
            FATES.index(message.fate),
        ]
        for message in sorted(recording.messages, key=lambda message: message.sent_s)
    ]
    return {
        "title": title,
        "command": command,
        "scenario": recording.scenario,
        "seed": recording.seed,
        "end": end_s,
        "lanes": list(lanes),
        "kinds": list(kinds),
        "texts": list(texts),
        "messages": messages,
        "events": [
            [event.step, event.time_s, lanes[event.lane], event.kind, event.text, dict(event.data)]
            for event in in_time(recording)
        ],
        "spans": [
            [lanes[span.lane], span.kind, span.begin_s, span.end_s, span.text, span.term]
            for span in spans(recording)
        ],
        "commits": [[lanes[lane], time_s, index] for lane, time_s, index in commits(recording)],
        "windows": [
            [
                [lanes[lane] for lane in window.lanes],
                window.begin_s,
                window.end_s,
                window.verb,
                window.text,
            ]
            for window in recording.windows
            if window.begin_s <= end_s
        ],
        "violations": [
            [
                violation.step,
                violation.time_s,
                lanes.get(violation.lane, -1),
                violation.property,
                violation.text,
            ]
            for violation in sorted(recording.violations, key=lambda violation: violation.time_s)
        ],
    }
