"""Writes instances as JSON data, and checks that the data would be read back as the instance.

These cases do not come back equal:

- A recursive class, a union that JSON cannot tell apart, two fields with one camelCase name, a
  required ``InitVar``: ``TypeError`` at the declaration
- NaN, infinity, an integer beyond 64 bits, a ``datetime`` without a zone, a subclass with more
  fields, a set in an ``Any`` field, a converter that changes its own result: ``ValueError`` at the
  write
- An instance whose data its class rejects, such as pydantic's ``Base64Str``: ``ValueError`` at the
  write
- A value that is read as a similar one, such as a tuple in a ``list`` field: Written, with a logged
  warning
- A value assigned to a field with ``init=False``, or to a private attribute of a pydantic model:
  Not stored, with a logged warning. The class computes the field at each read.
- None, where the installed CRD does not allow ``null``: The default is stored, and the client logs
  a warning. Apply ``crd_of`` again.
"""

import logging
import math
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import suppress
from datetime import date, datetime
from enum import Enum
from functools import lru_cache
from pathlib import PurePath
from typing import Any, get_args
from uuid import UUID

from kube_actors.api.resource_classes.codec import below, decode, from_object
from kube_actors.api.resource_classes.fields import Field, fields_of, is_model, mapping_of, unwrap
from kube_actors.api.resource_classes.metadata import ObjectMeta
from kube_actors.api.resource_classes.official import is_official, without_models
from kube_actors.api.resource_classes.scalars import plain_base, text_form
from kube_actors.serialization import Malformed

_log = logging.getLogger(__name__)
_ABSENT: Any = object()
_CONVERTIBLE = (str, int, float, type(None), Enum, date, UUID, PurePath, list, tuple, Mapping)
"""Programs write these types where a field has another type, and are content with the JSON form."""


class Unreadable(Malformed):
    """A class rejects the data of its own instance. The text and the cause may quote a value."""


def to_data(value: Any) -> Any:
    """Copy a manifest or status as JSON data. None is left out of dicts that are in no instance.

    Raises:
        Malformed: An instance has a value that would be lost. The message names the field.
    """
    if value is None or type(value) in (str, int, float, bool):
        return value
    if isinstance(value, list | tuple):
        return [to_data(item) for item in value]
    if isinstance(value, Mapping):
        return {to_data(key): to_data(item) for key, item in value.items() if item is not None}
    if is_official(type(value)):
        return without_models(value)
    if not is_model(type(value)):
        return encode(value, "")
    data = encode(value, type(value).__name__)
    _check_read_back(value, data)
    return data


def encode(value: Any, path: str, hint: Any = Any) -> Any:
    """Convert a value of a field with the type ``hint`` to JSON data. Raises Malformed."""
    if isinstance(value, Enum):
        return encode(value.value, path)
    if isinstance(value, str | int | float | None):
        return _checked_scalar(value, path)
    if isinstance(value, datetime) and value.utcoffset() is None and _mentions(hint, datetime):
        raise Malformed(path, "the datetime has no time zone; give it one, such as tzinfo=UTC")
    if is_model(type(value)):
        return _encode_instance(value, path)
    if form := next(filter(None, map(text_form, type(value).__mro__)), None):
        return form.write(value)
    if isinstance(value, Sequence | Set):
        items = [encode(item, f"{path}[{at}]", hint) for at, item in enumerate(value)]
        # A set's order differs between processes, and another order would be a change.
        return sorted(items, key=_rank) if isinstance(value, Set) else items
    if isinstance(value, Mapping):
        pair = mapping_of(unwrap(hint)[0])
        has_no_null = bool(pair) and unwrap(pair[1])[0] is not Any and not unwrap(pair[1])[1]
        return {
            str(encode(key, path)): encode(item, below(path, key), pair[1] if pair else hint)
            for key, item in value.items()
            if not (item is None and has_no_null)
        }
    raise Malformed(path, f"a {type(value).__name__} has no JSON form; convert the value first")


def _rank(item: Any) -> tuple[float, str]:
    return item if isinstance(item, int | float) else 0, repr(item)


def _mentions(hint: Any, cls: type) -> bool:
    core = unwrap(hint)[0]
    return core is cls or any(_mentions(each, cls) for each in get_args(core))


def _checked_scalar(value: Any, path: str) -> Any:
    if isinstance(value, float):
        if not math.isfinite(value):
            raise Malformed(path, f"JSON has no {value}; use None or a finite number")
        return float(value)
    if isinstance(value, int) and not -(2**63) <= value < 2**63:
        raise Malformed(path, "Kubernetes stores integers of 64 bits; use a str or Decimal field")
    if isinstance(value, str) and not value.isascii():
        try:
            value.encode()
        except UnicodeEncodeError:
            raise Malformed(path, "the string is not valid Unicode; use a bytes field") from None
    if plain_base(type(value)):  # The subclass may print itself differently.
        return str.__str__(value) if isinstance(value, str) else int(value)
    return value


def _encode_instance(instance: Any, path: str) -> dict[str, Any]:
    fields = fields_of(type(instance))
    data = encode(getattr(instance, "__pydantic_extra__", None) or {}, path)
    data |= _encode_fields(instance, [field for field in fields if field.parameter], path)
    if isinstance(instance, ObjectMeta):
        return {key: item for key, item in data.items() if item}
    return dict(data)


def _encode_fields(instance: Any, fields: list[Field], path: str) -> Iterator[tuple[str, Any]]:
    for field in fields:
        item = getattr(instance, field.name, _ABSENT)
        if item is _ABSENT or (item is None and not field.stores_null):
            continue
        try:
            yield field.key, encode(item, below(path, field.name), field.hint)
        except Malformed:
            # A default such as infinity comes back if the field is left out.
            if field.default is None or not (item is field.default() or item == field.default()):
                raise


def _read_back(instance: Any, data: Any) -> Any:
    """Decode an instance's data; ``_ABSENT`` if its class rejects it."""
    with suppress(Exception):  # A user's validator may raise anything.
        return decode(type(instance), data, type(instance).__name__)
    return _ABSENT


def _raise_read_error(cls: type, data: Any) -> None:
    """Raise what a read of the data would raise. An object that lacks only its status is read."""
    try:
        if "metadata" in data:
            from_object(cls, data)
        else:
            decode(cls, data, cls.__name__)
    except Malformed as error:
        raise Unreadable(error.path, error.text) from error.__cause__
    except Exception as error:  # A user's validator may raise anything.
        raise Unreadable(cls.__name__, str(error)) from error


def _check_read_back(instance: Any, data: Any) -> None:
    name = type(instance).__name__
    if (first := _read_back(instance, data)) is _ABSENT:
        _raise_read_error(type(instance), data)
        return
    differences = list(_differences(instance, first, name))
    if not differences and instance != first and first == _read_back(instance, data):
        _warn_once(f"{name}: a private attribute or a field with init=False is not stored")
    for path, written, read in differences:
        old, new = type(written), type(read)
        if is_model(old) and is_model(new) and len(fields_of(old)) > len(fields_of(new)):
            remedy = "declare the field as a union of classes with a Literal tag"
            raise Malformed(path, f"{new.__name__} lacks fields of {old.__name__}; {remedy}")
        text = f"this {old.__name__} would be read back as a different {new.__name__}"
        has_other_keys = isinstance(written, Mapping) and any(type(key) is int for key in written)
        if has_other_keys or not (is_model(old) or isinstance(written, _CONVERTIBLE)):
            raise Malformed(path, f"{text}; declare its type in the class, or convert the value")
        second = _read_back(first, encode(first, ""))
        if any(where == path for where, *_ in _differences(first, second, name)):
            remedy = "make its converter or validator leave a converted value unchanged"
            raise Malformed(path, f"the class changes this value at every read; {remedy}")
        _warn_once(f"{path.partition('[')[0]}: {text}")


@lru_cache(maxsize=1024)
def _warn_once(text: str) -> None:
    # Not with `warnings`, which a program's tests may turn into errors.
    _log.warning("%s", text)


def _differences(one: Any, other: Any, path: str) -> Iterator[tuple[str, Any, Any]]:
    """Yield the path and both values wherever two values differ."""
    if one is other or one == other:
        return
    if is_model(type(one)) and type(one) is type(other):
        for field in fields_of(type(one)):
            if field.parameter:
                pair = (getattr(each, field.name, None) for each in (one, other))
                yield from _differences(next(pair), next(pair), below(path, field.name))
    elif isinstance(one, Mapping) and isinstance(other, Mapping) and one.keys() == other.keys():
        for key in one:
            yield from _differences(one[key], other[key], f"{path}[{key!r}]")
    elif isinstance(one, list | tuple) and type(one) is type(other) and len(one) == len(other):
        for at, items in enumerate(zip(one, other, strict=True)):
            yield from _differences(*items, f"{path}[{at}]")
    else:
        yield path, one, other
