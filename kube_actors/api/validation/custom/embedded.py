"""Validation of embedded resources in custom objects: apiVersion, kind and metadata."""

from collections.abc import Mapping
from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes
from kube_actors.api.kinds import Kind
from kube_actors.api.validation.metadata import metadata_on_create
from kube_actors.api.validation.numbers import child_path

Schema = Mapping[str, Any]
_ANY = Kind(group="rbac.authorization.k8s.io", version="v1", kind="Role", plural="", singular="")
"""A kind whose names need only be valid URL path segments, like an embedded object's."""


def embedded_objects(schema: Schema, value: Any, path: str = "") -> Causes:
    """Validate every ``x-kubernetes-embedded-resource`` object nested in ``value``."""
    if isinstance(value, dict):
        if schema.get("x-kubernetes-embedded-resource"):
            yield from _embedded(value, path)
        properties, extra = schema.get("properties") or {}, schema.get("additionalProperties")
        for key, child in value.items():
            if key in properties:
                yield from embedded_objects(properties[key], child, child_path(path, key))
            elif isinstance(extra, dict):
                yield from embedded_objects(extra, child, f"{path}[{key}]")
    elif isinstance(value, list) and isinstance(schema.get("items"), dict):
        for index, child in enumerate(value):
            yield from embedded_objects(schema["items"], child, f"{path}[{index}]")


def _embedded(value: dict[str, Any], path: str) -> Causes:
    for key in ("apiVersion", "kind"):
        if key not in value:
            yield Cause.required(child_path(path, key))
        elif not isinstance(value[key], str):
            yield Cause.invalid(child_path(path, key), value[key], "must be a string")
        elif not value[key]:
            yield Cause.invalid(child_path(path, key), "", "must not be empty")
    version, kind = value.get("apiVersion"), value.get("kind")
    if isinstance(version, str) and version.count("/") > 1:
        detail = f"unexpected GroupVersion string: {version}"
        yield Cause.invalid(child_path(path, "apiVersion"), version, detail)
    if isinstance(kind, str) and kind and (faults := names.dns1035_label(kind.lower())):
        detail = f"may have mixed case, but should otherwise match: {','.join(faults)}"
        yield Cause.invalid(child_path(path, "kind"), kind, detail)
    metadata = value.get("metadata")
    if isinstance(metadata, dict):
        given = {"name": "fakename", **{key: each for key, each in metadata.items() if each}}
        place = child_path(path, "metadata")
        namespaced = bool(given.get("namespace"))
        for cause in metadata_on_create(_ANY if namespaced else _CLUSTER, given):
            at = place + cause.field.removeprefix("metadata")
            yield Cause(cause.type, at, cause.message)


_CLUSTER = Kind(
    group=_ANY.group, version="v1", kind="Role", plural="", singular="", namespaced=False
)
