"""Shrinks a non-linearizable history to a minimal part that is still not linearizable.

Removing arbitrary operations would prove nothing: without its write, any read looks wrong. So only
constraints are relaxed, in ways that never make a linearizable history non-linearizable: the
history is truncated, a read is dropped, a write's outcome and number of executions become unknown,
or an unknown write that nobody can have observed is dropped. Every constraint that remains is
needed for the violation.
"""

from collections.abc import Callable, Sequence
from typing import Any

from attrs import evolve, frozen

from kube_actors.checkers.delta_debugging import remove_chunks
from kube_actors.checkers.linearizability.history import Operation
from kube_actors.checkers.linearizability.models import Model, exact
from kube_actors.checkers.linearizability.search import Search

TRY_STEPS = 4_000
STEPS_PER_OPERATION = 20


@frozen
class BadPart:
    """Why a history is not linearizable.

    Attributes:
        operations: The smallest non-linearizable part, ordered by invocation.
        placed: The longest partial linearization of that part.
        culprits: The operations that are due after ``placed``, but cannot follow it.
        state: The model's state after ``placed``.
        total: The number of completed operations on the key in the whole history.
        placed_of_all: How many of those can be linearized at most.
    """

    operations: tuple[Operation, ...]
    placed: tuple[Operation, ...]
    culprits: tuple[Operation, ...]
    state: Any
    total: int
    placed_of_all: int
    smallest: bool


def smallest_bad_part(
    model: Model, search: Search, expired: Callable[[], bool] = lambda: False
) -> BadPart:
    """Shrink the history of a failed ``search``. If time expires, the part may not be minimal."""
    assert search.verdict is False
    shrinker = _Shrinker(model, expired)
    shrinker.relax(shrinker.prefix(list(search.operations)))
    # Only a finished search knows which operation cannot be placed.
    last_search = shrinker.last_failed_search or search
    history = list(last_search.operations)
    linearized = set(last_search.order)
    return BadPart(
        operations=tuple(history),
        placed=tuple(history[index] for index in last_search.order),
        culprits=_due_operations(history, linearized),
        state=last_search.state_after,
        total=sum(1 for operation in search.operations if operation.known),
        placed_of_all=sum(1 for index in search.order if search.operations[index].known),
        smallest=shrinker.is_minimal,
    )


def _due_operations(history: Sequence[Operation], linearized: set[int]) -> tuple[Operation, ...]:
    """Return the completed operations that real-time order allows to be linearized next."""
    pending = [
        operation
        for index, operation in enumerate(history)
        if operation.known and index not in linearized
    ]
    first_return = min(
        (operation.returned for operation in pending if operation.returned is not None), default=0
    )
    return tuple(operation for operation in pending if operation.invoked < first_return)


class _Shrinker:
    def __init__(self, model: Model, expired: Callable[[], bool]) -> None:
        self.model = model
        self.expired = expired
        self.is_minimal = True
        self.last_failed_search: Search | None = None

    def is_out_of_time(self) -> bool:
        if expired := self.expired():
            self.is_minimal = False
        return expired

    def is_non_linearizable(self, history: Sequence[Operation]) -> bool:
        """Return True if a bounded search refutes the history; save it in ``last_failed_search``.

        A search that runs out of steps or time returns False and clears ``is_minimal``.
        """
        search = Search(self.model, history)
        # A long history needs a few steps for each operation even where there is no choice.
        while search.advance(TRY_STEPS) is None:
            if search.steps >= STEPS_PER_OPERATION * len(history) or self.expired():
                self.is_minimal = False
                return False
        if search.verdict is False:
            self.last_failed_search = search
        return search.verdict is False

    def prefix(self, history: list[Operation]) -> list[Operation]:
        """Bisect for the shortest prefix of the history that is not linearizable."""
        returns = sorted(
            operation.returned for operation in history if operation.returned is not None
        )
        low, high = 0, len(returns) - 1
        while low < high and not self.is_out_of_time():
            middle = (low + high) // 2
            if self.is_non_linearizable(_truncate(self.model, history, returns[middle])):
                high = middle
            else:
                low = middle + 1
        if self.last_failed_search is None and not self.is_out_of_time():
            self.is_non_linearizable(_truncate(self.model, history, returns[high]))
        return list(self.last_failed_search.operations) if self.last_failed_search else history

    def relax(self, history: list[Operation]) -> None:
        """Relax constraints, in chunks and then singly, while the history still fails."""

        def relax_chunk(indexes: Sequence[int]) -> bool:
            nonlocal history
            candidate = self._relax_range(history, indexes)
            if fails := candidate != history and self.is_non_linearizable(candidate):
                history = candidate
            return fails

        sizes = None
        while remove_chunks(lambda: range(len(history)), relax_chunk, sizes, self.is_out_of_time):
            sizes = [1]

    def _relax_range(self, history: list[Operation], indexes: Sequence[int]) -> list[Operation]:
        """Return the history with the operations at ``indexes`` relaxed.

        Those that may change the state get an unknown outcome, and the others are dropped.
        """
        relaxed = []
        for index, operation in enumerate(history):
            if index not in indexes or operation.repeats:
                relaxed.append(operation)
            elif _may_change_state(self.model, operation):
                repeats = operation.function not in self.model.grows
                relaxed.append(evolve(operation, returned=None, result=None, repeats=repeats))
        return _drop_unobserved(self.model, relaxed)


def _truncate(model: Model, history: Sequence[Operation], end: int) -> list[Operation]:
    """Truncate the history: running operations become unknown, and later ones are dropped."""
    remaining = []
    for operation in history:
        if operation.invoked > end:
            continue
        if operation.returned is None or operation.returned <= end:
            remaining.append(operation)
        elif _may_change_state(model, operation):
            remaining.append(evolve(operation, returned=None, result=None))
    return _drop_unobserved(model, remaining)


def _may_change_state(model: Model, operation: Operation) -> bool:
    """Return True if the operation may change the state when its outcome is unknown."""
    return not model.is_read(operation.function) and operation.result is not False


def _drop_unobserved(model: Model, history: list[Operation]) -> list[Operation]:
    """Drop operations of unknown outcome that are unobservable or duplicate a repeating one."""
    repeating: set[tuple[str, Any]] = set()
    deduplicated = []
    for operation in history:
        signature = (operation.function, exact(operation.argument))
        if not operation.repeats or signature not in repeating:
            deduplicated.append(operation)
        if operation.repeats:
            repeating.add(signature)
    history = deduplicated
    while True:
        length = len(history)
        # An observer mostly follows soon. So look there first, and drop a chain from its end.
        for index in reversed(range(length)):
            if history[index].known:
                continue
            if not model.observed(history[index], history[index:] + history[:index]):
                del history[index]
        if len(history) == length:
            return history
