"""Detects misspelt kinds, resources and fields in a user's checks of API objects. Pure.

A check with a misspelt name would pass without testing anything if it says ``count: 0``, ``null``
or ``all(…)``. The known names come from the built-in kinds and the CustomResourceDefinitions in the
cluster.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import Any

from kube_actors.api import BUILTIN, Object, UnknownKind
from kube_actors.api.data import definitions
from kube_actors.api.schema import OBJECT_META

Keys = tuple[str | int, ...]
Problem = tuple[Keys, str]
Objects = Mapping[str, list[Object]]
_STRING = {"type": "string"}
_ROOT_FIELDS = {"apiVersion": _STRING, "kind": _STRING, "metadata": {"$ref": OBJECT_META}}


def _crd_specs(objects: Objects) -> list[Object]:
    return [crd["spec"] for crd in objects.get("customresourcedefinitions", ())]


def _kinds(objects: Objects) -> Iterator[tuple[str, str, Mapping[str, Any]]]:
    """Yield the apiVersion, name and schema of every built-in kind and every CRD in ``objects``."""
    for kind in BUILTIN.all():
        yield kind.api_version, kind.kind, {"$ref": kind.schema}
    for spec in _crd_specs(objects):
        for version in spec["versions"]:
            schema = version.get("schema", {}).get("openAPIV3Schema", {})
            yield (
                f"{spec['group']}/{version['name']}",
                spec["names"]["kind"],
                _with_root_fields(schema),
            )


def _with_root_fields(schema: Mapping[str, Any]) -> Mapping[str, Any]:
    return {**schema, "properties": {**schema.get("properties", {}), **_ROOT_FIELDS}}


def suggestion(name: str, known: Iterable[str], builtin_field: str = "") -> str:
    """Return "; did you mean …?" for a misspelled name, or "" if no ``known`` name is close.

    If ``builtin_field`` is given, such as ``plural``, and ``name`` refers to a built-in kind, that
    attribute of the kind is suggested.
    """
    by_lower = {word.lower(): word for word in known}
    close = [by_lower[match] for match in get_close_matches(name.lower(), by_lower, 1)]
    if builtin_field:
        with suppress(UnknownKind):
            close = [getattr(BUILTIN.find(name), builtin_field)]
    return f"; did you mean {close[0]!r}?" if close else ""


def resource_problem(resource: object, objects: Objects) -> str:
    """Describe what is wrong with a resource's name, such as ``pods``; "" if it is known."""
    known = {kind.plural for kind in BUILTIN.all()}
    known |= {spec["names"]["plural"] for spec in _crd_specs(objects)}
    if resource in known:
        return ""
    return f"unknown resource {resource!r}{suggestion(str(resource), known, 'plural')}"


def pattern_problem(pattern: Object, objects: Objects) -> Problem | None:
    """Find the first kind, field or value in a partial manifest that no object can have."""
    name = pattern["kind"]
    version = str(pattern.get("apiVersion", "*"))
    kinds = list(_kinds(objects))
    matching = [(served, kind, schema) for served, kind, schema in kinds if fnmatchcase(kind, name)]
    if not matching:
        if any(obj.get("kind") == name for group in objects.values() for obj in group):
            return None
        hint = suggestion(name, (kind for _, kind, _ in kinds), "kind")
        return ("kind",), f"unknown kind {name!r}{hint}"
    schemas = [schema for served, _, schema in matching if fnmatchcase(served, version)]
    if not schemas:
        served = ", ".join(dict.fromkeys(api_version for api_version, _, _ in matching))
        return ("apiVersion",), f"{name} has no apiVersion {version!r}, only {served}"
    problems = [next(_problems(pattern, schema, ()), None) for schema in schemas]
    return problems[0] if all(problems) else None


def _problems(value: Any, schema: Mapping[str, Any], keys: Keys) -> Iterator[Problem]:
    """Yield (path, message) for each part of a partial manifest that the schema rules out.

    ``keys`` is the path of ``value`` within the whole manifest.
    """
    while "$ref" in schema:
        schema = definitions().get(schema["$ref"], {})
    if schema.get("x-kubernetes-embedded-resource"):
        schema = _with_root_fields(schema)
    kind = None if schema.get("format") == "int-or-string" else schema.get("type")
    if isinstance(value, dict) and kind == "object":
        fields = schema.get("properties", {})
        additional = schema.get("additionalProperties")
        for name, item in value.items():
            if name in fields or isinstance(additional, Mapping):
                yield from _problems(item, fields.get(name, additional), (*keys, name))
            elif not additional and not schema.get("x-kubernetes-preserve-unknown-fields"):
                known = list(fields)
                if not keys:  # At the top level, a check also has the keys ``count`` and ``for``.
                    known += ["count", "for"]
                path = (*keys, name)
                yield path, f"unknown field {_path(path)}{suggestion(name, known)}"
    elif isinstance(value, list) and kind == "array":
        for index, item in enumerate(value):
            yield from _problems(item, schema.get("items", {}), (*keys, index))
    elif kind is None or isinstance(value, str | None):
        return  # A string is a pattern, which may match a value of any type.
    elif kind in ("string", "object", "array") or isinstance(value, dict | list):
        advice = "; put it in quotes" if kind == "string" else ""
        yield keys, f"{_path(keys)} is of type {kind} and can never be {value!r}{advice}"


def _path(keys: Sequence[str | int]) -> str:
    return "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in keys)
