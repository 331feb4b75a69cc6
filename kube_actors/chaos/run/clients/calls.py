"""Maps generated operations to calls of the ``--client`` file, and results to outcomes. Pure."""

import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from kube_actors.chaos.plan import Functions
from kube_actors.chaos.record import Outcome
from kube_actors.consensus import Request

Answer = tuple[Outcome, Any]


class WrongResult(ValueError):
    """A client function returned an invalid result. The message says what is allowed."""


class Opaque(NamedTuple):
    """A client function's result that JSON cannot carry, represented by its ``repr``."""

    text: str

    def __repr__(self) -> str:
        return self.text


class FileCall(NamedTuple):
    """A call of a function in the ``--client`` file; ``read_result`` parses what it returns."""

    name: str
    arguments: tuple[Any, ...]
    read_result: Callable[[Any], Answer]


def call_of(request: Request, functions: Functions) -> FileCall:
    """Return the call of the ``--client`` file that performs the operation ``request``.

    Raises ValueError if the file has no function for the operation.

    A function of a custom workload is passed ``key``, ``value`` or both, according to its parameter
    names.
    """
    key, value = request.key, request.value
    built_in: dict[str, FileCall] = {
        "read": FileCall("get", (key,), _stored_value),
        "write": FileCall("put", (key, value), _acknowledgement),
        "cas": FileCall("cas", (key, request.expected, value), _success),
        "txn": FileCall("transact", (value,), lambda result: _transaction(value, result)),
        "acquire": FileCall("acquire", (key, value), _success),
        "release": FileCall("release", (key, value), lambda _: ("ok", None)),
        "enqueue": FileCall("enqueue", (value,), _acknowledgement),
        "dequeue": FileCall("dequeue", (), _stored_value),
        "generate": FileCall("generate", (), _identifier),
    }
    call = built_in.get(request.function)
    if call and call.name in functions:
        return call
    name, given = request.function, {"key": key, "value": value}
    if name not in functions:
        raise ValueError(f"the workload needs the function {call.name if call else name}()")
    if not given.keys() >= set(functions[name]):
        raise ValueError(f"the parameters of {name}() may only be key and value")
    return FileCall(name, tuple(given[each] for each in functions[name]), _plain_value)


def is_read(request: Request) -> bool:
    """Check whether an operation only reads, so that a standby replica can answer it."""
    if request.function == "txn":
        return all(step[0] == "r" for step in request.value)
    return request.function == "read"


_DECIMAL: Final = re.compile(r"\s*-?[0-9]{1,18}\s*")


def _number(value: Any, expected: str) -> Any:
    """Parse a value that was read from the store back into the integer that was written.

    A string that is not a decimal number is returned unchanged.
    """
    if isinstance(value, str):
        return int(value) if _DECIMAL.fullmatch(value) else value
    if type(value) is int or (type(value) is float and value.is_integer()):
        return int(value)
    raise WrongResult(expected)


def _stored_value(result: Any) -> Answer:
    expected = "the stored value as a number or as text, or None if the key has no value"
    return "ok", None if result is None else _number(result, expected)


def _acknowledgement(result: Any) -> Answer:
    return "info" if result is False else "ok", None


def _success(result: Any) -> Answer:
    if result is not None and not isinstance(result, int):
        raise WrongResult("True or False")
    return ("ok", True) if result else ("fail", None)


def _identifier(result: Any) -> Answer:
    return ("info", None) if result is None else _plain_value(result)


def _plain_value(result: Any) -> Answer:
    if isinstance(result, Opaque):
        raise WrongResult("numbers, text, or lists and dictionaries of them")
    return "ok", result


def _transaction(steps: Any, result: Any) -> Answer:
    if result is None:
        return "fail", None
    expected = f"the steps {list(steps)} with a list in each read, or None if it was aborted"
    if not isinstance(result, list) or len(result) != len(steps):
        raise WrongResult(expected)
    done = []
    for (function, key, element), step in zip(steps, result, strict=True):
        match step:
            case ["append", its_key, its_element] if function == "append":
                is_same = _number(its_element, expected) == element
                done.append((function, key, element))
            case ["r", its_key, list() | None as elements] if function == "r":
                is_same = True
                done.append((function, key, tuple(_number(e, expected) for e in elements or ())))
            case _:
                raise WrongResult(expected)
        if not is_same or _number(its_key, expected) != key:
            raise WrongResult(expected)
    return "ok", tuple(done)
