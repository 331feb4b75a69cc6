"""JSONPath evaluation for printer columns, with a work limit because CRD authors are untrusted."""

from collections.abc import Callable
from typing import Any

from kube_actors.api.jsonpath import JsonPathError, parse_jsonpath

_FOUND_MAX, _UNION_MAX = 1000, 8


class BadPath(ValueError):
    """A printer column's JSONPath is invalid, or would be too expensive to evaluate."""


def compile_path(text: str) -> Callable[[Any], list[Any]]:
    """Return a function that finds a column's values in an object; raises ``BadPath``."""
    try:
        path = parse_jsonpath(text)
    except JsonPathError:
        raise BadPath(text) from None
    # Unions and descents in a row would multiply the work.
    if len(path.branches) > 1 or sum(path.branches) > _UNION_MAX:
        raise BadPath(text)

    def values(obj: Any) -> list[Any]:
        try:
            return path.find(obj, _FOUND_MAX)
        except JsonPathError:
            return []

    return values
