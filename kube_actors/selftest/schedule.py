"""Rejects before a run the faults of a schedule that a scenario could never inject."""

from collections.abc import Callable, Collection
from itertools import combinations
from random import Random
from typing import Any

from kube_actors import faults as kinds
from kube_actors.faults import Schedule


class ScheduleError(ValueError):
    """A schedule that cannot be run; ``line`` is the line of its file, from 1; 0 if unknown."""

    def __init__(self, line: int, text: str) -> None:
        super().__init__(f"line {line}: {text}" if line else text)
        self.line = line
        self.text = text

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.line, self.text)


def check_schedule(schedule: Schedule, check: Callable[[kinds.Fault], None], end_s: float) -> None:
    """Raise ScheduleError for the first fault that ``check`` rejects, or that ends too late."""
    for entry in schedule.entries:
        try:
            check(entry.fault)
        except (kinds.UnsupportedFault, kinds.UnknownTarget) as error:
            raise ScheduleError(0, f"{entry}: {error}") from None
        if (entry.until_s or entry.at_s) > end_s + 1e-8:
            raise ScheduleError(0, f"{entry}: the faults of this run must end by {end_s:g} s")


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
