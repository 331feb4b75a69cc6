"""Converts a recording to a trace that ui.perfetto.dev and chrome://tracing can open.

The format is Chrome's trace-event JSON. Each lane is a thread with its roles as slices; a second
thread beside it has a short slice for each message sent and received, tied by flow arrows; faults
are asynchronous slices, commits counters, and violations instants across everything. The trace's
clock is the simulated time in microseconds.
"""

import json
from collections.abc import Iterator
from typing import Any

from kube_actors.campaign.recording import Recording
from kube_actors.campaign.report.spans import commits, lanes_in_order, spans

PROCESS = 1
MARKS = ("role", "commit")
SLICE_US = 0.5

TraceEvent = dict[str, Any]


def render(recording: Recording) -> str:
    """Return a recording as a Chrome trace in JSON.

    The events that name the threads come first, and the others follow in order of time.
    """
    names = list(_name_events(recording))
    events = [
        *_spans(recording),
        *_instants_and_counters(recording),
        *_messages(recording),
        *_windows(recording),
        *_violations(recording),
    ]
    events.sort(key=lambda event: event["ts"])
    run_info = {"scenario": recording.scenario, "seed": recording.seed}
    trace = {"traceEvents": [*names, *events], "displayTimeUnit": "ms", "otherData": run_info}
    return json.dumps(trace, separators=(",", ":"), allow_nan=False)


def _us(time_s: float) -> float:
    return round(time_s * 1e6, 3)


def _thread_ids(recording: Recording) -> dict[str, int]:
    return {lane: 10 * (index + 1) for index, lane in enumerate(lanes_in_order(recording))}


def _event(phase: str, name: str, category: str, time_s: float, thread: int) -> TraceEvent:
    return {
        "ph": phase,
        "name": name,
        "cat": category,
        "ts": _us(time_s),
        "pid": PROCESS,
        "tid": thread,
    }


def _name_events(recording: Recording) -> Iterator[TraceEvent]:
    title = f"{recording.scenario} seed {recording.seed}".strip()
    yield _metadata("process_name", 0, {"name": title})
    for lane, thread in _thread_ids(recording).items():
        for offset, name in ((0, lane), (1, f"{lane} messages")):
            yield _metadata("thread_name", thread + offset, {"name": name})
            yield _metadata("thread_sort_index", thread + offset, {"sort_index": thread + offset})


def _metadata(name: str, thread: int, arguments: dict[str, object]) -> TraceEvent:
    return {"ph": "M", "name": name, "pid": PROCESS, "tid": thread, "args": arguments}


def _spans(recording: Recording) -> Iterator[TraceEvent]:
    threads = _thread_ids(recording)
    for span in spans(recording):
        thread = threads[span.lane]
        if span.kind == "pause":
            yield from _asynchronous("paused", "pause", thread, span.begin_s, span.end_s, {})
            continue
        name = f"{span.text}, term {span.term}" if span.kind == "role" else "down"
        yield _event("X", name, span.kind, span.begin_s, thread) | {
            "dur": max(0.0, round(_us(span.end_s) - _us(span.begin_s), 3)),
            "args": {"term": span.term},
        }


def _asynchronous(
    name: str, category: str, thread: int, begin_s: float, end_s: float, arguments: dict[str, Any]
) -> Iterator[TraceEvent]:
    identity = {"id": f"{category}-{name}-{thread}-{begin_s!r}"}
    yield _event("b", name, category, begin_s, thread) | identity | {"args": arguments}
    yield _event("e", name, category, end_s, thread) | identity


def _instants_and_counters(recording: Recording) -> Iterator[TraceEvent]:
    threads = _thread_ids(recording)
    for event in recording.events:
        if event.kind not in MARKS:
            name = f"{event.kind} {event.text}".strip()
            arguments = {"step": event.step, **event.data}
            yield _event("i", name, event.kind, event.time_s, threads[event.lane]) | {
                "s": "t",
                "args": arguments,
            }
    for lane, time_s, index in commits(recording):
        yield _event("C", f"commit {lane}", "commit", time_s, threads[lane]) | {
            "args": {"index": index}
        }


def _messages(recording: Recording) -> Iterator[TraceEvent]:
    """Yield trace events for each message: slices for sending and receiving, and an arrow.

    An arrow attaches to the slice that encloses its time, and a simulation sends many messages at
    one instant. So a thread's messages are spread a microsecond apart; ``time_s`` is the true time.
    """
    threads = _thread_ids(recording)
    messages = recording.messages
    ends = [(message.sent_s, number, False) for number, message in enumerate(messages)]
    ends += [
        (message.received_s, number, True)
        for number, message in enumerate(messages)
        if message.received_s is not None
    ]
    next_free_us: dict[int, float] = {}
    sent_us: dict[int, float] = {}
    for time_s, number, is_receipt in sorted(ends):
        message = messages[number]
        thread = threads[message.target if is_receipt else message.source] + 1
        at_us = max(_us(time_s), next_free_us.get(thread, 0.0), sent_us.get(number, 0.0))
        next_free_us[thread] = sent_us[number] = round(at_us + 2 * SLICE_US, 3)
        name = message.kind if message.fate == "delivered" else f"{message.kind} ({message.fate})"
        name += f" from {message.source}" if is_receipt else f" to {message.target}"
        arguments = {
            "text": message.text,
            "fate": message.fate,
            "step": message.step,
            "time_s": time_s,
        }
        message_slice = _event("X", name, "received" if is_receipt else "sent", time_s, thread)
        yield message_slice | {"ts": at_us, "dur": SLICE_US, "args": arguments}
        if message.received_s is not None:
            flow = _event("f" if is_receipt else "s", message.kind, "message", time_s, thread)
            yield flow | {"ts": at_us, "id": number} | ({"bp": "e"} if is_receipt else {})


def _windows(recording: Recording) -> Iterator[TraceEvent]:
    threads = _thread_ids(recording)
    last_s = recording.end_s
    for window in recording.windows:
        if window.begin_s > last_s:
            continue
        end_s = last_s if window.end_s is None else min(window.end_s, last_s)
        for lane in window.lanes:
            arguments = {"text": window.text}
            yield from _asynchronous(
                window.verb, "fault", threads[lane], window.begin_s, end_s, arguments
            )


def _violations(recording: Recording) -> Iterator[TraceEvent]:
    threads = _thread_ids(recording)
    for violation in recording.violations:
        thread = threads.get(violation.lane, 0)
        name = f"VIOLATED {violation.property}"
        yield _event("i", name, "violation", violation.time_s, thread) | {
            "s": "g",
            "args": {"text": violation.text, "step": violation.step},
        }
