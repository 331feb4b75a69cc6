"""Uniqueness checks for ``x-kubernetes-list-type`` set and map in custom resources."""

from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api.causes import Cause, Causes, show

Schema = Mapping[str, Any]


def unique_lists(schema: Schema, value: Any, path: str = "") -> Causes:
    """Check all set and map lists nested in ``value`` for duplicates."""
    if isinstance(value, list):
        yield from _list(schema, value, path)
        items = schema.get("items")
        if isinstance(items, dict):
            for index, child in enumerate(value):
                yield from unique_lists(items, child, f"{path}[{index}]")
    elif isinstance(value, dict):
        properties, extra = schema.get("properties") or {}, schema.get("additionalProperties")
        for key, child in value.items():
            if key in properties:
                yield from unique_lists(properties[key], child, f"{path}.{key}" if path else key)
            elif isinstance(extra, dict):
                yield from unique_lists(extra, child, f"{path}[{key}]")


def _list(schema: Schema, value: list[Any], path: str) -> Causes:
    kind = schema.get("x-kubernetes-list-type")
    if kind == "set":
        for index in _repeated(value):
            yield Cause.duplicate(f"{path}[{index}]", value[index])
    elif kind == "map":
        for index, item in enumerate(value):
            if item is not None and not isinstance(item, dict):
                detail = "must be an object for an array of list-type map"
                yield Cause.invalid(f"{path}[{index}]", item, detail)
                return
        names = schema.get("x-kubernetes-list-map-keys") or ()
        keys = [{name: item[name] for name in names if name in (item or {})} for item in value]
        for index in _repeated(keys):
            yield Cause.duplicate(f"{path}[{index}]", keys[index])


def _repeated(values: list[Any]) -> Iterator[int]:
    """Yield the index of the second occurrence of each duplicated value."""
    seen: dict[str, int] = {}
    for index, value in enumerate(values):
        shown = show(value)
        seen[shown] = seen.get(shown, 0) + 1
        if seen[shown] == 2:
            yield index
