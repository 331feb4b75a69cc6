"""The input and output of checkers: the calls of a history, and an anomaly among them."""

import math
from collections.abc import Hashable, Iterable, Sequence
from typing import Any, Final

from attrs import define, field, frozen

from kube_actors.checkers.linearizability import Event, HistoryError, Model, operations

_ITEMS_SHOWN: Final = 8


@define(eq=False)
class Call:
    """One request of a history, with its outcome.

    Attributes:
        client: The client that sent it.
        function: The kind of request.
        value: Its argument.
        key: The object that it addresses, or None.
        invoked: The position of its invocation among all invocations and outcomes.
        where: Its time and node, or its line in a file, for messages.
        outcome: ``ok``; ``fail`` if it had no effect; ``info`` if that is unknown.
        result: The value of the reply, if the outcome is ``ok``.
        returned: The position of its outcome; infinite if that is unknown.
        final: It is a read after all faults and writes have ended.
        began_s: The time of its invocation, if the history has times.
        ended_s: When it returned, or its client stopped waiting.
    """

    client: Hashable
    function: str
    value: Any
    key: Hashable
    invoked: int
    where: str
    outcome: str = "info"
    result: Any = None
    returned: float = math.inf
    final: bool = False
    began_s: float = 0.0
    ended_s: float = 0.0

    def __str__(self) -> str:
        argument = "" if self.value is None else f" {brief(self.value)}"
        key = "" if self.key in (None, 0) else f" on key {brief(self.key)}"
        return f"{'final ' if self.final else ''}{self.function}{argument}{key} ({self.where})"


@frozen
class Anomaly:
    """A checker's finding: the ``name`` of the property or anomaly, and the evidence.

    ``calls`` has the calls that the text is about.
    """

    name: str
    text: str
    calls: tuple[Call, ...] = field(default=(), eq=False)


class _Untyped(Model):
    """Keeps every operation as it is, failed ones included."""

    def observes_failure(self, function: str) -> bool:
        return True

    def typed(self, function: str, value: Any) -> Any:
        return value

    def answer(self, function: str, argument: Any, value: Any, *, failed: bool) -> Any:
        return None if failed else value


def pair_events(events: Sequence[Event]) -> list[Call]:
    """Pair invocations with their outcomes, in the order of invocation. Raises HistoryError."""
    calls = []
    for operation in operations(events, _Untyped()):
        call = Call(
            operation.process,
            operation.function,
            operation.argument,
            operation.key,
            operation.invoked,
            operation.where,
        )
        call.final = events[operation.invoked].final
        if operation.returned is not None:
            completion = events[operation.returned]
            call.outcome = completion.type
            call.result = operation.result
            call.returned = operation.returned
            call.final |= completion.final
        calls.append(call)
    return calls


def by_key(history: Iterable[Call], *functions: str) -> Iterable[list[Call]]:
    """Group the calls by key. Raises HistoryError for a call of any other function."""
    groups: dict[Hashable, list[Call]] = {}
    for call in history:
        if call.function not in functions:
            known = ", ".join(functions)
            raise HistoryError(call.where, f"the model has no {brief(call.function)}, only {known}")
        groups.setdefault(call.key, []).append(call)
    return groups.values()


def completed(history: Iterable[Call], function: str) -> list[Call]:
    """List the calls of one function that succeeded."""
    return [call for call in history if call.function == function and call.outcome == "ok"]


def malformed(call: Call, value: object, expected: str) -> HistoryError:
    """Build the error for an argument or a result of the wrong shape."""
    return HistoryError(call.where, f"{call.function} has {brief(value)}, expected {expected}")


def integer(call: Call, value: object) -> int:
    """Return a value of a call if it is an integer. Raises HistoryError."""
    if type(value) is not int:
        raise malformed(call, value, "an integer")
    return value


def hashable(value: Any) -> Any:
    """Return a value with each map in it replaced by the set of its items."""
    try:
        hash(value)
    except TypeError:
        if isinstance(value, dict):
            return frozenset(map(hashable, value.items()))
        return tuple(map(hashable, value)) if isinstance(value, tuple | list) else repr(value)
    return value


def brief(value: object) -> str:
    """Format a value for a message, without the middle of a long collection."""
    if isinstance(value, set | frozenset):
        value = sorted(value, key=lambda item: (len(repr(item)), repr(item)))
    if not isinstance(value, tuple | list):
        return "nil" if value is None else repr(value)[:60]
    if len(value) > _ITEMS_SHOWN:
        tail = " ".join(map(brief, value[-4:]))
        return f"[{brief(value[0])} … {tail}]"
    return f"[{' '.join(map(brief, value))}]"
