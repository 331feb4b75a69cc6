"""Checks whether some order of a history's operations respects real time and the model.

Keys are searched separately (locality: Herlihy and Wing 1990, theorem 1), the cheapest first and
the expensive ones in rotation, so that hard keys cannot hide a violation. A violation is returned
as a minimal sub-history.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from enum import Enum

from attrs import field, frozen

from kube_actors.checkers.linearizability.history import Event, Operation, operations
from kube_actors.checkers.linearizability.models import Model
from kube_actors.checkers.linearizability.search import Search
from kube_actors.checkers.linearizability.shrink import BadPart, smallest_bad_part

TURN_STEPS = 2_000


class Linearizability(Enum):
    """The result of a check; UNDECIDED if its budget ran out first."""

    LINEARIZABLE = "linearizable"
    NOT = "not linearizable"
    UNDECIDED = "undecided"


@frozen
class Judgement:
    """The result of a linearizability check.

    If ``verdict`` is NOT, ``bad`` is the non-linearizable part of the history. ``undecided`` lists
    the keys whose search did not finish within the limits.
    """

    verdict: Linearizability
    operations: int
    keys: int
    steps: int
    bad: BadPart | None = None
    undecided: tuple[Hashable, ...] = field(default=())


def check(
    events: Iterable[Event],
    model: Model,
    *,
    steps_max: int | None = None,
    expired: Callable[[], bool] = lambda: False,
    explain: bool = True,
) -> Judgement:
    """Check a history. Raises HistoryError if it is malformed.

    ``steps_max`` bounds the configurations that are visited, and ``expired`` is polled every few
    thousand of them; either limit makes the verdict UNDECIDED. ``explain`` also finds the smallest
    non-linearizable part, which costs several times as much as the verdict.
    """
    return check_operations(
        operations(events, model), model, steps_max=steps_max, expired=expired, explain=explain
    )


def check_operations(
    done: Sequence[Operation],
    model: Model,
    *,
    steps_max: int | None = None,
    expired: Callable[[], bool] = lambda: False,
    explain: bool = True,
    on_violation: Callable[[Judgement], None] = lambda judgement: None,
) -> Judgement:
    """Check operations that are already paired and ordered by invocation.

    ``on_violation`` gets the verdict NOT as soon as it is known, before the history is shrunk.
    """
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in done:
        by_key.setdefault(operation.key, []).append(operation)
    searches = sorted(
        ((key, Search(model, key_operations)) for key, key_operations in by_key.items()),
        key=lambda pair: len(pair[1].operations),
    )
    key_count = len(searches)
    steps = 0
    round_steps = TURN_STEPS
    while searches and not expired():
        unfinished = []
        for key, search in searches:
            step_budget = round_steps if steps_max is None else min(round_steps, steps_max - steps)
            steps_before = search.steps
            verdict = _advance(search, step_budget, expired)
            steps += search.steps - steps_before
            if verdict is False:
                on_violation(Judgement(Linearizability.NOT, len(done), key_count, steps))
                bad_part = smallest_bad_part(model, search, expired) if explain else None
                return Judgement(Linearizability.NOT, len(done), key_count, steps, bad_part)
            if verdict is None:
                unfinished.append((key, search))
        searches = unfinished
        round_steps *= 2
        if steps_max is not None and steps >= steps_max:
            break
    if searches:
        undecided = tuple(key for key, _ in searches)
        return Judgement(
            Linearizability.UNDECIDED, len(done), key_count, steps, undecided=undecided
        )
    return Judgement(Linearizability.LINEARIZABLE, len(done), key_count, steps)


def _advance(search: Search, steps: int, expired: Callable[[], bool]) -> bool | None:
    """Advance a search in short slices, and poll ``expired`` between them."""
    verdict: bool | None = None
    while steps > 0 and verdict is None and not expired():
        verdict = search.advance(min(steps, TURN_STEPS))
        steps -= TURN_STEPS
    return verdict
