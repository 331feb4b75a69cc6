"""Structural schema rules for CRDs: every field has a type outside allOf, anyOf, oneOf and not.

Source: apiextensions-apiserver's ``pkg/apiserver/schema/validation.go``. As there, errors are
sorted by their message.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api.causes import Cause, Causes
from kube_actors.api.patterns import MalformedPattern, compile_pattern

Schema = Mapping[str, Any]
_EITHER = [{"type": "integer"}, {"type": "string"}]
_ROOT, _ITEM, _FIELD = "root", "item", "field"
_EMPTY = {
    _ROOT: "must not be empty at the root",
    _ITEM: "must not be empty for specified array items",
    _FIELD: "must not be empty for specified object fields",
}
_INT_OR_STRING = "x-kubernetes-int-or-string"
_PRESERVE = "x-kubernetes-preserve-unknown-fields"
_EMBEDDED = "x-kubernetes-embedded-resource"
# Keywords forbidden inside allOf, anyOf, oneOf and not, each with its word for the error message.
_FORBIDDEN = {
    "type": "empty",
    "default": "undefined",
    "title": "empty",
    "description": "empty",
    "nullable": "false",
    _PRESERVE: "false",
    _EMBEDDED: "false",
    _INT_OR_STRING: "false",
    "x-kubernetes-list-map-keys": "empty",
    "x-kubernetes-list-type": "undefined",
    "x-kubernetes-map-type": "undefined",
    "x-kubernetes-validations": "empty",
}


def structural_faults(schema: Schema, path: str) -> list[Cause]:
    """Return the errors that make a schema non-structural; empty if it is structural."""
    found = [*_invariants(schema, _ROOT, path), *_complete(schema, schema, path, path)]
    return sorted(found, key=str)


def _invariants(schema: Schema, level: str, path: str) -> Causes:
    items, extra = schema.get("items"), schema.get("additionalProperties")
    if schema.get("type") == "array" and items is None:
        yield Cause.required(f"{path}.items", "must be specified")
    if isinstance(items, dict):
        yield from _invariants(items, _ITEM, f"{path}.items")
    for key, child in (schema.get("properties") or {}).items():
        yield from _invariants(child, _FIELD, f"{path}.properties[{key}]")
    if extra is not None and level == _ROOT:
        yield Cause.forbidden(f"{path}.additionalProperties", "must not be used at the root")
    if isinstance(extra, dict):
        yield from _invariants(extra, _FIELD, f"{path}.additionalProperties")
    if schema.get(_INT_OR_STRING):
        for key in (_PRESERVE, _EMBEDDED):
            if schema.get(key):
                detail = f"must be false if {_INT_OR_STRING} is true"
                yield Cause.invalid(f"{path}.{key}", True, detail)
    yield from _combinations(schema, path, either=True)
    yield from _type(schema, level, path)
    yield from _metadata(schema, level, path)


def _type(schema: Schema, level: str, path: str) -> Causes:
    type_ = schema.get("type") or ""
    if schema.get(_EMBEDDED):
        detail = f"must be object if {_EMBEDDED} is true"
        if not type_:
            yield Cause.required(f"{path}.type", detail)
        elif type_ != "object":
            yield Cause.invalid(f"{path}.type", type_, detail)
        if schema.get("additionalProperties") is not None:
            detail = f"must not be used if {_EMBEDDED} is set"
            yield Cause.forbidden(f"{path}.additionalProperties", detail)
        if not schema.get(_PRESERVE) and not schema.get("properties"):
            detail = f"must not be empty if {_EMBEDDED} is true without {_PRESERVE}"
            yield Cause.required(f"{path}.properties", detail)
    elif not type_ and not schema.get(_INT_OR_STRING) and not schema.get(_PRESERVE):
        yield Cause.required(f"{path}.type", _EMPTY[level])
    if level == _ROOT and type_ and type_ != "object":
        yield Cause.invalid(f"{path}.type", type_, "must be object at the root")


def _metadata(schema: Schema, level: str, path: str) -> Causes:
    properties = schema.get("properties") or {}
    if level != _ROOT and not schema.get(_EMBEDDED):
        return
    for key in ("kind", "apiVersion"):
        if key in properties and properties[key].get("type") != "string":
            given = properties[key].get("type") or ""
            yield Cause.invalid(f"{path}.properties[{key}].type", given, "must be string")
    metadata = properties.get("metadata")
    if metadata is None:
        return
    place = f"{path}.properties[metadata]"
    if metadata.get("type") != "object":
        yield Cause.invalid(f"{place}.type", metadata.get("type") or "", "must be object")
    names = set(metadata.get("properties") or {})
    specified = {
        key for key, value in metadata.items() if value and key not in ("type", "properties")
    }
    if level == _ROOT and (specified - {"default"} or names - {"name", "generateName"}):
        detail = (
            "must not specify anything other than name and generateName, but metadata is "
            "implicitly specified"
        )
        yield Cause.forbidden(place, detail)


def _combinations(schema: Schema, path: str, *, either: bool = False) -> Causes:
    """Check a schema's allOf, anyOf, oneOf and not, and its pattern.

    ``either`` allows the two ways of specifying int-or-string.
    """
    for name, each in _parts(schema):
        if either and name.startswith("anyOf") and schema["anyOf"] == _EITHER:
            continue
        excused = either and name == "allOf[0]" and each.get("anyOf") == _EITHER
        yield from _nested(each, f"{path}.{name}", either=excused)
    if schema.get("pattern"):
        try:
            compile_pattern(schema["pattern"])
        except MalformedPattern as error:
            detail = f"must be a valid regular expression, but isn't: {error}"
            yield Cause.invalid(f"{path}.pattern", schema["pattern"], detail)


def _nested(schema: Schema, path: str, *, either: bool = False) -> Causes:
    yield from _combinations(schema, path, either=either)
    if isinstance(schema.get("items"), dict):
        yield from _nested(schema["items"], f"{path}.items")
    for key, child in (schema.get("properties") or {}).items():
        yield from _nested(child, f"{path}.properties[{key}]")
    if schema.get("additionalProperties"):
        place = f"{path}.additionalProperties"
        yield Cause.forbidden(place, "must be undefined to be structural")
    for key, needed in _FORBIDDEN.items():
        if schema.get(key) or (key == "default" and schema.get(key) is not None):
            yield Cause.forbidden(f"{path}.{key}", f"must be {needed} to be structural")
    if "metadata" in (schema.get("properties") or {}):
        place = f"{path}.properties[metadata]"
        yield Cause.forbidden(place, "must not be specified in a nested context")


def _parts(schema: Schema) -> Iterator[tuple[str, Schema]]:
    if schema.get("not") is not None:
        yield "not", schema["not"]
    for key in ("allOf", "anyOf", "oneOf"):
        for index, each in enumerate(schema.get(key) or ()):
            yield f"{key}[{index}]", each


def _complete(schema: Schema, outer: Schema, path: str, place: str) -> Causes:
    """Check that fields named in the combinators of ``schema`` are also declared in ``outer``."""
    for name, each in _parts(schema):
        yield from _complete_nested(each, outer, path, f"{place}.{name}")


def _complete_nested(schema: Schema, outer: Schema, path: str, place: str) -> Causes:
    yield from _complete(schema, outer, path, place)
    if isinstance(schema.get("items"), dict):
        items = outer.get("items")
        if isinstance(items, dict):
            yield from _complete_nested(schema["items"], items, f"{path}.items", f"{place}.items")
        else:
            yield Cause.required(f"{path}.items", f"because it is defined in {place}.items")
    properties = outer.get("properties") or {}
    for key, child in (schema.get("properties") or {}).items():
        here, there = f"{path}.properties[{key}]", f"{place}.properties[{key}]"
        if key in properties:
            yield from _complete_nested(child, properties[key], here, there)
        else:
            yield Cause.required(here, f"because it is defined in {there}")
