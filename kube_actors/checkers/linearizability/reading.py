"""Read histories from files: Jepsen's EDN or its log, or JSON lines with the same fields.

An event is a map with ``process``, ``type`` (invoke, ok, fail, info), ``f`` and ``value``; further
fields are ignored. A history is one such map after another, or one vector of them. Keys are either
a field ``key`` or, as Jepsen's independent generator writes them, values that are pairs
``[key value]``; that is noticed when every invocation's value is such a pair. Transactions on one
key (``:txn``) name theirs inside. What the nemesis does is skipped.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final, Literal

from attrs import evolve, fields_dict, frozen

from kube_actors.checkers.linearizability.edn import (
    DEPTH_MAX,
    DIGITS_MAX,
    NAN,
    EdnError,
    Keyword,
    read_items,
)
from kube_actors.checkers.linearizability.history import Event, HistoryError
from kube_actors.checkers.linearizability.jepsen_log import is_log, read_log
from kube_actors.checkers.linearizability.transactions import TRANSACTION, split_transactions
from kube_actors.serialization import InputError, Malformed, StrictConverter, decode_text

FORMATS = ("edn", "json", "log")
_NON_SPACE = re.compile(r"\S")


def read_history(
    text: str | bytes,
    *,
    format: str = "auto",
    keyed: bool | None = None,
    transactions: bool = False,
) -> list[Event]:
    """Read a history. Raises HistoryError with ``line:column`` or ``line N``.

    ``format`` is edn, json, log or auto (by how the text begins); ``keyed`` says whether values are
    pairs ``[key value]``, None finds out. With ``transactions``, each ``txn`` stays as it is
    and may use several keys, and an event without ``f`` is a ``txn``.
    """
    try:
        text = decode_text(text)
    except InputError as error:
        raise HistoryError(f"line {error.line}", error.problem) from None
    if format == "auto":
        format = _guess_format(text)
    assert format in FORMATS, f"format is {format!r}"
    located_items = _READERS[format](text)
    events = []
    for where, item in located_items:
        if transactions and isinstance(item, dict):
            item = {"f": TRANSACTION} | item
        event = _parse_event(where, item)
        if event is not None:
            events.append(event)
    if not events:
        raise HistoryError("line 1", "no operation in the whole file")
    if keyed is None:
        keyed = _is_keyed(events)
    if keyed:
        events = list(map(_split_key, events))
    return events if transactions else list(split_transactions(events))


def _guess_format(text: str) -> str:
    if is_log(text):
        return "log"
    return "json" if re.match(r'[\s,\[(]*\{\s*"', text) else "edn"


def _read_edn(text: str) -> Iterator[tuple[str, Any]]:
    try:
        for item in read_items(text):
            yield f"line {item.line}:{item.column}", item.value
    except EdnError as error:
        raise HistoryError(f"line {error.line}:{error.column}", error.text) from None


def _read_json(text: str) -> Iterator[tuple[str, Any]]:
    """Yield values that follow each other, or the items of one array, however they are laid out."""
    decoder = json.JSONDecoder(
        object_pairs_hook=_reject_duplicate_keys, parse_int=_integer, parse_constant=_constant
    )
    start = 0
    line = 1
    position = _skip_whitespace(text, 0)
    in_array = text.startswith("[", position)
    if in_array:
        position = _skip_whitespace(text, position + 1)
    while True:
        is_at_end = text.startswith("]", position) if in_array else position >= len(text)
        if is_at_end:
            break
        line += text.count("\n", start, position)
        start = position
        try:
            value, end = decoder.raw_decode(text, start)
            value = _normalize(value)
        except json.JSONDecodeError as error:
            where = f"line {error.lineno}:{error.colno}"
            raise HistoryError(where, f"not JSON: {error.msg}") from None
        except (ValueError, RecursionError) as error:
            column = start - text.rfind("\n", 0, start)
            raise HistoryError(f"line {line}:{column}", f"not JSON: {error}") from None
        yield f"line {line}", value
        position = _skip_whitespace(text, end)
        if in_array and text.startswith(",", position):
            position = _skip_whitespace(text, position + 1)
    if in_array and (end := _skip_whitespace(text, position + 1)) < len(text):
        line += text.count("\n", start, end)
        raise HistoryError(f"line {line}", "not JSON: there is more after the array")


def _skip_whitespace(text: str, position: int) -> int:
    match = _NON_SPACE.search(text, position)
    return match.start() if match else len(text)


def _constant(word: str) -> float:
    return NAN if word == "NaN" else float(word)


def _reject_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    mapping = dict(pairs)
    if len(mapping) < len(pairs):
        raise ValueError("a name appears twice in one object")
    return mapping


def _integer(digits: str) -> int:
    if len(digits) > DIGITS_MAX:
        raise ValueError(f"a number of {len(digits)} digits, at most {DIGITS_MAX}")
    return int(digits)


def _normalize(value: Any, depth: int = 0) -> Any:
    """Make lists tuples and keywords strings, so that equal values have equal types."""
    if depth > DEPTH_MAX:
        raise ValueError(f"brackets are nested more than {DEPTH_MAX} deep")
    if isinstance(value, list | tuple):
        return tuple(_normalize(item, depth + 1) for item in value)
    if isinstance(value, frozenset):
        return frozenset(_normalize(item, depth + 1) for item in value)
    if type(value) is dict:
        return {name: _normalize(item, depth + 1) for name, item in value.items()}
    return str(value) if isinstance(value, Keyword) else value


@frozen
class _Operation:
    """An event as files have it. https://jepsen-io.github.io/jepsen/jepsen.history.html"""

    process: int | str
    type: Literal["invoke", "ok", "fail", "info"]
    f: str
    value: Any = None
    key: str | int | float | bool | None = None


_FIELDS: Final = tuple(fields_dict(_Operation))
_CONVERTER: Final = StrictConverter(foreign=True)


def _parse_event(where: str, value: Any) -> Event | None:
    """Read one event; None for what is not a client's."""
    final = isinstance(value, dict) and value.get("final?", value.get("final")) is True
    if isinstance(value, dict):
        if value.get("process") == "nemesis":
            return None
        if value.get("acknowledged?") is True:  # A release, whose type was changed for Knossos.
            value = {**value, "type": "ok"}
        value = {name: _normalize(value[name]) for name in _FIELDS if name in value}
    try:
        operation = _CONVERTER.read(_Operation, value)
    except Malformed as error:
        raise HistoryError(where, str(error)) from None
    return Event(
        operation.process, operation.type, operation.f, operation.value, operation.key, where, final
    )


def _is_keyed(events: list[Event]) -> bool:
    invocations = [event for event in events if event.type == "invoke"]
    if any(event.function == TRANSACTION for event in invocations):
        return False
    return bool(invocations) and all(map(_holds_key, invocations))


def _holds_key(event: Event) -> bool:
    value = event.value
    if event.key is not None or not isinstance(value, tuple) or len(value) != 2:
        return False
    return event.function != "cas" or (isinstance(value[1], tuple) and len(value[1]) == 2)


def _split_key(event: Event) -> Event:
    value = event.value
    if not isinstance(value, tuple) or len(value) != 2:
        raise HistoryError(event.where, f"value is {_short(value)}, expected [key value]")
    key, inner = value
    if key is not None and not isinstance(key, str | int | float | bool):
        raise HistoryError(event.where, f"the key is {_short(key)}, expected a scalar")
    return evolve(event, key=key, value=inner)


def _short(value: Any) -> str:
    return repr(value)[:60]


_READERS: Final = {"edn": _read_edn, "json": _read_json, "log": read_log}
