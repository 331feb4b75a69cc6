"""Conversion between API objects and instances of users' classes."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import date, datetime
from enum import Enum
from typing import Any, get_origin

import orjson

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.fields import (
    fields_of,
    is_model,
    is_pydantic,
    item_type,
    unwrap,
    value_type,
)
from kube_actors.api.resource_classes.metadata import ObjectMeta
from kube_actors.serialization import Malformed, StrictConverter, shown

_CONVERTER = StrictConverter(camel=True, foreign=True)


def from_object(kind: object, obj: Object) -> Any:
    """Convert an API object to an instance of ``kind`` if that is a class.

    Raises:
        Malformed: The class rejects the object. The message names the field and the object.
    """
    if not isinstance(kind, type):
        return obj
    try:
        return _decode(kind, obj, "")
    except Malformed as error:
        title = f"{kind.__name__} {shown(obj['metadata']['name'])}"
        raise Malformed(error.path, f"{error.text} (in {title})") from error.__cause__


def from_invalid_object(kind: object, obj: Object) -> Any:
    """Convert like ``from_object``, but bypass the validators that reject the object.

    A value that cannot be converted stays JSON data, and a missing required field is None.
    """
    return _salvage(kind, obj, "") if isinstance(kind, type) else obj


def to_data(value: Any) -> Any:
    """Copy a value as JSON data: instances become dicts, and None fields are left out."""
    if isinstance(value, Enum):
        return to_data(value.value)
    if isinstance(value, str | int | float | None):
        return value
    if isinstance(value, date):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, list | tuple):
        return [to_data(item) for item in value]
    if isinstance(value, Mapping):
        return {to_data(key): to_data(item) for key, item in value.items() if item is not None}
    cls: Any = type(value)
    if not is_model(cls):
        return _CONVERTER.write(value)
    data = {field.key: getattr(value, field.name) for field in fields_of(cls) if field.parameter}
    if isinstance(value, ObjectMeta):
        data = {key: item for key, item in data.items() if item}
    return to_data(data)


def _below(path: str, key: str) -> str:
    return ".".join(filter(None, (path, key)))


def _map_items(convert: Callable[[Any, Any, str], Any], hint: Any, value: Any, path: str) -> Any:
    """Convert the items of a list or dict. Any other value is returned as it is."""
    if isinstance(value, list) and (inner := item_type(hint)):
        items = [convert(inner, item, f"{path}[{index}]") for index, item in enumerate(value)]
        return items if get_origin(hint) is list else tuple(items)
    if isinstance(value, dict) and (inner := value_type(hint)):
        return {key: convert(inner, item, _below(path, key)) for key, item in value.items()}
    return value


def _decode(annotation: Any, value: Any, path: str) -> Any:
    hint, optional, _ = unwrap(annotation)
    if hint in (Any, None) or (optional and value is None):
        return value
    if not (is_model(hint) or item_type(hint) or value_type(hint)):
        return _decode_scalar(hint, value, path)
    shape, expected = (list, "a list") if item_type(hint) else (dict, "an object")
    if not isinstance(value, shape):
        raise Malformed(path, f"expected {expected}, got {shown(value)}")
    if is_pydantic(hint):
        return _decode_pydantic(hint, value, path)
    return (
        _decode_class(hint, value, path)
        if is_model(hint)
        else _map_items(_decode, hint, value, path)
    )


def _decode_scalar(hint: Any, value: Any, path: str) -> Any:
    try:
        if hint in (date, datetime):
            # RFC 3339 allows "t" and "z".
            return hint.fromisoformat(_CONVERTER.read(str, value).upper())
        return _CONVERTER.read(hint, value)
    except ValueError as error:
        raise Malformed(path, str(error)) from None


def _decode_class(cls: Any, value: Any, path: str) -> Any:
    arguments = {}
    for field in fields_of(cls):
        where = _below(path, field.key)
        if field.parameter and field.key in value:
            arguments[field.parameter] = _decode(field.hint, value[field.key], where)
        elif field.parameter and field.default is None:
            raise Malformed(where, "it is missing")
    try:
        return cls(**arguments)
    except ValueError as error:
        raise Malformed(path, str(error)) from error


def _decode_pydantic(cls: Any, value: Any, path: str) -> Any:
    # As JSON, so that a strict model also accepts the strings of enums and times. Also by name,
    # because a nested dataclass inherits the model's alias generator.
    text = orjson.dumps(_rename_keys(cls, value, path))
    try:
        return cls.__pydantic_validator__.validate_json(text, by_alias=True, by_name=True)
    except ValueError as error:
        first = error.errors()[0]  # type: ignore[attr-defined]
        raise Malformed(_below(path, ".".join(map(str, first["loc"]))), first["msg"]) from error


def _rename_keys(annotation: Any, value: Any, path: str) -> Any:
    """Replace the API's field names with those that pydantic expects, and drop unknown fields."""
    hint = unwrap(annotation)[0]
    if not (is_model(hint) and isinstance(value, dict)):
        return _map_items(_rename_keys, hint, value, path)
    present = [field for field in fields_of(hint) if field.parameter and field.key in value]
    return {
        field.parameter: _rename_keys(field.hint, value[field.key], _below(path, field.key))
        for field in present
    }


def _salvage(annotation: Any, value: Any, path: str) -> Any:
    try:
        return _decode(annotation, value, path)
    except Exception:  # A user's validator may raise anything.
        hint = unwrap(annotation)[0]
    if not (is_model(hint) and isinstance(value, dict)):
        return _map_items(_salvage, hint, value, path)
    attributes = {
        field.name: _salvage(field.hint, value[field.key], path)
        if field.key in value
        else field.default and field.default()
        for field in fields_of(hint)
    }
    if hasattr(hint, "model_construct"):
        with suppress(Exception):  # It still calls model_post_init, which may validate.
            return hint.model_construct(**attributes)
        state = {"fields_set": set(attributes), "extra": None, "private": None}
        attributes |= {f"__pydantic_{name}__": item for name, item in state.items()}
    instance = object.__new__(hint)
    for name, attribute in attributes.items():
        object.__setattr__(instance, name, attribute)
    return instance
