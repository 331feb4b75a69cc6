"""Reads API objects as instances of users' classes."""

from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from typing import Any, Literal, get_origin

import attrs
import orjson

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.fields import (
    array_of,
    choices_of,
    fields_of,
    is_model,
    is_pydantic,
    is_record,
    keeps_extras,
    mapping_of,
    members_of,
    tag_of,
    unwrap,
)
from kube_actors.api.resource_classes.official import is_official, to_model
from kube_actors.api.resource_classes.scalars import json_type, plain_base, text_form
from kube_actors.serialization import Malformed, StrictConverter, shown

SERVER_FIELDS = {"metadata": "object", "apiVersion": "string", "kind": "string"}
"""The top-level fields of which a CRD gives only the type. A class can have them to read them."""
_JSON_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array"}
_CONVERTER = StrictConverter(camel=True, foreign=True)


def from_object(kind: object, obj: Object) -> Any:
    """Convert an API object to an instance of ``kind`` if that is a class.

    Raises:
        Malformed: The class rejects the object. The message names the field and the object.
    """
    if not isinstance(kind, type):
        return obj
    if is_official(kind):
        return to_model(kind, obj)
    try:
        return decode(kind, obj, "")
    except Malformed as error:
        if error.path == "status" and "status" not in obj:  # No object is created with a status.
            with suppress(Malformed):
                return decode(kind, {**obj, "status": {}}, "")
            return _salvage(kind, obj, "")
        title = f"{kind.__name__} {shown(obj['metadata'].get('name', ''))}"
        raise Malformed(error.path, f"{error.text} (in {title})") from error.__cause__


def from_invalid_object(kind: object, obj: Object) -> Any:
    """Convert like ``from_object``, but bypass the validators that reject the object.

    A value that cannot be converted stays JSON data, and a missing required field is None.
    """
    is_own = isinstance(kind, type) and not is_official(kind)
    return _salvage(kind, obj, "") if is_own else from_object(kind, obj)


def below(path: str, key: object) -> str:
    """Return the path of a field or key."""
    return f"{path}.{key}" if path else str(key)


def _map_items(convert: Callable[[Any, Any, str], Any], hint: Any, value: Any, path: str) -> Any:
    """Convert the items of a list or the values of a dict. Other values are returned unchanged."""
    if isinstance(value, list) and (array := array_of(hint)):
        _, hints, is_fixed = array
        hints = (*hints, *[Any] * len(value)) if is_fixed else hints * len(value)
        return [convert(hints[at], item, f"{path}[{at}]") for at, item in enumerate(value)]
    if isinstance(value, dict) and (pair := mapping_of(hint)):
        return {key: convert(pair[1], item, below(path, key)) for key, item in value.items()}
    return value


def union_member(hint: Any, value: Any, path: str) -> Any:
    """Choose a union's member by the value's JSON type and tag. Another type is returned."""
    if not (members := members_of(hint)):
        return hint
    found = _JSON_TYPES.get(type(value), "object")
    fitting = [each for each in members if json_type(each) == found] or [
        each for each in members if found == "integer" and json_type(each) == "number"
    ]
    if not fitting:
        expected = " or ".join(dict.fromkeys(map(json_type, members)))
        raise Malformed(path, f"expected {expected}, got {shown(value)}")
    if found == "object" and len(fitting) > 1 and (tag := tag_of(fitting)):
        key, classes = tag
        return classes[_choice(list(classes), value.get(key), below(path, key))]
    return fitting[0]


def _choice(choices: list[Any], value: Any, path: str) -> Any:
    if value not in choices:
        raise Malformed(path, f"expected one of {', '.join(map(str, choices))}, got {shown(value)}")
    return value


def decode(annotation: Any, value: Any, path: str) -> Any:
    """Convert JSON data to a type. Raises Malformed."""
    hint, optional, _ = unwrap(annotation)
    if hint in (Any, None) or (optional and value is None):
        return value
    hint = union_member(hint, value, path)
    array, pair = array_of(hint), mapping_of(hint)
    if not (array or pair or is_record(hint)):
        return _decode_scalar(hint, value, path)
    shape, expected = (list, "a list") if array else (dict, "an object")
    if not isinstance(value, shape):
        raise Malformed(path, f"expected {expected}, got {shown(value)}")
    if not (array or pair):
        return (_decode_pydantic if is_pydantic(hint) else _decode_class)(hint, value, path)
    items = _map_items(decode, hint, value, path)
    if array:
        return array[0](items)
    return {_decode_key(pair[0], key, path): item for key, item in items.items()}


def _decode_key(hint: Any, key: str, path: str) -> Any:
    is_number = json_type(unwrap(hint)[0]) == "integer" and key.removeprefix("-").isdecimal()
    return decode(hint, int(key) if is_number else key, below(path, key))


def _decode_scalar(hint: Any, value: Any, path: str) -> Any:
    if get_origin(hint) is Literal:
        return choices_of(hint)[_choice(list(choices_of(hint)), value, path)]
    if hint is float and type(value) is int:
        return float(value)  # Go writes a whole float without a decimal point.
    try:
        if form := text_form(hint):
            is_number = type(value) is int and "type" not in form.schema
            return form.read(str(value) if is_number else _CONVERTER.read(str, value))
        return _CONVERTER.read(hint, value)
    except ValueError as error:
        raise Malformed(path, str(error)) from None
    except ArithmeticError:
        raise Malformed(path, f"{shown(value)} is not a valid {hint.__name__}") from None


def _decode_class(cls: Any, value: Any, path: str) -> Any:
    arguments = {}
    for field in fields_of(cls):
        where = below(path, field.key)
        if field.parameter and field.key in value:
            arguments[field.parameter] = decode(field.hint, value[field.key], where)
        elif field.parameter and field.default is None:
            raise Malformed(where, "it is missing")
    try:
        return cls(**arguments)
    except ValueError as error:
        raise Malformed(path, str(error)) from error


def _decode_pydantic(cls: Any, value: Any, path: str) -> Any:
    # As JSON, so that a strict model also accepts the strings of enums and times. Also by name,
    # because a nested dataclass inherits the model's alias generator.
    data, validator = _for_pydantic(cls, value, path), cls.__pydantic_validator__
    text = None
    with suppress(TypeError):  # It has values that pydantic cannot read from our JSON.
        text = orjson.dumps(data, option=orjson.OPT_PASSTHROUGH_SUBCLASS)
    try:
        if text is None:
            return validator.validate_python(data, strict=False, by_alias=True, by_name=True)
        return validator.validate_json(text, by_alias=True, by_name=True)
    except ValueError as error:
        first = error.errors()[0]  # type: ignore[attr-defined]
        raise Malformed(below(path, ".".join(map(str, first["loc"]))), first["msg"]) from error


def _for_pydantic(annotation: Any, value: Any, path: str) -> Any:
    """Use pydantic's field names, drop unknown fields, and decode what it spells otherwise."""
    hint, _, marks = unwrap(annotation)
    if value is None:
        return None
    for extra in (each for outer in marks for each in getattr(outer, "metadata", [outer])):
        if hint is bytes and hasattr(extra, "encoder"):  # Such as Base64Bytes, which decodes.
            return extra.encoder.encode(decode(hint, value, path))
    with suppress(Malformed):  # A validator of the model may still convert the value.
        hint = union_member(hint, value, path)
    if hint in (bytes, timedelta) or (isinstance(hint, type) and attrs.has(hint)):
        return decode(hint, value, path)
    if plain_base(hint) and not hasattr(hint, "__get_pydantic_core_schema__"):
        return decode(hint, value, path)  # pydantic only checks that it is an instance.
    if get_origin(hint) is Literal and isinstance(value, str | int):
        return choices_of(hint).get(value, value)
    if not (is_record(hint) and isinstance(value, dict)):
        items = _map_items(_for_pydantic, hint, value, path)
        if isinstance(items, dict) and (pair := mapping_of(hint)) and pair[0] is not str:
            return {_decode_key(pair[0], key, path): item for key, item in items.items()}
        return items
    known = {field.key: field for field in fields_of(hint)}
    extras = (
        value.keys() - known.keys() - set(() if path else SERVER_FIELDS)
        if keeps_extras(hint)
        else ()
    )
    return {key: value[key] for key in sorted(extras)} | {
        field.parameter: _for_pydantic(field.hint, value[key], below(path, key))
        for key, field in known.items()
        if field.parameter and key in value
    }


def _salvage(annotation: Any, value: Any, path: str) -> Any:
    try:
        return decode(annotation, value, path)
    except Exception:  # A user's validator may raise anything.
        hint = unwrap(annotation)[0]
    with suppress(Malformed):
        hint = union_member(hint, value, path)
    if not (is_model(hint) and isinstance(value, dict)):
        items, array = _map_items(_salvage, hint, value, path), array_of(hint)
        return tuple(items) if array and array[0] is tuple and isinstance(items, list) else items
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
