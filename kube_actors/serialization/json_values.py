"""Strict JSON parsing of external input: one value, no duplicate keys, no NaN or Infinity."""

import json
from collections.abc import Callable
from typing import Any, NoReturn

from kube_actors.serialization.errors import Malformed, shown


def parse_json(text: str | bytes, *, parse_int: Callable[[str], Any] | None = None) -> Any:
    """Parse one JSON value. Raises Malformed, with a one-line message, for invalid JSON.

    A duplicate key in an object is rejected because it is ambiguous.
    """
    try:
        return json.loads(
            text, object_pairs_hook=_once, parse_int=parse_int, parse_constant=_no_constant
        )
    except json.JSONDecodeError as error:
        # A single line is often one of many in a file, where "line 1" would mislead.
        line = f"line {error.lineno} " if "\n" in error.doc else ""
        raise Malformed("", f"not JSON: {error.msg}: {line}column {error.colno}") from None
    except (ValueError, RecursionError) as error:
        raise Malformed("", f"not JSON: {error}") from None


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        names = [name for name, _ in pairs]
        twice = next(name for name in names if names.count(name) > 1)
        raise ValueError(f"the name {shown(twice)} appears twice in one object")
    return found


def _no_constant(word: str) -> NoReturn:
    raise ValueError(f"{word} is not a number")
