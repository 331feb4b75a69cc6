"""Sequential specifications (models) against which histories are checked.

A model is a pure state machine on hashable states. Besides ``step`` it may give hints that prune
the search: read-only functions, unobservable operations, and results that have become impossible.
"""

from collections.abc import Hashable, Sequence
from numbers import Rational
from typing import Any, ClassVar, Final, Protocol


class Refused:
    """The operation, with its result, is impossible in this state."""

    def __repr__(self) -> str:
        return "REFUSED"


REFUSED: Final = Refused()
BRIEF: Final = 60


class IllTyped(ValueError):
    """An operation that this model does not know, or a value that it cannot have."""


class Act(Protocol):
    """An operation as a model sees it; ``known`` is False if its outcome is unknown."""

    @property
    def function(self) -> str:
        """The function that was called: one of the model's ``reads`` or ``writes``."""

    @property
    def argument(self) -> Any:
        """The argument of the invocation, as ``Model.typed`` returned it."""

    @property
    def result(self) -> Any:
        """The response, as ``Model.answer`` returned it; meaningful only if ``known``."""

    @property
    def known(self) -> bool:
        """True if the operation completed, so that ``result`` is valid."""


class Model:
    """A sequential specification. Each subclass describes one data type."""

    name: ClassVar[str] = ""
    reads: ClassVar[frozenset[str]] = frozenset()
    writes: ClassVar[frozenset[str]] = frozenset()
    grows: ClassVar[frozenset[str]] = frozenset()
    """Writes that lead to ever new states when they are repeated."""

    def initial(self) -> Hashable:
        """The state before the first operation."""
        raise NotImplementedError

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """Return the state after the operation, or REFUSED if its result is impossible."""
        raise NotImplementedError

    def is_read(self, function: str) -> bool:
        """Return True if the operation changes no state, so the search need not defer it."""
        return function in self.reads

    def observes_failure(self, function: str) -> bool:
        """Return True if a failed operation reveals the state; otherwise it is ignored."""
        return False

    def typed(self, function: str, value: Any) -> Any:
        """Validate an invocation's value and return the operation's argument. Raises IllTyped."""
        if function not in self.reads and function not in self.writes:
            known = ", ".join(sorted(self.reads | self.writes))
            raise IllTyped(f"{self.name} has no {function[:BRIEF]!r}; it knows {known}")
        if function in self.reads:
            return None
        return self.typed_write(function, value)

    def typed_write(self, function: str, value: Any) -> Any:
        """Validate the value with which a write is invoked, and return it. Raises IllTyped."""
        return scalar(self, function, value)

    def answer(self, function: str, argument: Any, value: Any, *, failed: bool) -> Any:
        """Validate a completion's value and return the operation's result. Raises IllTyped."""
        if function in self.reads:
            return self.typed_answer(function, value)
        if value is not None and self.typed(function, value) != argument:
            raise IllTyped(
                f"{function} was invoked with {brief(argument)} and completes with {brief(value)}; "
                "a completion repeats that value, and has the type :fail if it was refused"
            )
        return not failed

    def typed_answer(self, function: str, value: Any) -> Any:
        """Read the result of a completed read. Raises IllTyped."""
        return scalar(self, function, value)

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if ``others`` may have seen the effect of ``act``; True is always safe.

        It is asked about operations of unknown outcome, to leave out those that do not matter.
        """
        return True

    def hopeless(self, state: Any, act: Act) -> bool:
        """Return True if ``act`` is impossible in ``state`` and in every state after it."""
        return False

    def missing(self, state: Any, act: Act) -> frozenset[Any] | None:
        """Return the arguments of the writes that must still happen before the read ``act`` fits.

        The search then applies writes of unknown outcome only when such a read needs them. A model
        whose writes do not all commute returns None.
        """
        return None

    def describe(self, act: Act) -> str:
        """Describe an operation for a report."""
        text = (
            act.function if act.argument is None else f"{act.function} {format_value(act.argument)}"
        )
        if not act.known:
            return f"{text} → ?"
        if act.function in self.reads:
            return f"{text} → {format_value(act.result)}"
        return text if act.result else f"{text} → refused"

    def describe_state(self, state: Any) -> str:
        """Describe a state for a report."""
        return format_value(state)


def scalar(model: Model, function: str, value: Any) -> Any:
    """Require a value that is no collection. Raises IllTyped."""
    if value is not None and not isinstance(value, int | float | str | Rational):
        raise IllTyped(f"{function} of a {model.name} has the value {brief(value)}, not a scalar")
    return value


def brief(value: Any) -> str:
    """Format a value for an error message, shortened if it is long."""
    text = format_value(value)
    return text if len(text) <= BRIEF else f"{text[: BRIEF - 1]}…"


def exact(value: Any) -> Any:
    """Return a key that tells types apart, because 1, 1.0 and True are equal in Python."""
    if isinstance(value, tuple):
        return tuple(map(exact, value))
    return (type(value), value)


def same(state: Any, answer: Any) -> bool:
    """Return True if two scalars have the same type and value."""
    return type(state) is type(answer) and bool(state == answer)


def format_value(value: Any) -> str:
    """Format a value as history files do."""
    if value is None:
        return "nil"
    if isinstance(value, tuple):
        return "[" + " ".join(format_value(item) for item in value) + "]"
    if isinstance(value, frozenset):
        return "#{" + " ".join(sorted(format_value(item) for item in value)) + "}"
    if isinstance(value, bool):
        return "true" if value else "false"
    return f'"{value}"' if isinstance(value, str) else str(value)
