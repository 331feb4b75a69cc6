"""Checks ``eventually`` properties: from every state, a run without faults makes them true.

The search's limits on timeouts and requests end runs early, so a property that is false in a run's
last state proves nothing. As in MaceMC (Killian et al., NSDI 2007), a state is judged by a long
random walk from it, in which timers expire without bound.
"""

from collections import deque
from collections.abc import Callable, Hashable
from itertools import islice
from random import Random
from typing import Any, Final

from attrs import frozen

from kube_actors._base.invariants import Violation
from kube_actors.consensus import LabError, locate
from kube_actors.lab.exhaustive.space import Space
from kube_actors.lab.exhaustive.walks import walk
from kube_actors.lab.models import Model
from kube_actors.lab.untimed import check_property

WALK_STEPS: Final = 1_000
_PROTOCOL_STATES_MAX: Final = 2_000
_MODEL_STATES_MAX: Final = 200_000
_CACHED_MAX: Final = 500_000
_STEPS_SHOWN: Final = 20


@frozen
class Stall:
    """A liveness violation, with the steps from the checked state to where the run is stuck."""

    violation: Violation
    steps: tuple[Any, ...]


class UndecidedError(Exception):
    """A model has too many states to decide whether an ``eventually`` property can become true."""


class Liveness:
    """Checks liveness in one state space, and remembers the states that are known to recover.

    If time advances, only some timings are tried, so a run that goes on proves nothing. The
    property's name is then added to ``undecided``, and the property is not checked again.
    """

    def __init__(self, model: Model, undecided: set[str]) -> None:
        self._undecided = undecided
        self._space = model if isinstance(model, Space) else None
        self._model = self._space.without_faults() if self._space else model
        self._live: dict[Callable[[Any], bool], set[Hashable]] = {
            holds: set() for holds in model.eventually
        }
        self._random = Random(0)

    def check(self, state: Any) -> Stall | None:
        """Return the first ``eventually`` property that never becomes true from a state, if any.

        Raises UndecidedError.
        """
        if not self._live or (self._space and not self._space.must_recover(state)):
            return None
        if isinstance(self._model, Space):
            state = self._model.adopt(state)
        for holds, live in self._live.items():
            if holds.__name__ in self._undecided:
                continue
            if len(live) > _CACHED_MAX:
                live.clear()
            if not self._is_live(holds, state) and (stall := self._find_stall(holds, state)):
                return stall
        return None

    def _is_live(self, holds: Callable[[Any], bool], state: Hashable) -> bool:
        """Check that a property holds in a state, or is already known to be reachable from it."""
        if state in self._live[holds]:
            return True
        result = check_property(holds, state)
        if result is None or isinstance(result, str):
            raise LabError(
                f"{locate(getattr(holds, '__wrapped__', holds))} returned {result!r}; "
                "an eventually property returns True or False"
            )
        return bool(result)

    def _find_stall(self, holds: Callable[[Any], bool], start: Hashable) -> Stall | None:
        """Return a liveness violation if the predicate ``holds`` stays false after ``start``.

        A fair random walk looks for a state with the property, and a breadth-first search continues
        from the end of the walk.
        """
        states = [start]
        steps = []
        for step, state in islice(walk(self._model, start, self._random), WALK_STEPS):
            if self._is_live(holds, state):
                self._live[holds].update(states)
                return None
            states.append(state)
            steps.append(step)
        reachable = {states[-1]}
        queue = deque(states[-1:])
        states_max = _PROTOCOL_STATES_MAX if self._space else _MODEL_STATES_MAX
        while queue and len(reachable) < states_max:
            for _, state in self._model.steps(queue.popleft()):
                if self._is_live(holds, state):
                    self._live[holds].update(states)
                    return None
                if state not in reachable:
                    reachable.add(state)
                    queue.append(state)
        name = holds.__name__
        if self._space and self._space.transitions.is_timed:
            last: Any = states[-1]
            has_timers = any(process.timers for process in self._space.processes(last))
            if has_timers or any(self._model.steps(last)):
                self._undecided.add(name)
                return None
        if queue and not self._space:
            raise UndecidedError(f"eventually {name} is undecided after {states_max:,} states")
        if queue:
            text = f"is still false after {WALK_STEPS:,} steps without faults or new requests"
            steps_shown = _STEPS_SHOWN
        else:
            ending = "ends" if len(reachable) == 1 else f"loops among {len(reachable):,} states"
            text = f"is false for ever after these steps: the run {ending}"
            steps_shown = next(index for index, state in enumerate(states) if state in reachable)
        return Stall(Violation(name, f"eventually {name} {text}"), tuple(steps[:steps_shown]))
