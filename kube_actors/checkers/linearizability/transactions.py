"""Jepsen's transactions on one key: ``:txn`` with the micro-operations ``:append``, ``:r``, ``:w``.

``[[:append 3 2] [:r 3 [1 2]]]`` is one operation on key 3. One micro-operation alone is what it
would be without a transaction: ``append``, ``read`` or ``write``; several stay a ``txn``, which the
model of a list knows. A transaction over several keys is refused: keys are checked one by one,
which would tear it apart.
"""

from collections.abc import Hashable, Iterable, Iterator
from typing import Any, Final

from attrs import evolve

from kube_actors.checkers.linearizability.history import Event, HistoryError
from kube_actors.checkers.linearizability.models import exact, format_value

TRANSACTION: Final = "txn"
NAMES: Final = {"append": "append", "r": "read", "w": "write"}


def split_transactions(events: Iterable[Event]) -> Iterator[Event]:
    """Set each transaction's key, and turn a single micro-operation into a plain operation.

    Raises HistoryError for a transaction that is malformed or uses several keys.
    """
    open_invocations: dict[Hashable, Event] = {}
    for event in events:
        if event.function != TRANSACTION:
            yield event
            continue
        if event.type == "invoke":
            event = open_invocations[event.process] = _on_one_key(event)
        else:
            invocation = open_invocations.pop(event.process, None)
            if event.value is None and event.type != "ok" and invocation is not None:
                event = evolve(event, function=invocation.function, key=invocation.key)
            else:
                event = _on_one_key(event)
        yield event


def _on_one_key(event: Event) -> Event:
    """Move a transaction's key from its steps to the event. Raises HistoryError for several keys.

    A transaction of one step becomes a plain append, read or write.
    """
    steps = event.value
    if event.key is not None:
        raise HistoryError(
            event.where,
            "a transaction must not have a key of its own: put the keys inside its steps",
        )
    if not isinstance(steps, tuple) or not steps:
        raise HistoryError(
            event.where, f"txn of {format_value(steps)[:60]}, expected a vector of [f key value]"
        )
    micro_operations = [_parse_micro_operation(event, part) for part in steps]
    keys = {exact(key): key for _, key, _ in micro_operations}
    if len(keys) > 1:
        key_names = ", ".join(map(format_value, keys.values()))[:60]
        raise HistoryError(
            event.where,
            f"a transaction over {len(keys)} keys ({key_names}): keys are checked one by one here, "
            "so only transactions on a single key can be; the model list-append takes any",
        )
    function, key, value = micro_operations[0]
    if len(micro_operations) == 1:
        return evolve(event, function=NAMES[function], key=key, value=value)
    return evolve(event, key=key, value=tuple((name, part) for name, _, part in micro_operations))


def _parse_micro_operation(event: Event, part: Any) -> tuple[str, Any, Any]:
    """Validate one step of a transaction, and return (function, key, value or None)."""
    if not isinstance(part, tuple) or not 2 <= len(part) <= 3:
        raise HistoryError(
            event.where, f"{format_value(part)[:60]} in a txn, expected [f key value]"
        )
    function, key = part[:2]
    if not isinstance(function, str) or function not in NAMES:
        raise HistoryError(
            event.where, f"{format_value(function)[:60]} in a txn, it knows {', '.join(NAMES)}"
        )
    if key is None or not isinstance(key, str | int | float | bool):
        raise HistoryError(event.where, f"the key is {format_value(key)[:60]}, expected a scalar")
    return str(function), key, part[2] if len(part) == 3 else None
