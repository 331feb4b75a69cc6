"""The steps of Chaos Mesh's Schedules and Workflows, and their expansion into timed faults."""

import math
from collections.abc import Callable
from itertools import count
from typing import Any, Final

from attrs import evolve, frozen

from kube_actors.faults import ENTRIES_MAX, Entry, Fault
from kube_actors.serialization import Malformed

_STEPS_MAX: Final = 10 * ENTRIES_MAX


@frozen
class Experiment:
    """A Chaos Mesh experiment: faults that begin together, on the same pods.

    An experiment without faults only waits for ``duration_s``.
    """

    faults: tuple[Fault, ...]
    duration_s: float


@frozen
class Group:
    """Workflow steps that run one after the other, or all at once, until an optional deadline."""

    steps: tuple["Step", ...]
    is_serial: bool = True
    deadline_s: float = math.inf


@frozen
class Recurrence:
    """A step that repeats, as the experiment of a Chaos Mesh Schedule does.

    Attributes:
        next_s: Returns the first due time after the given time; infinity if there is none.
        may_overlap: If false, a repetition that is due waits for the previous one to end.
        lateness_s_max: A repetition that would be more seconds late than this is skipped.
    """

    step: "Step"
    next_s: Callable[[float], float]
    may_overlap: bool
    lateness_s_max: float


Step = Experiment | Group | Recurrence


class Timeline:
    """Unrolls the steps of a Chaos Mesh Schedule or Workflow into timed faults, in ``entries``.

    A recurrence without a deadline repeats for ``horizon_s`` seconds.
    """

    def __init__(self, horizon_s: float) -> None:
        self.horizon_s = horizon_s
        self.entries: list[Entry] = []
        self._draws, self._steps = count(1), count()

    def add(self, step: Step, start_s: float = 0.0, deadline_s: float = math.inf) -> float:
        """Add a step's timed faults to ``self.entries``, and return when the step ends.

        Raises Malformed.
        """
        self._check_size()
        if start_s >= deadline_s:
            return deadline_s
        if isinstance(step, Experiment):
            return self._add_experiment(step, start_s, min(step.duration_s, deadline_s - start_s))
        if isinstance(step, Recurrence):
            self._add_recurrence(step, start_s, deadline_s)
            return deadline_s
        end_s, deadline_s = start_s, min(deadline_s, start_s + step.deadline_s)
        for child in step.steps:
            end_s = max(end_s, self.add(child, end_s if step.is_serial else start_s, deadline_s))
        return end_s

    def _check_size(self) -> None:
        if next(self._steps) > _STEPS_MAX or len(self.entries) >= ENTRIES_MAX:
            problem = f"the schedule expands to more than {ENTRIES_MAX:,} steps"
            raise Malformed("spec", f"{problem}: repeat less often, or shorten the run")

    def _add_experiment(self, experiment: Experiment, start_s: float, duration_s: float) -> float:
        faults = experiment.faults
        if len(faults) > 1:
            draws = {"targets": next(self._draws), "peers": next(self._draws)}
            faults = tuple(_with_draws(fault, draws) for fault in faults)
        for fault in faults:
            has_end = fault.spec.lasting and duration_s < math.inf
            self.entries.append(Entry(start_s, fault, duration_s if has_end else None))
        return start_s + duration_s

    def _add_recurrence(self, recurrence: Recurrence, start_s: float, deadline_s: float) -> None:
        last_s = deadline_s if deadline_s < math.inf else start_s + self.horizon_s
        free_s, due_s = start_s, recurrence.next_s(start_s)
        while (begin_s := max(due_s, free_s)) < last_s:
            self._check_size()
            following_s = recurrence.next_s(due_s)
            # If several runs became due in the meantime, start only the latest.
            if following_s > begin_s and begin_s - due_s <= recurrence.lateness_s_max:
                end_s = self.add(recurrence.step, begin_s, deadline_s)
                free_s = begin_s if recurrence.may_overlap else end_s
            due_s = following_s


def _with_draws(fault: Fault, draws: dict[str, int]) -> Fault:
    changes: dict[str, Any] = {
        side: [
            text if text.startswith("100% ") else f"{text} draw {draw}"
            for text in getattr(fault, side)
        ]
        for side, draw in draws.items()
        if hasattr(fault, side)
    }
    return evolve(fault, **changes)
