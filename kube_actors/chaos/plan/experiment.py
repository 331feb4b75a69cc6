"""One run of the sweep, and what all choices of faults share. Pure."""

from collections.abc import Collection
from random import Random
from typing import Final, NamedTuple

from kube_actors.faults import CATALOGUE, Schedule

_JITTER_S: Final = 2.0


class Experiment(NamedTuple):
    """A run of the sweep. Those of one ``group`` differ only in which nodes they hit.

    One that ``is_preparation`` leaves too few pods for any system to serve, or only moves them. It
    is judged by its data and its recovery. ``title`` names it, if its faults do not read well.
    """

    group: str
    schedule: Schedule
    is_preparation: bool = False
    title: str = ""


def is_wanted(name: str, wanted: Collection[str]) -> bool:
    """Check whether a fault is among the ``wanted`` names and groups; all are if there is none."""
    return not wanted or name in wanted or CATALOGUE[name].group in wanted


def jitter(base_s: float, random: Random, range_s: float = _JITTER_S) -> float:
    """Add a random time with a fraction, or a fault would meet timers in the same phase."""
    time_s = round(base_s + random.uniform(0, range_s), 2)
    return time_s if time_s % 1 else time_s + 0.01
