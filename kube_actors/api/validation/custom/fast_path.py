"""A fast check that a custom resource matches its schema, tried before the full validation.

The schema is compiled once into closures that return true only if a value is certainly valid; the
detailed checks are then skipped. Nearly every written object is valid.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from kube_actors.api.kinds import Definition, Object
from kube_actors.api.patterns import MalformedPattern, RegexTooExpensive, compile_pattern
from kube_actors.api.validation.custom.formats import INT64, has_format, in_range, known_format

Schema = Mapping[str, Any]
Fits = Callable[[Any], bool]
_BOUNDS = ("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf")
_OTHERS = ("anyOf", "oneOf", "allOf", "not", "x-kubernetes-embedded-resource", "uniqueItems")


def obviously_valid(definition: Definition, obj: Object) -> bool:
    """Check whether ``obj`` certainly matches its schema; False means a full check is needed."""
    fits: Fits | None = definition.derived.get("valid")
    if fits is None:
        fits = definition.derived["valid"] = _fits(definition.tree)
    try:
        return fits(obj)
    except RegexTooExpensive:
        return False


def _never(value: Any) -> bool:
    return False


def _int_or_string(value: Any) -> bool:
    return type(value) is str or (type(value) is int and value in INT64)


def _fits(schema: Schema) -> Fits:
    if any(schema.get(key) for key in _OTHERS) and not schema.get("x-kubernetes-int-or-string"):
        return _never
    made = _by_type(schema)
    if "enum" in schema:
        allowed = frozenset(each for each in schema["enum"] if isinstance(each, str))
        plain = made
        return lambda value: type(value) is str and value in allowed and plain(value)
    if schema.get("nullable"):
        present = made
        return lambda value: value is None or present(value)
    return made


def _by_type(schema: Schema) -> Fits:
    type_ = schema.get("type")
    if schema.get("x-kubernetes-int-or-string"):
        bounded = any(schema.get(key) is not None for key in (*_BOUNDS, "pattern", "format"))
        others = any(key in schema for key in ("oneOf", "not", "minLength", "maxLength"))
        return _never if bounded or others else _int_or_string
    if type_ == "object" or (type_ is None and schema.get("properties")):
        return _object(schema)
    if type_ == "array":
        return _array(schema)
    if type_ == "string":
        return _string(schema)
    if type_ in ("integer", "number"):
        return _number(schema)
    if type_ == "boolean":
        return lambda value: type(value) is bool
    untyped = set(schema) <= {"x-kubernetes-preserve-unknown-fields", "description", "nullable"}
    return (lambda value: value is not None) if untyped else _never


def _string(schema: Schema) -> Fits:
    least, most = schema.get("minLength") or 0, schema.get("maxLength")
    format_, pattern = schema.get("format") or "", schema.get("pattern")
    checks: list[Callable[[str], object]] = []
    if format_ and known_format("string", format_):
        checks.append(partial(has_format, format_))
    if pattern:
        try:
            checks.append(compile_pattern(pattern).is_in)
        except MalformedPattern:
            return _never
    if not checks and not least and most is None:
        return lambda value: type(value) is str
    longest = 1 << 62 if most is None else most

    def fits(value: Any) -> bool:
        if type(value) is not str or not least <= len(value) <= longest:
            return False
        return all(check(value) for check in checks)

    return fits


def _number(schema: Schema) -> Fits:
    types = (int,) if schema["type"] == "integer" else (int, float)
    format_ = schema.get("format") or ""
    checked = format_ if known_format(schema["type"], format_) else ""
    low, high = schema.get("minimum"), schema.get("maximum")
    if schema.get("multipleOf"):
        return _never
    least = INT64[0] if low is None else max(low, INT64[0])
    most = INT64[-1] if high is None else min(high, INT64[-1])
    if schema.get("exclusiveMinimum") or schema.get("exclusiveMaximum"):
        return lambda value: (
            type(value) in types and least < value < most and in_range(checked, value)
        )
    if checked not in ("int32", "float"):
        return lambda value: type(value) in types and least <= value <= most
    return lambda value: (
        type(value) in types and least <= value <= most and in_range(checked, value)
    )


def _array(schema: Schema) -> Fits:
    distinct: Callable[[list[Any]], bool] | None = None
    if schema.get("x-kubernetes-list-type") == "map":
        item, keys = _fits(schema.get("items") or {}), schema["x-kubernetes-list-map-keys"]
        distinct = partial(_distinct_keys, tuple(keys))
    elif schema.get("x-kubernetes-list-type") == "set":
        item, distinct = _fits(schema.get("items") or {}), _distinct
    else:
        item = _fits(schema.get("items") or {})
    least, most = schema.get("minItems") or 0, schema.get("maxItems")
    longest = 1 << 62 if most is None else most

    def fits(value: Any) -> bool:
        if type(value) is not list or not least <= len(value) <= longest:
            return False
        return all(map(item, value)) and (distinct is None or len(value) < 2 or distinct(value))

    return fits


def _distinct(value: list[Any]) -> bool:
    return all(type(each) is str for each in value) and len(set(value)) == len(value)


def _distinct_keys(keys: tuple[str, ...], value: list[Any]) -> bool:
    found = [tuple(each.get(key) for key in keys) for each in value]
    plain = all(type(part) is str for key in found for part in key)
    return plain and len(set(found)) == len(found)


def _object(schema: Schema) -> Fits:
    extra = schema.get("additionalProperties")
    if extra is False:
        return _never
    properties = {key: _fits(child) for key, child in (schema.get("properties") or {}).items()}
    rest = _fits(extra) if isinstance(extra, dict) else None
    required = tuple(schema.get("required") or ())
    least, most = schema.get("minProperties") or 0, schema.get("maxProperties")
    longest = 1 << 62 if most is None else most
    find = properties.get

    def fits(value: Any) -> bool:
        if type(value) is not dict or not least <= len(value) <= longest:
            return False
        for key, child in value.items():
            check = find(key, rest)
            if check is not None and not check(child):
                return False
        return all(key in value for key in required)

    return fits
