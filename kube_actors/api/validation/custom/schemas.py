"""Validation of a CRD's OpenAPI schema, apart from the structural rules.

Source: ``ValidateCustomResourceDefinitionOpenAPISchema`` of apiextensions-apiserver.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api.causes import Cause, Causes
from kube_actors.api.validation.numbers import one_of

Schema = Mapping[str, Any]
_TYPES = ("array", "boolean", "integer", "number", "object", "string")
_UNSUPPORTED = ("id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref")
_UNSUPPORTED_EVEN_IF_EMPTY = ("additionalItems", "$ref")
_OWN = frozenset(("metadata", "kind", "apiVersion"))
_LIST, _KEYS = "x-kubernetes-list-type", "x-kubernetes-list-map-keys"
_MAP, _EMBEDDED = "x-kubernetes-map-type", "x-kubernetes-embedded-resource"


@frozen
class _SchemaContext:
    """The position in a CRD's schema that is being validated, and the rules that apply there.

    ``own`` is true inside ``metadata``, ``kind`` or ``apiVersion``. ``no_defaults`` is the reason
    why defaults are forbidden here, or "" if they are allowed.
    """

    path: str
    no_defaults: str = ""
    own: bool = False
    root: bool = False

    def at(self, suffix: str) -> "_SchemaContext":
        return _SchemaContext(f"{self.path}{suffix}", self.no_defaults, self.own)


def schema_faults(schema: Schema, path: str) -> Causes:
    """Validate a whole OpenAPI schema, reporting errors under ``path``."""
    yield from _schema(schema, _SchemaContext(path, root=True))


def _schema(schema: Schema, place: _SchemaContext) -> Causes:
    yield from _standard(schema, place)
    if schema.get("uniqueItems"):
        detail = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        yield Cause.forbidden(f"{place.path}.uniqueItems", detail)
    extra = schema.get("additionalProperties")
    if extra is not None and extra is not True and schema.get("properties"):
        detail = "additionalProperties and properties are mutual exclusive"
        yield Cause.forbidden(f"{place.path}.additionalProperties", detail)
    for child, there in _children(schema, place):
        yield from _schema(child, there)
    yield from _extensions(schema, place.path)


def _children(schema: Schema, place: _SchemaContext) -> Iterator[tuple[Schema, _SchemaContext]]:
    extra = schema.get("additionalProperties")
    if isinstance(extra, dict):
        below = place.at(".additionalProperties")
        if place.own:
            why = "inside additionalProperties applying to object metadata"
            below = evolve(below, no_defaults=why)
        yield extra, below
    for key, child in (schema.get("properties") or {}).items():
        below = place.at(f".properties[{key}]")
        if key in _OWN and (place.root or schema.get(_EMBEDDED)):
            why = f"in top-level {key}" if place.root else place.no_defaults
            below = evolve(below, own=True, no_defaults=why)
        yield child, below
    if schema.get("not") is not None:
        yield schema["not"], place.at(".not")
    for key in ("allOf", "oneOf", "anyOf"):
        for index, child in enumerate(schema.get(key) or ()):
            yield child, place.at(f".{key}[{index}]")
    if isinstance(schema.get("items"), dict):
        yield schema["items"], place.at(".items")


def _standard(schema: Schema, place: _SchemaContext) -> Causes:
    type_, path = schema.get("type") or "", place.path
    if type_ and type_ not in _TYPES:
        yield Cause.not_supported(f"{path}.type", type_, _TYPES)
    if schema.get("default") is not None and place.no_defaults:
        yield Cause.forbidden(f"{path}.default", f"must not be set {place.no_defaults}")
    for key in _UNSUPPORTED:
        if schema.get(key) or (key in schema and key in _UNSUPPORTED_EVEN_IF_EMPTY):
            yield Cause.forbidden(f"{path}.{key}", f"{key} is not supported")
    if type_ == "null":
        detail = "type cannot be set to null, use nullable as an alternative"
        yield Cause.forbidden(f"{path}.type", detail)
    if isinstance(schema.get("items"), list):
        yield Cause.forbidden(f"{path}.items", "items must be a schema object and not an array")
    if place.own and schema.get(_EMBEDDED):
        yield Cause.forbidden(f"{path}.{_EMBEDDED}", "must not be used inside of resource meta")


def _must_be(schema: Schema, path: str, wanted: str, key: str) -> Causes:
    type_, detail = schema.get("type") or "", f"must be {wanted} if {key} is specified"
    if not type_:
        yield Cause.required(f"{path}.type", detail)
    elif type_ != wanted:
        yield Cause.invalid(f"{path}.type", type_, detail)


def _extensions(schema: Schema, path: str) -> Causes:
    preserve = "x-kubernetes-preserve-unknown-fields"
    if schema.get(preserve) is False:
        yield Cause.invalid(f"{path}.{preserve}", False, "must be true or undefined")
    if schema.get(_MAP) is not None:
        yield from _must_be(schema, path, "object", _MAP)
        yield from one_of(schema, _MAP, path, ("atomic", "granular"))
    kind, items = schema.get(_LIST), schema.get("items")
    if kind is not None and schema.get("type") != "array":
        yield from _must_be(schema, path, "array", _LIST)
    elif kind == "set" and isinstance(items, dict):
        yield from _atomic_items(items, f"{path}.items")
    yield from one_of(schema, _LIST, path, ("atomic", "set", "map"))
    if schema.get(_KEYS) and kind != "map":
        detail = f"must be map if {_KEYS} is non-empty"
        if kind is None:
            yield Cause.required(f"{path}.{_LIST}", detail)
        else:
            yield Cause.invalid(f"{path}.{_LIST}", kind, detail)
    if kind == "map":
        yield from _keyed(schema, items, path)
    if kind in ("set", "map") and isinstance(items, dict):
        yield from _present(schema, items, kind, path)


def _atomic_items(items: Schema, path: str) -> Causes:
    detail = f"must be atomic as item of a list with {_LIST}=set"
    if items.get("type") == "array" and items.get(_LIST) not in (None, "atomic"):
        yield Cause.invalid(f"{path}.{_LIST}", items[_LIST], detail)
    if items.get("type") == "object" and items.get(_MAP) != "atomic":
        yield Cause.invalid(f"{path}.{_MAP}", items.get(_LIST), detail)


def _keyed(schema: Schema, items: Any, path: str) -> Causes:
    keys = schema.get(_KEYS) or []
    if not keys:
        yield Cause.required(f"{path}.{_KEYS}", f"must not be empty if {_LIST} is map")
    if items is None:
        yield Cause.required(f"{path}.items", f"must have a schema if {_LIST} is map")
    if not isinstance(items, dict):
        return
    if items.get("type") != "object":
        detail = f"must be object if parent array's {_LIST} is map"
        yield Cause.invalid(f"{path}.items.type", items.get("type") or "", detail)
        return
    properties, seen = items.get("properties") or {}, set()
    for key in keys:
        if key not in properties:
            detail = "entries must all be names of item properties"
            yield Cause.invalid(f"{path}.{_KEYS}", keys, detail)
        elif properties[key].get("type") in ("array", "object"):
            detail = f"must be a scalar type if parent array's {_LIST} is map"
            place = f"{path}.items.properties[{key}].type"
            yield Cause.invalid(place, items["type"], detail)
        if key in seen:
            yield Cause.invalid(f"{path}.{_KEYS}", keys, "must not contain duplicate entries")
        seen.add(key)


def _present(schema: Schema, items: Schema, kind: str, path: str) -> Causes:
    """Check that set and map items are not nullable, and that map keys are always present."""
    if items.get("nullable"):
        detail = f"cannot be nullable when {_LIST} is {kind}"
        yield Cause.forbidden(f"{path}.items.nullable", detail)
    for key in schema.get(_KEYS) or () if kind == "map" else ():
        found = (items.get("properties") or {}).get(key)
        if found is None:
            continue
        place, why = f"{path}.items.properties[{key}]", f"this property is in {_KEYS}, so it"
        if key not in (items.get("required") or ()) and found.get("default") is None:
            detail = f"{why} must have a default or be a required property"
            yield Cause.required(f"{place}.default", detail)
        if found.get("nullable"):
            yield Cause.forbidden(f"{place}.nullable", f"{why} cannot be nullable")
