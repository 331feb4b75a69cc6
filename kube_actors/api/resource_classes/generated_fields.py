"""Fills in the random defaults that a manifest omits, such as a generated password.

A CRD's default is a constant, which all objects would share, and a value that is made at each read
would keep changing. So the CRD requires such a field, and a process that has declared the class
generates the value when the object is written.
"""

from typing import Any

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.codec import below, union_member
from kube_actors.api.resource_classes.defaults import is_generated
from kube_actors.api.resource_classes.fields import (
    array_of,
    fields_of,
    is_record,
    mapping_of,
    unwrap,
)
from kube_actors.api.resource_classes.writing import encode
from kube_actors.serialization import Malformed

_CLASSES: dict[tuple[str, str], type] = {}


def register(api_version: str, kind: str, cls: type) -> None:
    """Let ``cls`` generate the fields of this kind, in place of a class registered earlier."""
    _CLASSES[api_version, kind] = cls


def with_generated_fields(obj: Object, old: Object | None = None) -> Object:
    """Add the omitted fields that have random defaults. A value that ``old`` has is kept.

    The result equals ``obj`` if no field is omitted, or if this process has no class of its kind.
    """
    cls = _CLASSES.get((str(obj.get("apiVersion")), str(obj.get("kind"))))
    filled: Object = obj if cls is None else _filled(cls, obj, old, "")
    return filled


def _filled(annotation: Any, value: Any, old: Any, path: str) -> Any:
    try:
        hint = union_member(unwrap(annotation)[0], value, path)
    except Malformed:  # Validation reports it.
        return value
    if isinstance(value, list) and (array := array_of(hint)):
        _, hints, is_fixed = array
        hints = (*hints, *[Any] * len(value)) if is_fixed else hints * len(value)
        earlier = dict(enumerate(old)) if isinstance(old, list) else {}
        return [_filled(hints[at], item, earlier.get(at), path) for at, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    old = old if isinstance(old, dict) else {}
    if pair := mapping_of(hint):
        return {key: _filled(pair[1], item, old.get(key), path) for key, item in value.items()}
    result = dict(value)
    for field in fields_of(hint) if is_record(hint) else ():
        key, where = field.key, below(path, field.key)
        if where in ("metadata", "status") or not field.parameter:
            continue
        if key in value:
            result[key] = _filled(field.hint, value[key], old.get(key), where)
        elif field.default and field.has_factory and is_generated(field):
            result[key] = old[key] if key in old else encode(field.default(), where, field.hint)
    return result
