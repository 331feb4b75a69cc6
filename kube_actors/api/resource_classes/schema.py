"""The structural OpenAPI schema of a user's class, with controller-gen's mapping of types."""

import inspect
import re
from collections.abc import Iterable
from contextlib import suppress
from enum import Flag
from typing import Any

from kube_actors.api.kinds import Object
from kube_actors.api.resource_classes.codec import SERVER_FIELDS
from kube_actors.api.resource_classes.defaults import has_constant_default, is_generated
from kube_actors.api.resource_classes.fields import (
    Field,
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
from kube_actors.api.resource_classes.scalars import json_type, text_form
from kube_actors.api.resource_classes.writing import encode
from kube_actors.serialization import Malformed

_ANYTHING = {"x-kubernetes-preserve-unknown-fields": True}
_SUPPORTED = (
    "str, int, float, bool, bytes, Decimal, datetime, date, time, timedelta, UUID, Path, a URL, an "
    "Enum or Literal with values of one type, a list, tuple, set, dict or union of these, Any, a "
    "TypedDict, an attrs class, a dataclass or a pydantic model"
)
_UNICODE = {r"\w": r"\pL\pM\pN\p{Pc}\w", r"\d": r"\p{Nd}\d", r"\s": r"\pZ\v\x85\s"}
_TOKEN = re.compile(r"\\.|\[\^?\]?(?:\[:\w+:\]|\\.|[^]])*\]|\(\?<?[=!]")
_UNTRANSLATABLE = re.compile(r"\\[bB1-9]|\(|\[\^.*\\[WDS]")
Enclosing = tuple[type, ...]


def schema_of(annotation: Any, path: str, enclosing: Enclosing = (), null: bool = True) -> Object:
    """Return the schema of a type. Raises TypeError, naming ``path``, if it has none.

    Without ``null``, the server drops a null even if the type allows None.
    """
    hint, optional, extras = unwrap(annotation)
    schema = dict(_type_schema(hint, path, enclosing))
    if null and (optional or hint is Any):
        schema["nullable"] = True
        if "enum" in schema:  # Kubernetes tests a null against `enum`, but not against `allOf`.
            schema["allOf"] = [{"enum": schema.pop("enum")}]
    limits = {} if text_form(hint) else _constraints(extras, schema.get("type", ""))
    return schema | _with_go_pattern(limits)


def _type_schema(hint: Any, path: str, enclosing: Enclosing) -> Object:
    if hint is Any:
        return _ANYTHING
    if members := members_of(hint):
        return _union_schema(members, path, enclosing)
    if is_record(hint):
        if hint in enclosing:
            raise TypeError(f"{path}: a CRD's schema cannot be recursive; use dict[str, Any] here")
        return _object_schema(hint, path, (*enclosing, hint))
    if array := array_of(hint):
        _, hints, is_fixed = array
        first, *others = (schema_of(each, f"{path}[]", enclosing) for each in hints)
        items = first if others.count(first) == len(others) else {**_ANYTHING, "nullable": True}
        size = {"minItems": len(hints), "maxItems": len(hints)} if is_fixed else {}
        return {"type": "array", "items": items, **size}
    if pair := mapping_of(hint):
        key, optional, _ = unwrap(pair[0])
        if optional or (key is not Any and json_type(key) not in ("string", "integer")):
            raise TypeError(f"{path}: JSON has no keys of type {pair[0]!r}; use a list of entries")
        if pair[1] is Any:
            return {"type": "object", **_ANYTHING}
        entries = schema_of(pair[1], f"{path}[]", enclosing)
        return {"type": "object", "additionalProperties": entries}
    if form := text_form(hint):
        return form.schema
    if not (found := json_type(hint)):
        raise TypeError(f"{path}: {hint!r} has no OpenAPI schema; use {_SUPPORTED}")
    is_flag = isinstance(hint, type) and issubclass(hint, Flag)
    values = [] if is_flag else list(choices_of(hint))
    return {"type": found, "enum": values} if values else {"type": found}


def _union_schema(members: tuple[Any, ...], path: str, enclosing: Enclosing) -> Object:
    schemas = [schema_of(member, path, enclosing) for member in members]
    found = [json_type(member) for member in members]
    records = [member for member in members if is_record(member)]
    tag = tag_of(records) if len(records) > 1 else None
    if len(set(found)) < len(found) - (len(records) - 1 if tag else 0) or not all(found):
        names = " | ".join(getattr(member, "__name__", str(member)) for member in members)
        raise TypeError(
            f"{path}: the members of {names} cannot be told apart in JSON; keep one member of each "
            'JSON type, or give each class a tag, such as `type: Literal["s3"]`'
        )
    if set(found) == {"integer", "string"}:
        return {"x-kubernetes-int-or-string": True}
    if set(found) == {"integer", "number"}:
        return {"type": "number"}
    return _tagged_schema(tag[0], schemas) if tag and set(found) == {"object"} else _ANYTHING


def _tagged_schema(tag: str, schemas: list[Object]) -> Object:
    """Merge the members' fields, as a structural schema demands. ``anyOf`` has those required."""
    properties: Object = {}
    for key, schema in (pair for each in schemas for pair in each["properties"].items()):
        # The server would add one member's default to the others, so the class fills it in.
        schema = {word: value for word, value in schema.items() if word != "default"}
        is_shared = properties.get(key, schema) == schema
        properties[key] = schema if is_shared else {**_ANYTHING, "nullable": True}
    tags = [each["properties"][tag] for each in schemas]
    properties[tag] = {"type": tags[0]["type"], "enum": [v for each in tags for v in each["enum"]]}
    cases = [
        {"properties": {tag: {"enum": own["enum"]}}, "required": each.get("required", [tag])}
        for own, each in zip(tags, schemas, strict=True)
    ]
    merged = {"type": "object", "properties": properties, "required": [tag], "anyOf": cases}
    is_open = any(_ANYTHING.keys() <= each.keys() for each in schemas)
    return merged | {"x-kubernetes-map-type": "atomic"} | (_ANYTHING if is_open else {})


def _object_schema(cls: Any, path: str, enclosing: Enclosing) -> Object:
    properties: Object = {}
    required = []
    for field in _checked_fields(cls, path):
        if len(enclosing) == 1 and field.key in SERVER_FIELDS:
            properties[field.key] = {"type": SERVER_FIELDS[field.key]}
            continue
        where = f"{path}.{field.name}"
        schema = schema_of(field.hint, where, enclosing, field.stores_null)
        # No object is created with a status, and a status is often written in parts.
        in_status = where.split(".")[1] == "status"
        if not field.parameter:
            pass
        elif field.default is None:
            required += [] if in_status and len(enclosing) == 1 else [field.key]
        elif has_constant_default(field):
            with suppress(Malformed):  # The class fills in a default such as infinity.
                if (default := encode(field.default(), where, field.hint)) is not None:
                    schema["default"] = default
        elif not in_status and is_generated(field):
            required.append(field.key)  # The writer generates it; see generated_fields.py.
        properties[field.key] = {**schema, **field.schema}
    # A dataclass without a docstring gets its signature as one.
    documented = cls.__doc__ and not cls.__doc__.startswith(f"{cls.__name__}(")
    described = {"description": inspect.cleandoc(cls.__doc__)} if documented else {}
    needed = {"required": required} if required else {}
    extras = _ANYTHING if keeps_extras(cls) else {}
    return {"type": "object", **described, "properties": properties, **needed, **extras}


def _checked_fields(cls: Any, path: str) -> tuple[Field, ...]:
    """Return a class's fields. Raises TypeError if an instance cannot be rebuilt from them."""
    try:
        fields = fields_of(cls)
    except NameError as error:
        raise TypeError(
            f"{path}: {error}; define that class first, at the top level of its module, or use "
            "dict[str, Any] if the class is recursive"
        ) from None
    names: dict[str, str] = {}
    for field in fields:
        if names.setdefault(field.key, field.name) != field.name:
            raise TypeError(
                f"{path}: {names[field.key]} and {field.name} are both stored as {field.key!r}; "
                "rename one of these fields"
            )
    if is_model(cls) and not is_pydantic(cls):
        try:
            inspect.signature(cls).bind(**{each.parameter: 0 for each in fields if each.parameter})
        except TypeError as error:
            raise TypeError(
                f"{path}: {cls.__name__} cannot be built from its fields ({error}); "
                "make the constructor take the fields, and give other parameters a default"
            ) from None
    return fields


def _constraints(extras: Iterable[Any], kind: str) -> Object:
    """Translate the constraints of ``pydantic.Field`` and ``annotated_types`` into keywords."""
    size = {"array": "Items", "object": "Properties"}.get(kind, "Length")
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
        found |= _constraints(getattr(extra, "metadata", ()), kind)
        for name, keyword in keywords.items():
            if isinstance(limit := getattr(extra, name, None), int | float | str):
                found[keyword] = limit
                if name in ("gt", "lt"):
                    found[f"exclusive{keyword.capitalize()}"] = True
    return found


def _with_go_pattern(keywords: Object) -> Object:
    """Widen a pattern's classes, which are ASCII in Go. Only the model checks what Go cannot."""
    pattern = keywords.pop("pattern", "")
    if not pattern or any(map(_UNTRANSLATABLE.match, _TOKEN.findall(pattern))):
        return keywords

    def widen(token: re.Match[str]) -> str:
        wide = re.sub(r"\\.", lambda escape: _UNICODE.get(escape[0], escape[0]), token[0])
        return f"[{wide}]" if token[0] in _UNICODE else token[0] if token[0][1] == "^" else wide

    return keywords | {"pattern": _TOKEN.sub(widen, pattern)}
