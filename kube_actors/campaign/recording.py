"""The recording of a run, from which reports are made.

A lane is the timeline of one member, client or actor. A recording has four lists: events on lanes,
messages between lanes, periods with faults, and violations. Any simulation can write a recording.
It is stored as JSON lines; an invalid line is rejected with its number.
"""

import json
from collections.abc import Iterable, Mapping
from typing import Any, Literal, cast, get_args

from attrs import evolve, field, frozen

from kube_actors._base.invariants import Violation
from kube_actors.serialization import (
    InputError,
    Malformed,
    StrictConverter,
    decode_text,
    parse_json,
    shown,
)

Datum = int | float | str | bool
FORMAT = 1
Fate = Literal["delivered", "lost", "cut", "duplicate"]
FATES: tuple[str, ...] = get_args(Fate)
_CONVERTER = StrictConverter(complete=True)


class RecordingError(ValueError):
    """An invalid line in a recording's JSON lines file. ``line`` counts from 1."""

    def __init__(self, line: int, text: str) -> None:
        super().__init__(f"line {line}: {text}")
        self.line = line
        self.text = text


@frozen
class RecordedEvent:
    """An event on one lane: the timeline of one member, client or actor.

    Kinds with a meaning to reports: ``role`` (``text`` is follower, candidate or leader; ``data``
    has ``term``), ``commit`` (``data`` has ``index``), ``apply``, ``crash``, ``restart``,
    ``pause``, ``resume``, ``operation``, ``object``, ``note``. Others are shown as they are.

    A ``write`` has ``ended_s`` and a ``fate``: ``durable``, ``kept`` (by a power loss, without
    ``on_durable``), ``lost``, ``wiped`` (durable until the disk was lost) or ``unsynced``. A
    ``lost`` event names the records that a crash or a wipe destroyed. After a crash it also has the
    time of the oldest lost write (``since_s``), and the number of messages and replies sent since
    (``outputs``), each of which has an ``unsynced`` event.
    """

    step: int
    time_s: float
    lane: str
    kind: str
    text: str = ""
    data: Mapping[str, Datum] = field(factory=dict)


@frozen
class RecordedMessage:
    """A message between two members, clients or actors; ``received_s`` is None if it never arrived.

    ``fate`` is ``delivered``, ``lost`` (chance), ``cut`` (a partition) or ``duplicate`` (a second
    delivery of what was already sent).
    """

    step: int
    sent_s: float
    source: str
    target: str
    received_s: float | None
    kind: str
    text: str = ""
    fate: Fate = "delivered"


@frozen
class RecordedWindow:
    """A period in which a fault affected some members or clients.

    ``end_s`` is None if the fault has not ended.
    """

    lanes: tuple[str, ...]
    begin_s: float
    end_s: float | None
    verb: str
    text: str = ""


@frozen
class RecordedViolation:
    """A violated invariant. ``lane`` is the member, client or actor at fault, or "" if unknown."""

    step: int
    time_s: float
    lane: str
    property: str
    text: str = ""


class Recording:
    """The recorded events of one run, each on a lane: the timeline of one member, client or actor.

    ``lanes`` is in the order of first use.
    """

    def __init__(self, scenario: str = "", seed: int = 0) -> None:
        self.scenario = scenario
        self.seed = seed
        self.lanes: dict[str, None] = {}
        self.events: list[RecordedEvent] = []
        self.messages: list[RecordedMessage] = []
        self.windows: list[RecordedWindow] = []
        self.violations: list[RecordedViolation] = []

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Recording) and vars(self) == vars(other)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return (
            f"Recording({self.scenario!r}, seed={self.seed}, events={len(self.events)}, "
            f"messages={len(self.messages)}, windows={len(self.windows)}, "
            f"violations={len(self.violations)})"
        )

    def lane(self, *names: str) -> None:
        """Declare a participant's timeline before it has events, to fix the display order."""
        for name in names:
            self.lanes.setdefault(name)

    def event(
        self, step: int, time_s: float, lane: str, kind: str, text: str = "", **data: Datum
    ) -> None:
        """Record one event; the keyword arguments become its ``data``."""
        self.lanes.setdefault(lane)
        self.events.append(RecordedEvent(step, time_s, lane, kind, text, data))

    def message(
        self,
        step: int,
        sent_s: float,
        source: str,
        target: str,
        received_s: float | None,
        kind: str,
        text: str = "",
        fate: str = "delivered",
    ) -> None:
        """Record a message from ``source`` to ``target``, once it has been delivered or lost."""
        assert fate in FATES, f"{fate!r} is not one of {FATES}"
        self.lanes.setdefault(source)
        self.lanes.setdefault(target)
        typed_fate = cast(Fate, fate)
        self.messages.append(
            RecordedMessage(step, sent_s, source, target, received_s, kind, text, typed_fate)
        )

    def window(
        self,
        lanes: str | Iterable[str],
        begin_s: float,
        end_s: float | None,
        verb: str,
        text: str = "",
    ) -> int:
        """Record the period during which a fault was active.

        If the fault's end is not yet known, pass the returned value to ``close_window`` later.
        """
        names = (lanes,) if isinstance(lanes, str) else tuple(lanes)
        self.lane(*names)
        self.windows.append(RecordedWindow(names, begin_s, end_s, verb, text))
        return len(self.windows) - 1

    def close_window(self, window: int, end_s: float) -> None:
        """Set the end time of a fault that ``window`` recorded before it had ended."""
        self.windows[window] = evolve(self.windows[window], end_s=end_s)

    def violation(self, step: int, time_s: float, lane: str, property: str, text: str = "") -> None:
        """Record a violated invariant."""
        if lane:
            self.lanes.setdefault(lane)
        self.violations.append(RecordedViolation(step, time_s, lane, property, text))

    def add_violation(self, found: Violation) -> None:
        """Record a checker's violation, on the timeline of the member or object that it names."""
        self.violation(found.step, found.time_s, found.object, found.invariant, found.text)

    @property
    def end_s(self) -> float:
        """The time of the last event, sent message or violation.

        The times of faults are used only if the recording has nothing else, because a fault may be
        scheduled for after the run's end.
        """
        times = [event.time_s for event in self.events]
        times += [message.sent_s for message in self.messages]
        times += [violation.time_s for violation in self.violations]
        if not times:
            times = [
                window.begin_s if window.end_s is None else window.end_s for window in self.windows
            ]
        return max(times, default=0.0)

    def to_json_lines(self) -> str:
        """Write a header line, and then a line for each event, message, fault and violation."""
        header = _Header(FORMAT, self.scenario, self.seed, tuple(self.lanes))
        lines = [_encode(_CONVERTER.write(header))]
        for record_type, records in self._records():
            lines += [
                _encode({"record": record_type, **_CONVERTER.write(record)}) for record in records
            ]
        return "".join(line + "\n" for line in lines)

    @classmethod
    def from_json_lines(cls, text: str | bytes) -> "Recording":
        """Read what ``to_json_lines`` wrote. Raises RecordingError naming the line."""
        number = 1
        try:
            header_line, *lines = decode_text(text).split("\n")
            recording = cls._from_header(_decode(header_line))
            records_by_type = dict(recording._records())
            for number, line in enumerate(lines, start=2):  # noqa: B007 - used in the error
                if line.strip():
                    record_type, record = _read_record(_decode(line))
                    records_by_type[record_type].append(record)
        except InputError as error:
            raise RecordingError(error.line, error.problem) from None
        except Malformed as error:
            raise RecordingError(number, str(error)) from None
        return recording

    @classmethod
    def _from_header(cls, header: dict[str, Any]) -> "Recording":
        """Create an empty recording from its header. Raises Malformed for an unknown format."""
        version = header.get("recording")
        if isinstance(version, int) and version > FORMAT:
            text = f"recording format version {version}; this release reads up to {FORMAT}"
            raise Malformed("", f"{text}: upgrade kube_actors")
        if version != FORMAT:
            raise Malformed("", f'not the header of a recording ("recording": {FORMAT})')
        parsed = _CONVERTER.read(_Header, header)
        recording = cls(parsed.scenario, parsed.seed)
        recording.lane(*parsed.lanes)
        return recording

    def _records(self) -> tuple[tuple[str, list[Any]], ...]:
        return (
            ("event", self.events),
            ("message", self.messages),
            ("window", self.windows),
            ("violation", self.violations),
        )


@frozen
class _Header:
    """The first line of a recording: its format version, and its timelines (lanes) in order."""

    recording: int
    scenario: str
    seed: int
    lanes: tuple[str, ...]


RECORDS: dict[str, type[Any]] = {
    "event": RecordedEvent,
    "message": RecordedMessage,
    "window": RecordedWindow,
    "violation": RecordedViolation,
}


def _encode(value: Mapping[str, object]) -> str:
    return json.dumps(value, separators=(",", ":"), allow_nan=False)


def _decode(line: str) -> dict[str, Any]:
    value = parse_json(line)
    if not isinstance(value, dict):
        raise Malformed("", f"expected an object, got {shown(value)}")
    return value


def _read_record(record: dict[str, Any]) -> tuple[str, Any]:
    record_type = record.pop("record", None)
    if not isinstance(record_type, str) or record_type not in RECORDS:
        raise Malformed("record", f"expected one of {', '.join(RECORDS)}, got {shown(record_type)}")
    return record_type, _CONVERTER.read(RECORDS[record_type], record)
