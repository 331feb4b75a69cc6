"""Schedules in verbs, which earlier releases wrote and their users' own scenarios take.

``FaultSchedule`` is the old name of ``Schedule``, whose old members are the functions here.
"""

import json
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Final

from attrs import evolve, field, frozen

from kube_actors import faults as kinds
from kube_actors.faults import ENTRIES_MAX, Entry, Schedule
from kube_actors.selftest import ScheduleError, check_schedule, parse_schedule
from kube_actors.serialization import Malformed, StrictConverter, parse_json

FaultSchedule = Schedule
FORMAT_VERSION: Final = 1
_CONVERTER: Final = StrictConverter(omit_defaults=True, units=True)


@frozen
class Fault:
    """One fault: from ``at_s`` to ``until_s`` (None: it is over at once or never ends).

    Times are simulated seconds since the run began. ``amount`` is a probability, a number of
    seconds or a count, as the verb says.
    """

    at_s: float
    verb: str
    targets: tuple[str, ...] = ()
    until_s: float | None = None
    amount: float = 0.0

    @property
    def entry(self) -> Entry:
        """The same fault as an entry of a ``Schedule``."""
        return _VerbEntry(self.at_s, _Verb(self.verb, self.targets, self.amount), given=self)

    def to_json(self) -> str:
        """Return the fault as one line of JSON, omitting the fields that have their defaults."""
        return json.dumps(_CONVERTER.write(self))

    def __str__(self) -> str:
        amount = [f"amount={self.amount:g}"] if self.amount else []
        until = [] if self.until_s is None else [f"to {self.until_s:g} s"]
        return " ".join([self.verb, *self.targets, *amount, f"from {self.at_s:g} s", *until])


@frozen
class CatalogueFault(Fault):
    """A scheduled fault of the catalogue. ``verb`` is its name; its targets are in ``fault``."""

    fault: kinds.Fault = field(kw_only=True)

    @classmethod
    def at(cls, at_s: float, fault: kinds.Fault, until_s: float | None = None) -> "CatalogueFault":
        """Schedule a fault. Its end is rounded, so that a file, which has durations, repeats it."""
        until_s = None if until_s is None else round(float(until_s), 8)
        return cls(float(at_s), fault.name, until_s=until_s, fault=fault)

    @classmethod
    def of(cls, entry: Entry) -> "CatalogueFault":
        """Convert an entry of a ``kube_actors.faults.Schedule``."""
        return cls.at(entry.at_s, entry.fault, None if entry.for_s is None else entry.end_s)

    @property
    def entry(self) -> Entry:
        """The same fault as an entry of a ``kube_actors.faults.Schedule``."""
        return Entry.at(self.at_s, self.fault, self.until_s)

    def to_json(self) -> str:
        """Write the entry as one line of JSON."""
        return self.entry.to_json()

    def __str__(self) -> str:
        return self.entry.describe()


@frozen
class _Verb(kinds.Fault):
    name: str = field()
    targets: tuple[str, ...]
    amount: Any

    def weaker(self) -> "_Verb | None":
        if self.name == "operations" and self.amount >= 1:
            return evolve(self, amount=float(int(self.amount * 0.6)))
        return evolve(self, targets=self.targets[:-1]) if len(self.targets) > 1 else None

    @property
    def count(self) -> int:
        return int(self.amount)


@frozen(eq=False)
class _VerbEntry(Entry):
    given: Fault = field(kw_only=True)

    def __attrs_post_init__(self) -> None:
        """Leave the validation to the verb's rule."""

    @property
    def verb(self) -> Fault:
        assert isinstance(self.fault, _Verb)
        return evolve(self.given, targets=self.fault.targets, amount=self.fault.amount)

    @property
    def until_s(self) -> float | None:
        return self.given.until_s

    def ending(self, until_s: float) -> Entry:
        return evolve(self.verb, until_s=until_s).entry

    def to_json(self) -> str:
        return self.verb.to_json()

    def __eq__(self, other: object) -> bool:
        return self.verb == getattr(other, "verb", None)

    def __hash__(self) -> int:
        return hash(self.verb)


@frozen
class VerbRule:
    """The targets, duration and amount that a scenario accepts for one kind of fault (verb).

    ``targets``: how many, as (least, most). ``window``: whether ``until_s`` must be there (True),
    must not (False), or may (None). ``amount``: the smallest and largest that make sense.
    ``of_links``: whether a target is a link, such as ``1>2``, or never one; None: either.
    """

    text: str
    targets: tuple[int, int] = (0, 0)
    window: bool | None = None
    amount: tuple[float, float] = (0.0, 0.0)
    of_links: bool | None = None

    @property
    def takes(self) -> str:
        """The fields that a fault of this verb has besides ``at_s``, as help text."""
        targets_min, targets_max = self.targets
        target_kind = "links" if self.of_links else "targets"
        fields = []
        if targets_max:
            count = (
                f"{targets_min} to {targets_max}" if targets_max > targets_min else str(targets_min)
            )
            fields.append(f"{target_kind}: {count}")
        if self.window is not False:
            fields.append("until_s" if self.window else "until_s if it ends")
        low, high = self.amount
        if high:
            fields.append(f"amount: {low:g} to {high:g}")
        return ", ".join(fields)


faults = property(
    lambda self: tuple(getattr(e, "verb", None) or CatalogueFault.of(e) for e in self.all_entries)
)
verbs = property(lambda self: tuple(sorted({entry.fault.name for entry in self.all_entries})))


def of(cls: type[Schedule], faults: Iterable[Fault]) -> Schedule:
    """Build a schedule sorted by start time."""
    return cls(fault.entry for fault in faults)


def from_catalogue(cls: type[Schedule], schedule: Schedule) -> Schedule:
    """Return the same faults."""
    return cls(schedule.entries, (0,) * len(schedule.entries))


def from_json_lines(cls: type[Schedule], text: str | bytes) -> Schedule:
    """Read what ``to_text`` or ``to_json_lines`` wrote. Raises ScheduleError."""
    return parse_schedule(text)


def parse_lines(text: str) -> Schedule:
    """Read one fault per line, skipping empty and ``#`` lines. Raises ScheduleError."""
    numbered: list[tuple[Entry, int]] = []
    for number, line in enumerate(text.split("\n"), 1):
        if line.strip() and not line.lstrip().startswith("#"):
            if len(numbered) == ENTRIES_MAX:
                raise ScheduleError(number, f"more than {ENTRIES_MAX} faults")
            if (fault := _read_line(number, line)) is not None:
                numbered.append((fault.entry, number))
    numbered.sort(key=lambda pair: pair[0].at_s)
    return Schedule((entry for entry, _ in numbered), tuple(number for _, number in numbered))


def check(
    self: Schedule,
    verbs: Mapping[str, VerbRule],
    targets: Collection[str],
    *,
    end_s: float,
    catalogue: Callable[[kinds.Fault], None] | None = None,
) -> None:
    """Raise ScheduleError for what a scenario cannot inject. ``catalogue`` checks its faults."""
    for line, fault in zip(self.lines or range(1, len(self.faults) + 1), self.faults, strict=True):
        if isinstance(fault, CatalogueFault):
            check_schedule(Schedule([fault.entry], (line,)), catalogue or _only_verbs, end_s)
        elif problem := _verb_problem(fault, verbs, targets, end_s):
            raise ScheduleError(line, f"{fault.verb}: {problem}")


def _only_verbs(fault: kinds.Fault) -> None:
    raise kinds.UnsupportedFault("this scenario takes no catalogue faults, only its own verbs")


def _verb_problem(
    fault: Fault, verbs: Mapping[str, VerbRule], targets: Collection[str], end_s: float
) -> str:
    """Return why the scenario cannot inject a verb's fault, or "" if it can."""
    rule = verbs.get(fault.verb)
    if rule is None:
        return f"there is no such verb here, there are {', '.join(sorted(verbs))}"
    for target in fault.targets:
        if target not in targets:
            return f"there is no {target!r}, there are {', '.join(sorted(targets))}"
        if rule.of_links is not None and rule.of_links is not (">" in target):
            target_kind = "links, such as 1>2" if rule.of_links else "members, not links"
            return f"its targets are {target_kind}: {target!r} is none"
    targets_min, targets_max = rule.targets
    if not targets_min <= len(fault.targets) <= targets_max:
        return f"it takes {targets_min} to {targets_max} targets, not {len(fault.targets)}"
    if fault.at_s > end_s:
        return f"at_s is {fault.at_s}, the faults end at {end_s}"
    if fault.until_s is None and rule.window is True:
        return "it needs until_s"
    if fault.until_s is not None and rule.window is False:
        return "it is over at once and takes no until_s"
    low, high = rule.amount
    if not low <= fault.amount <= high:
        return f"the amount must be from {low:g} to {high:g}, not {fault.amount:g}"
    return ""


def _reject_newer(fields: object) -> None:
    """Reject a line that states a later format version. A file without one has version 1."""
    if not isinstance(fields, dict):
        return
    for version in map(fields.get, ("schedule", "format", "version")):
        if isinstance(version, float) and version > FORMAT_VERSION:
            text = f"schedule format version {version:g}; this release reads up to {FORMAT_VERSION}"
            raise Malformed("", f"{text}: upgrade kube_actors")


def _read_line(line: int, text: str) -> Fault | None:
    """Return the fault of a line, or None for the line that states the format version."""
    try:
        # Integers are times and amounts too. One too large for a float becomes infinity.
        fields = parse_json(text, parse_int=float)
        _reject_newer(fields)
        if fields == {"schedule": FORMAT_VERSION}:
            return None
        if isinstance(fields, dict) and "fault" in fields and "verb" not in fields:
            return CatalogueFault.of(kinds.Entry.from_data(parse_json(text)))
        fault = _CONVERTER.read(Fault, fields)
    except ValueError as error:
        raise ScheduleError(line, str(error)) from None
    if not fault.verb:
        raise ScheduleError(line, "verb: expected a word, got none")
    for name in ("at_s", "until_s", "amount"):
        if (getattr(fault, name) or 0.0) < 0:
            raise ScheduleError(
                line, f"{name} must not be negative, it is {getattr(fault, name):g}"
            )
    if fault.until_s is not None and fault.until_s < fault.at_s:
        text = f"until_s ({fault.until_s:g}) is before at_s ({fault.at_s:g})"
        raise ScheduleError(line, text)
    return fault
