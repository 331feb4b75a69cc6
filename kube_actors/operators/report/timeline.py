"""One timeline of a run's requests, changes, faults and log lines. Pure."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from kube_actors.campaign import Recording
from kube_actors.campaign.redaction import truncated
from kube_actors.faults import Traced
from kube_actors.operators.judge import JudgedRecord
from kube_actors.operators.record.events import Change, Injected, LogLine, Remark, Started
from kube_actors.operators.record.fields import differing, fields_of
from kube_actors.operators.record.logs import readable
from kube_actors.operators.record.record import OperatorRecord, key_of, written
from kube_actors.operators.report.wording import describe

_FIELDS_MAX = 12


class Entry(NamedTuple):
    """One row of the timeline: a request, change, remark or log line, repeated ``times`` times."""

    at_s: float
    step: int
    what: Traced | Change | Remark | LogLine
    times: int = 1


def entries_of(record: OperatorRecord) -> list[Entry]:
    """Merge the operator's log with the operator's recorded events, and collapse repeats."""
    resources = written(record) | {key_of(line).resource for line in record.lines}
    entries: list[Entry] = []
    for entry in _merged(record):
        event = entry.what
        if isinstance(event, Change) and event.key.resource not in resources:
            continue
        if isinstance(event, Traced) and (
            event.fault or not event.resource or event.event == "BOOKMARK"
        ):
            continue
        if entries and _identity(entries[-1].what) == _identity(event):
            entries[-1] = entries[-1]._replace(times=entries[-1].times + 1)
        else:
            entries.append(entry)
    return entries


def changed_fields(change: Change) -> list[tuple[str, Any, Any]]:
    """Return the path, old and new value of each changed field, with metadata last."""
    old, new = dict(fields_of(change.before)), dict(fields_of(change.after))
    return [(path, _short(old.get(path)), _short(new.get(path))) for path in differing(old, new)]


def recording_of(record: JudgedRecord, divergence: Change | None = None) -> Recording:
    """Convert a run's record to the format of the HTML timeline and the Perfetto trace."""
    recording = Recording("operator test", record.seed)
    recording.lane("user", "operator", "API", "store")
    for number, (at_s, _, event, _) in enumerate(_merged(record)):
        if isinstance(event, LogLine):
            recording.event(number, at_s, "operator", "log", readable(event.text))
        elif isinstance(event, Traced):
            source, target = ("API", "operator") if event.event else ("operator", "API")
            kind = event.fault or event.event or event.verb
            if event.event != "BOOKMARK":
                recording.message(number, at_s, source, target, at_s, kind, str(event))
        elif isinstance(event, Change):
            recording.event(number, at_s, "store", "commit", str(event.key), index=event.revision)
            kind = "divergence" if event == divergence else "object"
            recording.event(number, at_s, "store", kind, f"{event.key}: {_summary(event)}")
        elif isinstance(event, Injected):
            recording.window("operator", at_s, at_s, event.fault, event.detail)
        elif event.who == "operator":
            kind = "restart" if isinstance(event, Started) else "crash"
            recording.event(number, at_s, "operator", kind, event.text)
        else:
            recording.event(number, at_s, "user", "note", event.text)
    for invariant, symptom in record.symptoms.items():
        recording.violation(
            len(record.moments), recording.end_s, "operator", invariant, describe(symptom)
        )
    return recording


def _merged(record: OperatorRecord) -> Iterator[Entry]:
    """Interleave the log lines with the other events, in the order in which they happened."""
    lines = record.output[::-1]
    step = 0
    for position, moment in enumerate(record.moments):
        while lines and lines[-1].position <= position:
            line = lines.pop()
            yield Entry(line.at_s, step, line)
        yield Entry(*moment)
        step = moment.step
    yield from (Entry(line.at_s, step, line) for line in reversed(lines))


def _identity(event: Traced | Change | Remark | LogLine) -> object:
    if isinstance(event, Traced) and event.code:
        return event.about, event.code
    return event.text if isinstance(event, LogLine) else id(event)


def _summary(change: Change) -> str:
    if change.before is None or change.after is None:
        return "deleted" if change.before else "created"
    fields = changed_fields(change)[:_FIELDS_MAX]
    return "; ".join(f"{path} {old!r} → {new!r}" for path, old, new in fields)


def _short(value: Any) -> Any:
    return truncated(value) if isinstance(value, str) else value
