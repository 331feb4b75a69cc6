"""Client histories: invocations and completions, and the operations that they form.

A failed operation did not happen and is omitted. One that never completed, or is ``info``, may have
happened at any time after its invocation, or never. A malformed history is rejected with its
position.
"""

from collections.abc import Hashable, Iterable
from typing import Any

from attrs import field, frozen

from kube_actors.checkers.linearizability.models import IllTyped, Model

TYPES = ("invoke", "ok", "fail", "info")


class HistoryError(ValueError):
    """Not a history. ``where`` is ``line`` or ``line:column``, counting from 1."""

    def __init__(self, where: str, text: str) -> None:
        super().__init__(f"{where}: {text}")
        self.where = where
        self.text = text


@frozen
class Event:
    """An invocation or completion in a history; ``where`` is its position, for messages.

    ``final`` marks a read after all faults and writes have ended.
    """

    process: Hashable
    type: str
    function: str
    value: Any = None
    key: Hashable = None
    where: str = field(default="", eq=False)
    final: bool = False


@frozen
class Operation:
    """One operation on one key. ``invoked`` and ``returned`` are positions in the history.

    If ``returned`` is None the outcome is unknown, and ``result`` is meaningless. With ``repeats``,
    such an operation may take effect any number of times.
    """

    process: Hashable
    function: str
    argument: Any
    result: Any
    invoked: int
    returned: int | None
    key: Hashable = None
    where: str = field(default="", eq=False)
    repeats: bool = False

    @property
    def known(self) -> bool:
        """True if the operation returned; False if it is still open at the end."""
        return self.returned is not None


def operations(events: Iterable[Event], model: Model) -> list[Operation]:
    """Pair invocations with completions, ordered by invocation. Raises HistoryError."""
    open_by_process: dict[Hashable, tuple[int, Event]] = {}
    paired: list[Operation] = []
    for position, event in enumerate(events):
        if event.type not in TYPES:
            raise HistoryError(
                event.where, f"type is {event.type!r}, expected one of {', '.join(TYPES)}"
            )
        if event.type == "invoke":
            pending = open_by_process.get(event.process)
            if pending is not None:
                raise HistoryError(
                    event.where,
                    f"process {event.process} invokes {event.function} while its "
                    f"{pending[1].function} of {pending[1].where} is still open",
                )
            _check_typed(model, event, None)
            open_by_process[event.process] = (position, event)
            continue
        if event.process not in open_by_process:
            raise HistoryError(
                event.where,
                f"process {event.process} completes {event.function}, which it never invoked",
            )
        invoked, invocation = open_by_process.pop(event.process)
        if event.function != invocation.function or event.key != invocation.key:
            raise HistoryError(
                event.where,
                f"process {event.process} completes {_name(event)} but invoked "
                f"{_name(invocation)} at {invocation.where}",
            )
        returned = None if event.type == "info" else position
        operation = _operation(model, invocation, invoked, event, returned)
        if operation is not None:
            paired.append(operation)
    for invoked, invocation in open_by_process.values():
        operation = _operation(model, invocation, invoked, None, None)
        if operation is not None:
            paired.append(operation)
    paired.sort(key=lambda operation: operation.invoked)
    return paired


def _operation(
    model: Model, invocation: Event, invoked: int, completion: Event | None, returned: int | None
) -> Operation | None:
    """Combine an invocation and its completion, or return None if they constrain nothing.

    That holds for a read of unknown outcome, and for a failure that the model does not observe.
    """
    failed = completion is not None and completion.type == "fail"
    if failed and not model.observes_failure(invocation.function):
        return None
    if returned is None and model.is_read(invocation.function):
        return None
    argument, result = _check_typed(model, invocation, completion)
    return Operation(
        process=invocation.process,
        function=invocation.function,
        argument=argument,
        result=result,
        invoked=invoked,
        returned=returned,
        key=invocation.key,
        where=invocation.where,
    )


def _check_typed(model: Model, invocation: Event, completion: Event | None) -> tuple[Any, Any]:
    """Have the model validate the operation's argument and result."""
    try:
        if completion is None or completion.type == "info":
            return model.typed(invocation.function, invocation.value), None
        argument = model.typed(invocation.function, invocation.value)
        result = model.answer(
            invocation.function, argument, completion.value, failed=completion.type == "fail"
        )
    except IllTyped as error:
        where = invocation.where if completion is None else completion.where
        raise HistoryError(where, str(error)) from None
    return argument, result


def _name(event: Event) -> str:
    return event.function if event.key is None else f"{event.function} on key {event.key!r}"
