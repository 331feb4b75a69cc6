"""OpenAPI value validation of custom resources, with ratcheting.

Order and messages are those of kube-openapi's validators, which apiextensions-apiserver uses. An
update is rejected only for what it changes: an invalid part equal to the stored one passes. CEL
rules are checked in another package.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from attrs import define, field

from kube_actors.api.causes import Cause, quote, show
from kube_actors.api.patches import same
from kube_actors.api.patterns import MalformedPattern, RegexTooExpensive, compile_pattern
from kube_actors.api.validation.custom.formats import INT64, has_format, in_range, known_format
from kube_actors.api.validation.numbers import child_path

Schema = Mapping[str, Any]
NOTHING = object()
"""Sentinel for a missing old value."""
_NO_PLACE = "<nil>"
_NAMES = {dict: "object", list: "array", str: "string", int: "integer", float: "number"}


@define
class Result:
    """The errors from validating one value against an OpenAPI schema.

    ``matches`` counts the checks that passed. It picks the closest alternative of an ``anyOf`` or
    ``oneOf``, whose errors are then reported.
    """

    causes: list[Cause] = field(factory=list)
    matches: int = 0

    def add(self, *causes: Cause) -> None:
        """Add field errors to the result, skipping those that it already has."""
        self.causes += [cause for cause in causes if cause not in self.causes]

    def merge(self, other: "Result") -> None:
        """Add the errors and passed checks of a nested value or of a schema alternative."""
        self.add(*other.causes)
        self.matches += other.matches


def check(schema: Schema, value: Any, old: Any = NOTHING, *, prefix: str = "") -> list[Cause]:
    """Validate a value against an OpenAPI schema, and return the field errors.

    In an update, errors in parts that equal those of ``old`` are ignored (ratcheting). ``prefix``
    is put before the errors' field paths, but not into their messages.
    """
    found = _Checker(prefix).value(schema, value, "", old)
    return found.causes


def type_of(value: Any) -> str:
    """Return JSON schema's name for a value's type."""
    if value is None:
        return "null"
    if type(value) is int and value not in INT64:
        return "number"
    return "boolean" if isinstance(value, bool) else _NAMES[type(value)]


def _is_whole(value: float) -> bool:
    """Check whether a float is an exact integer; from 2**53 on it is ambiguous."""
    return value.is_integer() and abs(value) < 2**53


def _format(schema: Schema) -> str:
    type_ = "" if schema.get("x-kubernetes-int-or-string") else schema.get("type") or ""
    found: str = schema.get("format") or ""
    return found if found and known_format(type_, found) else ""


class _Checker:
    def __init__(self, prefix: str) -> None:
        self._prefix = prefix

    def _at(self, path: str) -> str:
        return child_path(self._prefix, path) if path else self._prefix or _NO_PLACE

    def value(self, schema: Schema, value: Any, path: str, old: Any) -> Result:
        """Validate one value and everything nested in it."""
        result = Result(matches=1)
        self._type(schema, value, path, result)
        if value is not None:
            self._combined(schema, value, path, old, result)
            self._own(schema, value, path, old, result)
        enum = schema.get("enum")
        if enum and not any(same(value, each) for each in enum if each is not None):
            allowed = [each if isinstance(each, str) else show(each) for each in enum]
            result.add(Cause.not_supported(self._at(path), value, allowed))
        if isinstance(value, dict):
            self._object(schema, value, path, old, result)
        if result.causes and old is not NOTHING and same(old, value):
            result.causes = []
        return result

    def _own(self, schema: Schema, value: Any, path: str, old: Any, result: Result) -> None:
        if isinstance(value, str):
            self._string(schema, value, path, result)
        elif isinstance(value, list):
            self._array(schema, value, path, old, result)
        elif isinstance(value, int | float) and not isinstance(value, bool):
            self._number(schema, value, path, result)

    def _type(self, schema: Schema, value: Any, path: str, result: Result) -> None:
        found, format_ = type_of(value), _format(schema)
        wanted = [schema["type"]] if schema.get("type") else []
        if schema.get("x-kubernetes-int-or-string"):
            wanted = ["integer", "string"]
        if value is None:
            if wanted and not schema.get("nullable"):
                self._mismatch(",".join(wanted), found, path, result)
            return
        fits = found in wanted or (found == "integer" and "number" in wanted)
        fits = fits or ("integer" in wanted and isinstance(value, float) and _is_whole(value))
        if fits or not (wanted or format_):
            result.matches += 1
            return
        numeric = "number" in wanted or "integer" in wanted
        if format_ and not numeric:
            if isinstance(value, str | list):
                return
            given = {"integer": "int64", "number": "float64"}.get(found, "")
            self._mismatch(format_, given, path, result)
            return
        self._mismatch(",".join(wanted), found, path, result)

    def _mismatch(self, wanted: str, found: str, path: str, result: Result) -> None:
        detail = f"{path} in body must be of type {wanted}: {quote(found)}"
        result.add(Cause.type_invalid(self._at(path), found, detail))

    def _string(self, schema: Schema, value: str, path: str, result: Result) -> None:
        least, most, format_ = schema.get("minLength"), schema.get("maxLength"), _format(schema)
        if most is not None and len(value) > most:
            result.add(Cause.too_long(self._at(path), most))
        elif least is not None and len(value) < least:
            detail = f"{path} in body should be at least {least} chars long"
            result.add(Cause.invalid(self._at(path), value, detail))
        elif schema.get("pattern"):
            self._pattern(schema["pattern"], value, path, result)
        if format_ and schema.get("type", "string") == "string" and not has_format(format_, value):
            detail = f"{path} in body must be of type {format_}: {quote(value)}"
            result.add(Cause.type_invalid(self._at(path), value, detail))

    def _pattern(self, pattern: str, value: str, path: str, result: Result) -> None:
        try:
            matches = compile_pattern(pattern).is_in(value)
        except MalformedPattern as error:
            matches, pattern = False, f"{pattern}, but pattern is invalid: {error}"
        except RegexTooExpensive:
            matches, pattern = False, f"{pattern}, but matching it is too expensive"
        if not matches:
            detail = f"{path} in body should match '{pattern}'"
            result.add(Cause.invalid(self._at(path), value, detail))

    def _number(self, schema: Schema, value: float, path: str, result: Result) -> None:
        format_ = _format(schema)
        if format_ and not in_range(format_, value):
            type_ = schema["type"]
            text = f"Checked value must be of type {type_} with format {format_} in {path}"
            result.add(Cause.invalid(self._prefix or _NO_PLACE, "", text))
        step = schema.get("multipleOf")
        if step and not _is_multiple(value, step):
            self._number_fault(f"a multiple of {_go(value, step)}", value, path, result)
        low, high = schema.get("minimum"), schema.get("maximum")
        if low is not None:
            exclusive = bool(schema.get("exclusiveMinimum"))
            if value < low or (exclusive and value == low):
                words = "greater than" if exclusive else "greater than or equal to"
                self._number_fault(f"{words} {_go(value, low)}", value, path, result)
        if high is not None:
            exclusive = bool(schema.get("exclusiveMaximum"))
            if value > high or (exclusive and value == high):
                words = "less than" if exclusive else "less than or equal to"
                self._number_fault(f"{words} {_go(value, high)}", value, path, result)
        result.matches += 1

    def _number_fault(self, words: str, value: float, path: str, result: Result) -> None:
        detail = f"{path} in body should be {words}"
        result.add(Cause.invalid(self._at(path), value, detail))

    def _array(self, schema: Schema, value: list[Any], path: str, old: Any, result: Result) -> None:
        items = schema.get("items")
        if isinstance(items, dict):
            before = _correlated(schema, value, old)
            for index, child in enumerate(value):
                result.merge(self.value(items, child, f"{path}[{index}]", before[index]))
        least, most = schema.get("minItems"), schema.get("maxItems")
        if least is not None and len(value) < least:
            detail = f"{path} in body should have at least {least} items"
            result.add(Cause.invalid(self._at(path), len(value), detail))
        if most is not None and len(value) > most:
            result.add(Cause.too_many(self._at(path), len(value), most))
        result.matches += 1

    def _object(
        self, schema: Schema, value: dict[str, Any], path: str, old: Any, result: Result
    ) -> None:
        least, most = schema.get("minProperties"), schema.get("maxProperties")
        if least is not None and len(value) < least:
            detail = f"{path} in body should have at least {least} properties"
            result.add(Cause.invalid(self._at(path), len(value), detail))
        if most is not None and len(value) > most:
            result.add(Cause.too_many(self._at(path), len(value), most))
        properties, extra = schema.get("properties") or {}, schema.get("additionalProperties")
        before = old if isinstance(old, dict) else {}
        for key, child in value.items():
            if key in properties:
                chosen = properties[key]
            elif extra is False:
                detail = f"{path}.{key} in body is a forbidden property"
                result.add(Cause.invalid(self._at(path), key, detail))
                continue
            elif isinstance(extra, dict):
                chosen = extra
            else:
                continue
            result.merge(self.value(chosen, child, child_path(path, key), before.get(key, NOTHING)))
        for key in schema.get("required") or ():
            if key not in value:
                result.add(Cause.required(self._at(child_path(path, key))))

    def _combined(self, schema: Schema, value: Any, path: str, old: Any, result: Result) -> None:
        if schema.get("anyOf"):
            tried = self._alternatives(schema["anyOf"], value, path, old)
            good = next((each for each in tried if not each.causes), None)
            if good is None:
                self._none("must validate at least one schema (anyOf)", path, result)
            result.merge(good or _best(tried))
        if schema.get("oneOf"):
            tried = self._alternatives(schema["oneOf"], value, path, old)
            valid = [each for each in tried if not each.causes]
            if len(valid) == 1:
                result.merge(valid[0])
            else:
                found = f"{len(valid)} valid alternatives" if valid else "none valid"
                text = f"must validate one and only one schema (oneOf). Found {found}"
                self._none(text, path, result)
                if not valid:
                    result.merge(_best(tried))
        if schema.get("allOf"):
            tried = self._alternatives(schema["allOf"], value, path, old)
            for each in tried:
                result.merge(each)
            wrong = sum(bool(each.causes) for each in tried)
            if wrong:
                none = ". None validated" if wrong == len(tried) else ""
                self._none(f"must validate all the schemas (allOf){none}", path, result)
        if schema.get("not") is not None and not self.value(schema["not"], value, path, old).causes:
            self._none("must not validate the schema (not)", path, result)

    def _alternatives(
        self, schemas: Iterable[Schema], value: Any, path: str, old: Any
    ) -> list[Result]:
        return [self.value(each, value, path, old) for each in schemas]

    def _none(self, words: str, path: str, result: Result) -> None:
        result.add(Cause.invalid(self._prefix or _NO_PLACE, "", f"{quote(path)} {words}"))


def _best(tried: list[Result]) -> Result:
    """Return the result of the alternative that passed the most checks; the first on a tie."""
    return max(tried, key=lambda each: each.matches)


def _is_multiple(value: float, step: float) -> bool:
    if isinstance(value, int):
        return int(step) != 0 and value % int(step) == 0
    quotient = value / step
    return abs(quotient - round(quotient)) < 1e-9


def _go(value: float, bound: float) -> str:
    """Format a bound as Go does for an integer or a float value."""
    if isinstance(value, int):
        return str(int(bound))
    return str(int(bound)) if float(bound).is_integer() and abs(bound) < 1e21 else str(bound)


def _correlated(schema: Schema, value: list[Any], old: Any) -> list[Any]:
    """Return each item's old value for ratcheting; only map-type lists can be correlated."""
    keys = schema.get("x-kubernetes-list-map-keys") or ()
    if schema.get("x-kubernetes-list-type") != "map" or not isinstance(old, list):
        return [NOTHING] * len(value)
    known = {_key(each, keys): each for each in reversed(old)}
    return [known.get(_key(each, keys), NOTHING) for each in value]


def _key(item: Any, keys: Iterable[str]) -> str:
    return show([item.get(key) for key in keys]) if isinstance(item, dict) else ""
