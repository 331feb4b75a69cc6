"""Breadth-first search of a model, within limits on states, depth, memory and time."""

import mmap
import sys
from array import array
from collections import deque
from collections.abc import Callable, Hashable
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from kube_actors._base.invariants import Violation
from kube_actors.consensus import LabError
from kube_actors.host import peak_memory_bytes
from kube_actors.lab.exhaustive.liveness import Liveness, Stall
from kube_actors.lab.exhaustive.visited import Visited
from kube_actors.lab.models import Model
from kube_actors.lab.untimed import check_invariants, check_property
from kube_actors.serialization import checked_as

POLL_STATES: Final = 256


@checked_as(LabError)
@frozen
class Limits:
    """The limits at which a search gives up and is incomplete. None means no limit.

    Attributes:
        states: The number of states after which no more are expanded.
        depth: The length of the longest sequence of steps.
        memory_mb: By how many mebibytes the process may grow.
        time_s: The wall time of all searches and walks together.
    """

    states: int | None = None
    depth: int | None = None
    memory_mb: int | None = 2048
    time_s: float | None = None

    def __attrs_post_init__(self) -> None:
        if self.time_s is not None and not self.time_s >= 0:
            raise LabError(f"the limit on time_s must be at least 0, not {self.time_s}")
        for name in ("states", "depth", "memory_mb"):
            if (value := getattr(self, name)) is not None and value < 1:
                raise LabError(f"the limit on {name} must be at least 1, not {value}")


@frozen
class Progress:
    """The progress of a search: states found, states not yet expanded, depth and added memory."""

    states: int
    queued: int
    depth: int
    memory_bytes: int


def resident_bytes() -> int:
    """Return the memory of this process; without ``/proc``, its peak."""
    try:
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * mmap.PAGESIZE
    except OSError:
        return peak_memory_bytes()


class BreadthFirst:
    """A breadth-first search. States are numbered as they are found, so depth never decreases.

    For an expanded state, the search keeps only its fingerprint, its parent's number and its
    position among the parent's steps. ``path`` rebuilds the way to a state from these positions.

    Attributes:
        depth: The depth of the deepest state found.
        violation: The number of the first state that violates an invariant, with the violation.
        stall: For a liveness violation, the steps from the violating state to where it is stuck.
        examples: For each reachability (``sometimes``) property, the number of the first state that
            satisfies it.
    """

    def __init__(self, model: Model, visited: Visited, memory_before: int) -> None:
        self.stall: Stall | None = None
        self.depth = 0
        self.violation: tuple[int, Violation] | None = None
        self.examples: dict[Callable[[Any], bool], int] = {}
        self._model = model
        self._visited = visited
        self._parents = array("I")
        self._positions = array("I")
        self._queue: deque[Hashable] = deque()
        self._unmet = tuple(model.sometimes)
        self._memory_before = memory_before

    @property
    def progress(self) -> Progress:
        """The search's progress so far: its numbers of states, its depth and its memory use."""
        memory = max(0, resident_bytes() - self._memory_before)
        return Progress(len(self._parents), len(self._queue), self.depth, memory)

    def run(
        self, limits: Limits, poll: Callable[[Progress], str | None], undecided: set[str]
    ) -> str:
        """Search until a violation is found or every state is visited.

        If a limit ends the search earlier, the reason is returned. ``undecided`` collects the names
        of the ``eventually`` properties that cannot be decided.
        """
        model = self._model
        queue = self._queue
        parents = self._parents
        steps = model.steps
        add = self._visited.add
        invariants = model.invariants
        positions = self._positions
        liveness = Liveness(model, undecided) if model.eventually else None
        states_max = limits.states or sys.maxsize
        depth_max = limits.depth or sys.maxsize
        new_states = add([(None, model.initial())])
        parent = -1
        level_end = 0
        depth = 0
        while True:
            for position, state in new_states:
                parents.append(max(parent, 0))
                positions.append(position)
                queue.append(state)
                self.depth = depth
                if self._unmet:
                    self._record_examples(state)
                for invariant in invariants:
                    if invariant(state) is not None and self._is_violated(state):
                        return ""
                if liveness and (stall := liveness.check(state)):
                    self.violation = (len(parents) - 1, stall.violation)
                    self.stall = stall
                    return ""
            if not queue:
                return ""
            parent += 1
            if parent == level_end:
                depth = depth + 1
                level_end = len(parents)
            if len(parents) > states_max:
                return f"the limit of {states_max:,} states was reached"
            if parent % POLL_STATES == 0 and (reason := self._poll(limits, poll)):
                return reason
            new_states = add(steps(queue.popleft()))
            if new_states and depth > depth_max:
                return f"the limit of {depth_max:,} steps was reached"

    def path(self, number: int) -> list[int]:
        """Return a shortest path from the initial state to the state with the given number.

        Each step of the path is an index into the steps that are possible at that point.
        """
        positions = []
        while number:
            positions.append(self._positions[number])
            number = self._parents[number]
        return positions[::-1]

    def _is_violated(self, state: Hashable) -> bool:
        if violation := check_invariants(self._model.invariants, state):
            self.violation = len(self._parents) - 1, violation
        return violation is not None

    def _record_examples(self, state: Hashable) -> None:
        for holds in self._unmet:
            if check_property(holds, state):
                self.examples[holds] = len(self._parents) - 1
                self._unmet = tuple(other for other in self._unmet if other is not holds)

    def _poll(self, limits: Limits, poll: Callable[[Progress], str | None]) -> str | None:
        progress = self.progress
        needed = progress.memory_bytes + self._visited.bytes_to_grow(16 * POLL_STATES)
        if limits.memory_mb is not None and needed > limits.memory_mb << 20:
            return f"the memory limit of {limits.memory_mb:,} MiB was reached"
        return poll(progress)
