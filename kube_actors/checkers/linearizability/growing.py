"""Sequential models of a grow-only set and an append-only list."""

from collections.abc import Hashable, Sequence
from typing import Any

from attrs import frozen

from kube_actors.checkers.linearizability.models import (
    REFUSED,
    Act,
    IllTyped,
    Model,
    Refused,
    brief,
    format_value,
    scalar,
)


@frozen
class GrowingSet(Model):
    """The model of a grow-only set: ``add v`` inserts a value, and ``read`` returns all of them."""

    name = "set"
    reads = frozenset({"read"})
    writes = frozenset({"add"})

    def initial(self) -> Hashable:
        """An empty frozenset."""
        return frozenset()

    def typed_answer(self, function: str, value: Any) -> Any:
        """A read's collection as a frozenset of scalars. Raises IllTyped."""
        if not isinstance(value, tuple | frozenset):
            raise IllTyped(f"read of a set answers {brief(value)}, expected a collection")
        return frozenset(scalar(self, function, item) for item in value)

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """An ``add`` puts its value in; a read must have answered the whole set."""
        if act.function == "read":
            return state if state == act.result else REFUSED
        next_state: Hashable = state | {act.argument}
        return next_state

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if any read saw the added value."""
        return any(other.function == "read" and act.argument in other.result for other in others)

    def hopeless(self, state: Any, act: Act) -> bool:
        """Return True if the set has a value that the read lacks; values are never removed."""
        return act.function == "read" and not state <= act.result

    def missing(self, state: Any, act: Act) -> frozenset[Any]:
        """Return the values that the read saw and that are not yet added; adds commute."""
        return frozenset(act.result - state)


@frozen
class AppendList(Model):
    """The model of an append-only list: ``append v``, ``read``, and ``txn`` to do several at once.

    The argument of a ``txn`` is a tuple of ("append", v) and ("r", None); its result is a tuple of
    what the reads in it saw.
    """

    name = "append"
    reads = frozenset({"read"})
    writes = frozenset({"append", "txn"})
    grows = frozenset({"append", "txn"})

    def initial(self) -> Hashable:
        """An empty tuple."""
        return ()

    def typed_write(self, function: str, value: Any) -> Any:
        """Validate a scalar for ``append``, or [f value] pairs for ``txn``. Raises IllTyped.

        The value of a read within a ``txn`` is meaningless at invocation, and becomes None.
        """
        if function != "txn":
            return scalar(self, function, value)
        if not isinstance(value, tuple) or not all(isinstance(part, tuple) for part in value):
            raise IllTyped(f"txn of {brief(value)}, expected a vector of [f value]")
        for name, _ in value:
            if name not in ("append", "r"):
                raise IllTyped(f"txn of a list has {brief(name)}; it knows append, r")
        return tuple(
            (name, scalar(self, name, part) if name == "append" else None) for name, part in value
        )

    def typed_answer(self, function: str, value: Any) -> Any:
        """A read's list as a tuple of scalars; nil is the empty list. Raises IllTyped."""
        if value is None:
            return ()
        if not isinstance(value, tuple):
            raise IllTyped(f"read of a list answers {brief(value)}, expected a list")
        return tuple(scalar(self, function, item) for item in value)

    def answer(self, function: str, argument: Any, value: Any, *, failed: bool) -> Any:
        """Validate a completion's value; for a ``txn``, return the lists that its reads saw."""
        result = super().answer(function, argument, value, failed=failed)
        if function != "txn" or failed or value is None:
            return result
        return tuple(self.typed_answer("read", part) for name, part in value if name == "r")

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """Append to the end; every read, in a transaction too, must have answered the list so far.

        A transaction of unknown outcome has its appends only.
        """
        if act.function == "read":
            return state if state == act.result else REFUSED
        if act.function == "append":
            next_state: Hashable = (*state, act.argument)
            return next_state
        read_results = iter(act.result if act.known else ())
        for name, value in act.argument:
            if name == "append":
                state = (*state, value)
            elif act.known and next(read_results) != state:
                return REFUSED
        result: Hashable = state
        return result

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if any read, also in a transaction, saw a value of this append."""
        appended = _appended(act)
        for other in others:
            for read_result in _read_results(other):
                for value in appended:
                    if value in read_result:
                        return True
        return False

    def hopeless(self, state: Any, act: Act) -> bool:
        """Return True if the list, which only grows, is not a prefix of what a read saw."""
        return any(read_result[: len(state)] != state for read_result in _read_results(act))

    def describe(self, act: Act) -> str:
        """Describe an operation, or each part of a transaction."""
        if act.function != "txn":
            return super().describe(act)
        read_results = iter(act.result if act.known else ())
        texts = []
        for name, value in act.argument:
            if name == "append":
                texts.append(f"append {format_value(value)}")
            elif act.known:
                texts.append(f"read → {format_value(next(read_results))}")
            else:
                texts.append("read → ?")
        return "txn " + ", ".join(texts) + ("" if act.known else " → ?")


def _appended(act: Act) -> tuple[Any, ...]:
    if act.function == "append":
        return (act.argument,)
    if act.function == "txn":
        return tuple(value for name, value in act.argument if name == "append")
    return ()


def _read_results(act: Act) -> tuple[Any, ...]:
    """Return the values seen by the reads of a completed operation."""
    if not act.known:
        return ()
    if act.function == "read":
        return (act.result,)
    return tuple(act.result) if act.function == "txn" else ()
