"""The effects of the built-in workloads' requests, apart from those for a register.

Each function maps a state, which starts as None, and a request's value to the next state and the
reply. States are immutable, so a protocol can send and store them.
"""

from collections.abc import Callable
from typing import Any, Final

_POLL_RECORDS_MAX: Final = 16


def _add(elements: Any, element: Any) -> tuple[Any, None]:
    return (elements or frozenset()) | {element}, None


def _increment(count: int | None, delta: int) -> tuple[int, None]:
    return (count or 0) + delta, None


def _generate(issued: int | None, _: None) -> tuple[int, int]:
    next_id = issued or 0
    return next_id + 1, next_id


def _send(log: Any, message: Any) -> tuple[Any, int]:
    log = log or ()
    return (*log, message), len(log)


def _poll(log: Any, offset: int) -> tuple[Any, Any]:
    records = (log or ())[offset : offset + _POLL_RECORDS_MAX]
    return log, tuple(enumerate(records, offset))


def _acquire(holder: int | None, token: int) -> tuple[int | None, bool]:
    return (token, True) if holder in (None, token) else (holder, False)


def _release(holder: int | None, token: int) -> tuple[int | None, None]:
    new_holder = None if holder == token else holder
    return new_holder, None


def _enqueue(queue: Any, element: Any) -> tuple[Any, None]:
    return (*(queue or ()), element), None


def _dequeue(queue: Any, _: None) -> tuple[Any, Any]:
    return (queue[1:], queue[0]) if queue else (queue, None)


def _transact(state: Any, steps: Any) -> tuple[Any, Any]:
    lists = dict(state or ())
    results = []
    for function, key, element in steps:
        if function == "append":
            lists[key] = (*lists.get(key, ()), element)
        results.append((function, key, lists.get(key, ()) if function == "r" else element))
    return tuple(lists.items()), tuple(results)


TRANSITIONS: Final[dict[str, Callable[[Any, Any], tuple[Any, Any]]]] = {
    "add": _add,
    "broadcast": _add,
    "increment": _increment,
    "generate": _generate,
    "send": _send,
    "poll": _poll,
    "acquire": _acquire,
    "release": _release,
    "enqueue": _enqueue,
    "dequeue": _dequeue,
    "txn": _transact,
}
