"""Renders one run as a self-contained HTML file, in which recorded strings cannot inject markup.

The page is assembled from the files in ``assets``. The recording is embedded as JSON with every
``<`` escaped, and the page only ever draws its strings or inserts them as text.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.simulation.recording import Recording
from kube_actors.simulation.report.spans import commits, lanes_in_order, spans
from kube_actors.simulation.report.templates import render_template

__all__ = ["render"]

SCRIPTS = ("data.js", "colours.js", "layout.js", "drawing.js", "timeline.js", "table.js", "page.js")
FATES = ("delivered", "lost", "cut", "duplicate")


def render(
    recording: Recording,
    *,
    title: str,
    command: str,
    logs: Mapping[str, Sequence[tuple[int, str, bool]]] | None = None,
) -> str:
    """Render a run as HTML. ``command`` is the command that replays it.

    ``logs`` has (index, entry, is committed) for a part of each node's log, to show as a grid.
    """
    payload = _payload(recording, title=title, command=command)
    if logs:
        payload["logs"] = list(logs.items())
    return render_template("run.html", title=title, scripts=SCRIPTS, data=payload)


def _payload(recording: Recording, *, title: str, command: str) -> dict[str, Any]:
    """Everything the page draws; lanes, kinds and texts are named by their numbers."""
    end_s = recording.end_s
    lanes = {lane: i for i, lane in enumerate(lanes_in_order(recording))}
    kinds: dict[str, int] = {}
    texts: dict[str, int] = {}
    messages = [
        [
            m.step,
            m.sent_s,
            lanes[m.source],
            lanes[m.target],
            m.received_s,
            kinds.setdefault(m.kind, len(kinds)),
            texts.setdefault(m.text, len(texts)),
            FATES.index(m.fate),
        ]
        for m in sorted(recording.messages, key=lambda m: m.sent_s)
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
            [e.step, e.time_s, lanes[e.lane], e.kind, e.text, dict(e.data)]
            for e in sorted(recording.events, key=lambda e: e.time_s)
        ],
        "spans": [
            [lanes[s.lane], s.kind, s.begin_s, s.end_s, s.text, s.term] for s in spans(recording)
        ],
        "commits": [[lanes[lane], time_s, index] for lane, time_s, index in commits(recording)],
        "windows": [
            [[lanes[lane] for lane in w.lanes], w.begin_s, w.end_s, w.verb, w.text]
            for w in recording.windows
            if w.begin_s <= end_s
        ],
        "violations": [
            [v.step, v.time_s, lanes.get(v.lane, -1), v.property, v.text]
            for v in sorted(recording.violations, key=lambda v: v.time_s)
        ],
    }
