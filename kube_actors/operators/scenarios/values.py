"""Proposes values for a field from its schema, its name and its current value. Pure.

The proposals are plausible, not certainly valid: the caller validates the whole object.
"""

import re
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api.patterns import example_matches
from kube_actors.campaign.redaction import name_ends_with

Schema = Mapping[str, Any]
_DEPTH_MAX = 6
_ENCODED_MIN = 4
"""The least decoded length at which a value counts as base64; shorter ones may be so by chance."""
_QUANTITY = re.compile(r"(\d+)(m|[kMGT]|[KMGT]i|ms|s|h)?")
_COUNT = "^size|replicas|count|instances|members|nodes|workers"
_BY_FORMAT = {
    "date-time": ("2030-01-01T00:00:00Z", "2031-01-01T00:00:00Z"),
    "date": ("2030-01-01", "2031-01-01"),
    "duration": ("30s", "60s"),
    "byte": ("YWxwaGE=", "YmV0YQ=="),
    "uri": ("https://alpha.example", "https://beta.example"),
    "email": ("alpha@example.com", "beta@example.com"),
    "ipv4": ("192.0.2.1", "192.0.2.2"),
    "ipv6": ("2001:db8::1", "2001:db8::2"),
    "cidr": ("192.0.2.0/24", "198.51.100.0/24"),
    "uuid": ("00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"),
}
_BY_NAME = {
    "pullpolicy$": ("Always", "IfNotPresent"),
    "restartpolicy$": ("Always", "OnFailure"),
    "servicetype$": ("NodePort", "ClusterIP"),
    "protocol$": ("TCP", "UDP"),
    "accessmodes?$": ("ReadWriteOnce", "ReadWriteMany"),
    "image$": ("example/alpha:1", "example/alpha:2"),
    "cpus?$": ("100m", "200m"),
    "memory$|storage$|size$|capacity$": ("128Mi", "256Mi"),
    "schedule$|cron$": ("0 0 1 1 *", "0 0 2 1 *"),
    "timeout$|interval$|period$|duration$|ttl$": ("30s", "60s"),
    "version$|tag$": ("1.0.0", "1.0.1"),
    "url$|uri$|endpoint$": _BY_FORMAT["uri"],
    "path$|dir$": ("/alpha", "/beta"),
    "level$": ("debug", "info"),
}
_UNSATISFIABLE: dict[str, Any] = {
    "cpus?$": "100000",
    "memory$": "1000Ti",
    "nodeselector$": {"kube-actors.dev/no-such-node": "true"},
    "requests$": {"cpu": "100000"},
    "limits$": {"cpu": "100000"},
    "(class|secret|configmap|account|claim|scheduler|node)(name)?$": "does-not-exist",
}


def type_of(schema: Schema, value: Any) -> str:
    """Return the type in the schema, or the value's type if the schema has none."""
    kinds = {bool: "boolean", int: "integer", float: "number", str: "string", list: "array"}
    default = "string" if schema.get("x-kubernetes-int-or-string") else "object"
    return str(schema.get("type") or kinds.get(type(value), default))


def names_namespaces(name: str) -> bool:
    """Check whether a field's name says that it holds one or more namespaces."""
    return name_ends_with(name, "namespaces?")


def is_switch(name: str, value: Any) -> bool:
    """Check for a boolean or a replica count: such fields often decide which objects exist."""
    return type(value) is bool or _is_count(name, value)


def _is_count(name: str, value: Any) -> bool:
    return type(value) is int and name_ends_with(name, _COUNT)


def implied_properties(value: Mapping[str, Any]) -> Schema:
    """Guess the further fields of a part of a spec that has no schema.

    A part with a replica count is assumed to accept ``labels`` and ``annotations``.
    """
    is_group = any(_is_count(name, item) for name, item in value.items())
    return {"annotations": {}, "labels": {}} if is_group else {}


def values_for(name: str, schema: Schema, value: Any = None, depth: int = 0) -> Iterator[Any]:
    """Yield values for a field, the most plausible first; ``value`` is None for an absent field."""
    kind = type_of(schema, value)
    if "enum" in schema:
        yield from schema["enum"]
    elif kind == "boolean":
        yield from (True, False)
    elif kind in ("integer", "number"):
        yield from _numbers(name, schema, value)
    elif kind == "string":
        yield from _strings(name, schema, value)
    elif depth < _DEPTH_MAX and kind == "array":
        items = list(value or ())
        for item in _items(name, schema.get("items") or {}, items, depth):
            copies = max(1, schema.get("minItems", 1) - len(items))
            yield items + [item] * copies
    elif depth < _DEPTH_MAX:
        yield from _objects(name, schema, value or {}, depth)


def unsatisfiable_for(name: str, schema: Schema, value: Any) -> Iterator[Any]:
    """Yield values that a cluster cannot satisfy, such as more CPUs than any node has."""
    kind = type_of(schema, value)
    for pattern, proposal in _UNSATISFIABLE.items():
        if name_ends_with(name, pattern) and kind == type_of({}, proposal):
            yield proposal
    if value is not None and kind == "integer":
        yield -1
    elif value is not None and kind == "string":
        yield "Not a valid value!"


def required_of(schema: Schema, depth: int = 0) -> dict[str, Any]:
    """Generate an object with only those fields that ``schema`` requires and gives no default."""
    properties = schema.get("properties") or {}
    needed = {name: properties.get(name) or {} for name in schema.get("required") or ()}
    return {
        name: next(values_for(name, child, None, depth + 1), {})
        for name, child in needed.items()
        if "default" not in child
    }


def _numbers(name: str, schema: Schema, value: Any) -> Iterator[Any]:
    """Propose numbers near the current or default value, and then at the schema's bounds."""
    low, high = schema.get("minimum"), schema.get("maximum")
    step = schema.get("multipleOf", 1)
    if value is None:
        value = schema.get("default", 8080 if name_ends_with(name, "port") else step)
    # A large maximum is not tried: as a count of replicas it would take all the time.
    candidates = [value + step, value - step, value * 2]
    if low is not None:
        candidates += [low, low + step]
    if high is not None:
        candidates.append(high)
    for number in candidates:
        turns_negative = number < 0 <= value
        if not turns_negative and abs(number) <= 2 * abs(value) + 100:
            yield number
    if low is not None:
        yield from (low, low + step)


def _strings(name: str, schema: Schema, value: Any) -> Iterator[str]:
    """Propose string values: a variation of the current one, then guesses from name and schema."""
    value = schema.get("default") if value is None else value
    if names_namespaces(name):
        # A namespace that does not exist selects nothing, so the change would have no effect.
        yield from ("kube-public", "default")
    if isinstance(value, str) and "format" not in schema:
        if plain := _decoded(value):
            yield b64encode(f"{plain}2".encode()).decode()
        elif quantity := _QUANTITY.fullmatch(value):
            yield f"{int(quantity[1]) * 2 or 1}{quantity[2] or ''}"
        elif number := re.fullmatch(r"(.*?)(\d+)(\D*)", value, re.DOTALL):
            yield f"{number[1]}{int(number[2]) + 1}{number[3]}"
    yield from _BY_FORMAT.get(schema.get("format", ""), ())
    for pattern, values in _BY_NAME.items():
        if name_ends_with(name, pattern):
            yield from values
    # A rule such as `self in ['a', 'b']` names the values that it accepts.
    for rule in schema.get("x-kubernetes-validations") or ():
        yield from re.findall(r"""['"]([^'"]+)['"]""", rule.get("rule", ""))
    if schema.get("x-kubernetes-int-or-string"):
        if "pattern" in schema:
            yield from ("1", "2")
    else:
        length = schema.get("minLength", 0)
        yield from (
            word.ljust(length, "x")[: schema.get("maxLength")] for word in ("alpha", "beta")
        )
    if "pattern" in schema:
        yield from example_matches(schema["pattern"])


def _decoded(value: str) -> str:
    """Return the text that a value holds in base64, or "" if it is anything else."""
    try:
        plain = b64decode(value, validate=True).decode("ascii")
    except ValueError:
        return ""
    return plain if len(plain) >= _ENCODED_MIN and plain.isprintable() else ""


def _items(name: str, schema: Schema, items: list[Any], depth: int) -> Iterator[Any]:
    """Propose new items to append to a list, modelled on its last item if it has one."""
    last = items[-1] if items else None
    if isinstance(last, dict):
        # A copy of the last item, with another value in the field that identifies it.
        properties = schema.get("properties") or {}
        for key in sorted(last, key=lambda key: key != "name"):
            if not isinstance(last[key], dict | list):
                others = values_for(key, properties.get(key) or {}, last[key], depth + 1)
                yield from ({**last, key: other} for other in others if other != last[key])
    elif items or schema:
        yield from (item for item in values_for(name, schema, last, depth + 1) if item not in items)


def _objects(name: str, schema: Schema, value: dict[str, Any], depth: int) -> Iterator[Any]:
    """Propose a map with one more entry, or minimal contents for an empty object."""
    entries = schema.get("additionalProperties")
    if isinstance(entries, Mapping):
        key = "cpu" if name in ("requests", "limits") else "alpha"
        yield from ({**value, key: entry} for entry in values_for(key, entries, None, depth + 1))
    elif name_ends_with(name, "labels|annotations") and not schema.get("properties"):
        yield {**value, "alpha": "beta"}
    elif not value:
        required = required_of(schema, depth)
        if required:
            yield required
        for key, child in (schema.get("properties") or {}).items():
            for first in values_for(key, child, None, depth + 1):
                yield {**required, key: first}
                break
