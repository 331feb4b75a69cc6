"""Schedules, which are faults in time, and their YAML or JSON file format.

::

    format: 1
    faults:
    - {at_s: 5, for_s: 30, fault: kill, targets: [master/2]}
    - {at_s: 10, fault: loss, targets: ["node/*"], probability: 0.2}
"""

import json
import math
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Any, Final

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.faults.catalogue import Fault, fault_from_data
from kube_actors.serialization import (
    Malformed,
    checked,
    checked_as,
    in_unit,
    parse_document,
    read_document,
    shown,
)

FORMAT: Final = 1
ENTRIES_MAX: Final = 10_000


def _is_time(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and 0 <= value < 1e12


def check_duration(fault: Fault, for_s: float | None) -> None:
    """Validate ``for_s``, the number of seconds after which a fault is to be healed.

    None is always valid. Raises Malformed if the duration is not positive, or if the fault is
    instantaneous.
    """
    if for_s is None:
        return
    if not _is_time(for_s) or not for_s:
        raise Malformed("for_s", f"expected a number of seconds above 0, got {shown(for_s)}")
    if not fault.spec.lasting:
        raise Malformed("for_s", f"{fault.name} is over at once and takes no duration")


@checked_as(partial(Malformed, ""))
@frozen
class Entry:
    """One fault in a schedule, with its start time and duration.

    It is injected ``at_s`` seconds into the run, and healed ``for_s`` seconds later (None: never).
    """

    at_s: float
    fault: Fault = attrs.field(validator=attrs.validators.instance_of(Fault))
    for_s: float | None = None

    def __attrs_post_init__(self) -> None:
        if not _is_time(self.at_s):
            raise Malformed("at_s", f"expected a number of seconds from 0, got {shown(self.at_s)}")
        check_duration(self.fault, self.for_s)

    @classmethod
    def at(cls, at_s: float, fault: Fault, until_s: float | None = None) -> "Entry":
        """Schedule a fault by its start and its end; None if it is momentary or never healed."""
        for_s = None if until_s is None else max(round(round(until_s, 8) - at_s, 9), 1e-9)
        return cls(float(at_s), fault, for_s)

    def ending(self, until_s: float) -> "Entry":
        """Return this entry with another end."""
        return Entry.at(self.at_s, self.fault, until_s)

    @property
    def until_s(self) -> float | None:
        """The time at which ``for_s`` has passed, without the error of the addition."""
        return None if self.for_s is None else round(self.at_s + self.for_s, 8)

    @property
    def end_s(self) -> float:
        """The time at which the fault is over; infinity if it is never healed."""
        if self.for_s is None:
            return math.inf if self.fault.spec.lasting else self.at_s
        return self.at_s + self.for_s

    def to_data(self) -> dict[str, Any]:
        """Return the entry as JSON data."""
        duration = {} if self.for_s is None else {"for_s": self.for_s}
        return {"at_s": self.at_s, **duration, **self.fault.to_data()}

    def to_json(self) -> str:
        """Return the entry as one line of JSON."""
        return json.dumps(self.to_data())

    @classmethod
    def from_data(cls, data: object) -> "Entry":
        """Decode what ``to_data`` returns. Raises Malformed."""
        if not isinstance(data, dict):
            raise Malformed("", f"expected an object, got {shown(data)}")
        fields = dict(data)
        if "at_s" not in fields:
            raise Malformed("at_s", "it is missing")
        at_s, for_s = (in_unit(fields.pop(key, None), "s", key) for key in ("at_s", "for_s"))
        try:
            return cls(at_s, fault_from_data(fields), for_s)
        except Malformed as error:
            if error.path or not error.text.startswith("unknown field"):
                raise
            raise Malformed("", f"{error.text}; every fault also takes at_s and for_s") from None

    def describe(self) -> str:
        """Name the fault, its start and its end, as a finding lists the faults that were active."""
        until = "" if self.until_s is None else f" to {self.until_s:g} s"
        return f"{self.fault} from {self.at_s:g} s{until}"

    def __str__(self) -> str:
        duration = "" if self.for_s is None else f" for {self.for_s:g} s"
        return f"at {self.at_s:g} s: {self.fault}{duration}"


def _in_order(entries: Iterable[Entry]) -> tuple[Entry, ...]:
    return tuple(sorted(entries, key=lambda entry: entry.at_s))


@checked
@frozen
class Schedule:
    """A fault schedule: the faults to inject during a run, sorted by start time.

    Entries with the same start time keep the order in which they were given.
    """

    entries: tuple[Entry, ...] = attrs.field(default=(), converter=_in_order)

    @checked
    def until(self, end_s: float) -> "Schedule":
        """Cut the schedule off at the time at which a run heals all faults."""
        begun = (entry for entry in self.entries if entry.at_s <= end_s)
        return Schedule(e.ending(end_s) if (e.until_s or 0) > end_s else e for e in begun)

    @property
    def end_s(self) -> float:
        """The time of the last injection or healing."""
        return max((each.at_s + (each.for_s or 0.0) for each in self.entries), default=0.0)

    def to_data(self) -> dict[str, Any]:
        """Return the schedule as JSON data."""
        return {"format": FORMAT, "faults": [entry.to_data() for entry in self.entries]}

    def to_text(self) -> str:
        """Return the content of a schedule file: JSON, and so YAML too, with one entry per line."""
        lines = ",\n".join(f"  {entry.to_json()}" for entry in self.entries)
        return f'{{"format": {FORMAT}, "faults": [\n{lines}\n]}}\n'

    @classmethod
    def from_data(cls, data: object) -> "Schedule":
        """Decode what ``to_data`` returns. Raises Malformed."""
        if not isinstance(data, dict):
            raise Malformed("", f"expected an object with format and faults, got {shown(data)}")
        version, listed = data.get("format"), data.get("faults")
        if type(version) is int and version > FORMAT:
            problem = f"schedule format version {version}; this release reads up to {FORMAT}"
            raise Malformed("format", f"{problem}: upgrade kube_actors")
        if type(version) is not int or version != FORMAT:
            raise Malformed("format", f"expected {FORMAT}, got {shown(version)}")
        for key in (key for key in data if key not in ("format", "faults")):
            raise Malformed("", f"unknown field {shown(key)}, known are format, faults")
        if not isinstance(listed, list) or len(listed) > ENTRIES_MAX:
            raise Malformed("faults", f"expected a list of at most {ENTRIES_MAX:,} entries")
        entries = []
        for index, each in enumerate(listed):
            try:
                entries.append(Entry.from_data(each))
            except Malformed as error:
                path = ".".join(filter(None, (f"faults[{index}]", error.path)))
                raise Malformed(path, error.text) from None
        return cls(entries)

    @classmethod
    @checked
    def parse(cls, content: str | bytes, source: str = "") -> "Schedule":
        """Parse YAML or JSON. Raises InputError, a ValueError that names the source and line."""
        return parse_document(content, source).convert(cls.from_data)

    @classmethod
    @checked
    def read(cls, path: str | Path) -> "Schedule":
        """Read a schedule file. Raises InputError, a ValueError that names the file and line."""
        return read_document(Path(path)).convert(cls.from_data)
