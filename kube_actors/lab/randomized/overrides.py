"""The ``setup`` entry of a fault schedule, which overrides a run's settings.

With that entry, a schedule and a seed describe a whole run.
"""

from typing import Any, Final

from attrs import evolve

from kube_actors.consensus import LabError
from kube_actors.faults import Entry, RunSetup, Schedule
from kube_actors.lab.randomized.setup import Setup

NO_OVERRIDES: Final = RunSetup()


def overrides_of(schedule: Schedule) -> RunSetup:
    """Return the ``setup`` entry of a schedule. Raises LabError if there are several."""
    setups = [entry.fault for entry in schedule.entries if isinstance(entry.fault, RunSetup)]
    if len(setups) > 1:
        raise LabError(f"a schedule can have one setup entry, not {len(setups)}: merge them")
    return setups[0] if setups else NO_OVERRIDES


def faults_of(schedule: Schedule) -> list[Entry]:
    """Return the entries of a schedule other than ``setup``."""
    return [entry for entry in schedule.entries if not isinstance(entry.fault, RunSetup)]


def with_overrides(schedule: Schedule, **changes: Any) -> Schedule:
    """Return a schedule with some fields of its ``setup`` entry replaced."""
    return Schedule([Entry(0, evolve(overrides_of(schedule), **changes)), *faults_of(schedule)])


def apply_overrides(setup: Setup, overrides: RunSetup) -> Setup:
    """Return ``setup`` with the values that a schedule's ``setup`` entry sets. Raises LabError."""
    plain = ("nodes", "clients", "keys", "duration_s", "timeout_s", "reads", "cas")
    changes = {name: value for name in plain if (value := getattr(overrides, name))}
    for name in ("link_s", "disk_s", "think_s"):
        if longest_s := getattr(overrides, name):
            changes[name] = _uniform(longest_s)
    return evolve(setup, **changes) if changes else setup


def _uniform(longest_s: float) -> Any:
    return lambda random, *_: longest_s * (0.1 + 0.9 * random.random())
