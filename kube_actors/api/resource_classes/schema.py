"""The structural OpenAPI schema of a user's class, with controller-gen's mapping of types."""

import inspect
import types
from collections.abc import Iterable, Mapping
from datetime import date, datetime
from enum import Enum
from typing import Any, Literal, Union, get_args, get_origin

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.codec import to_data
from kube_actors.api.resource_classes.fields import (
    Field,
    fields_of,
    is_model,
    item_type,
    unwrap,
    value_type,
)

_SCALARS: Mapping[Any, Object] = {
    str: {"type": "string"},
    int: {"type": "integer"},
    float: {"type": "number"},
    bool: {"type": "boolean"},
    datetime: {"type": "string", "format": "date-time"},
    date: {"type": "string", "format": "date"},
    Any: {"x-kubernetes-preserve-unknown-fields": True},
}
_SERVER_FIELDS = {"metadata": "object", "apiVersion": "string", "kind": "string"}
"""The top-level fields of which a CRD gives only the type. A class can have them to read them."""
_SUPPORTED = (
    "str, int, float, bool, int | str, datetime, date, an Enum of strings or of integers, "
    "a Literal of strings, list[X], tuple[X, ...], dict[str, X], X | None, Any, an attrs class, "
    "a dataclass or a pydantic model"
)


def schema_of(annotation: Any, path: str, enclosing: tuple[type, ...] = ()) -> Object:
    """Return the schema of a type. Raises TypeError, naming ``path``, if it has none."""
    hint, _, extras = unwrap(annotation)
    schema = _type_schema(hint, path, enclosing)
    return schema | _constraints(extras, schema.get("type", ""))


def _type_schema(hint: Any, path: str, enclosing: tuple[type, ...]) -> Object:
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is None and hint in _SCALARS:
        return _SCALARS[hint]
    if is_model(hint):
        if hint in enclosing:
            raise TypeError(f"{path}: a CRD's schema cannot be recursive; use dict[str, Any] here")
        return _object_schema(hint, path, (*enclosing, hint))
    if isinstance(hint, type) and issubclass(hint, Enum):
        values = [member.value for member in hint]
        if set(map(type, values)) in ({str}, {int}):
            return {**_SCALARS[type(values[0])], "enum": values}
    if origin is Literal and all(isinstance(word, str) for word in arguments):
        return {"type": "string", "enum": list(arguments)}
    if inner := item_type(hint):
        return {"type": "array", "items": schema_of(inner, f"{path}[]", enclosing)}
    if inner := value_type(hint):
        if inner is Any:
            return {"type": "object", **_SCALARS[Any]}
        return {"type": "object", "additionalProperties": schema_of(inner, f"{path}[]", enclosing)}
    if origin in (Union, types.UnionType) and set(arguments) - {type(None)} == {int, str}:
        return {"x-kubernetes-int-or-string": True}
    raise TypeError(f"{path}: {hint!r} has no OpenAPI schema; use {_SUPPORTED}")


def _object_schema(cls: Any, path: str, enclosing: tuple[type, ...]) -> Object:
    properties: Object = {}
    required = []
    for field in fields_of(cls):
        if len(enclosing) == 1 and field.key in _SERVER_FIELDS:
            properties[field.key] = {"type": _SERVER_FIELDS[field.key]}
            continue
        schema = schema_of(field.hint, f"{path}.{field.name}", enclosing)
        if field.default is None and field.parameter:
            required.append(field.key)
        elif (default := _schema_default(field)) is not None:
            schema["default"] = default
        properties[field.key] = {**schema, **field.schema}
    # A dataclass without a docstring gets its signature as one.
    documented = cls.__doc__ and not cls.__doc__.startswith(f"{cls.__name__}(")
    described = {"description": inspect.cleandoc(cls.__doc__)} if documented else {}
    needed = {"required": required} if required else {}
    return {"type": "object", **described, "properties": properties, **needed}


def _schema_default(field: Field) -> Any:
    """Return a field's default as data; None if it has none, or if a factory makes it a time."""
    if field.default is None:
        return None
    value = field.default()
    return None if isinstance(value, date) and value is not field.default() else to_data(value)


def _constraints(extras: Iterable[Any], json_type: str) -> Object:
    """Translate the constraints of ``pydantic.Field`` and ``annotated_types`` into keywords."""
    size = {"array": "Items", "object": "Properties"}.get(json_type, "Length")
    keywords = {
        "ge": "minimum",
        "gt": "minimum",
        "le": "maximum",
        "lt": "maximum",
        "multiple_of": "multipleOf",
        "min_length": f"min{size}",
        "max_length": f"max{size}",
        "pattern": "pattern",
    }
    found: Object = {}
    for extra in extras:
        found |= _constraints(getattr(extra, "metadata", ()), json_type)
        for name, keyword in keywords.items():
            if isinstance(limit := getattr(extra, name, None), int | float | str):
                found[keyword] = limit
                if name in ("gt", "lt"):
                    found[f"exclusive{keyword.capitalize()}"] = True
    return found
