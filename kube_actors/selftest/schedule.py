"""Reads a schedule for a scenario, and rejects before the run what it could never inject."""

import re
from collections.abc import Callable, Collection, Sequence
from itertools import combinations
from random import Random
from typing import Any, cast

from kube_actors import faults as kinds
from kube_actors._base.compat_hooks import old_verbs
from kube_actors.faults import Entry, Schedule
from kube_actors.serialization import InputError, decode_text

_FAULTS_KEY = re.compile(r"""^(?:[^#\n]*[{,])?[ \t]*["']?faults["']?[ \t]*:""", re.MULTILINE)
"""Only a file of the catalogue has the key ``faults``."""


class ScheduleError(ValueError):
    """A schedule that cannot be run; ``line`` is the line of its file, from 1; 0 if unknown."""

    def __init__(self, line: int, text: str) -> None:
        super().__init__(f"line {line}: {text}" if line else text)
        self.line = line
        self.text = text

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.line, self.text)


def parse_schedule(content: str | bytes) -> Schedule:
    """Read a schedule file, or one entry of JSON per line. Raises ScheduleError."""
    try:
        text = decode_text(content)
        if not _FAULTS_KEY.search(text):
            return cast("Schedule", old_verbs().parse_lines(text))
        entries = Schedule.parse(text).entries
    except InputError as error:
        raise ScheduleError(error.line, error.problem) from None
    return Schedule(entries, (0,) * len(entries))


def check_schedule(schedule: Schedule, check: Callable[[kinds.Fault], None], end_s: float) -> None:
    """Raise ScheduleError for the first fault that ``check`` rejects, or that ends too late."""
    lines = schedule.lines or range(1, len(schedule.all_entries) + 1)
    for line, entry in zip(lines, schedule.all_entries, strict=True):
        if hasattr(entry, "verb"):
            continue
        try:
            check(entry.fault)
        except (kinds.UnsupportedFault, kinds.UnknownTarget) as error:
            raise ScheduleError(line, f"{entry}: {error}") from None
        if (entry.until_s or entry.at_s) > end_s + 1e-8:
            raise ScheduleError(line, f"{entry}: the faults of this run must end by {end_s:g} s")


def entries_of(schedule: Schedule, simulation: str, config: object) -> Sequence[Entry]:
    """Return the faults to inject into ``raft``, ``store`` or ``cluster``, old verbs included.

    Raises ScheduleError if the simulation, with this configuration, cannot have one of the verbs.
    """
    if schedule.has_verbs:
        return cast("list[Entry]", old_verbs().READERS[simulation](schedule, config))
    return schedule.entries


def check_fault(simulation: str, names: Collection[str], fault: kinds.Fault) -> None:
    """Validate a catalogue fault as far as is possible before the run.

    Args:
        simulation: ``store`` or ``cluster``.
        names: Its targets, except pods.
        fault: The fault.

    Raises:
        UnsupportedFault, UnknownTarget: The fault could never be injected.
    """
    kinds.require_system(fault, f"{simulation}-sim")
    system = f"the {simulation} simulation"
    if isinstance(fault, kinds.MisdirectedWrite) and "position" in fault.to_data():
        raise kinds.UnsupportedFault(f"{system} does not support position")
    group = "clock" if isinstance(fault, kinds.ClockReset) else fault.spec.group
    prefixes_by_group = {"disk": ("master/", "store/"), "clock": ("master/", "node/"), "pod": ()}
    prefixes = "store/" if isinstance(fault, kinds.Administer) else prefixes_by_group.get(group, "")
    targets = [
        kinds.Target(name)
        for name in names
        if name.startswith(prefixes) and (group == "network" or "/" in name)
    ]
    matched_groups = []
    for text in (*getattr(fault, "targets", ()), *getattr(fault, "peers", ())):
        matched_groups.append(set[str]())
        for selector in kinds.parse_selectors(text):
            if selector.role or selector.labels is not None:
                if simulation == "store":
                    raise kinds.UnsupportedFault(f"{system} cannot select by role or label")
            elif group != "pod" or not selector.pattern.startswith("pod/"):
                selected = kinds.select(selector.text, targets, Random(0))
                if not selector.count:
                    matched_groups[-1].update(selected)
    if isinstance(fault, kinds.Partition):
        for first_group, second_group in combinations(matched_groups, 2):
            if shared := sorted(first_group & second_group):
                raise kinds.UnsupportedFault(f"{shared[0]} is in two groups")
        if (
            len(matched_groups) == 1
            and {name for name in names if "/" in name} <= matched_groups[0]
        ):
            raise kinds.UnsupportedFault("there is no link between these targets and the rest")
