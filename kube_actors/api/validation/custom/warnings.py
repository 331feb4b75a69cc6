"""API warnings for accepted writes of CustomResourceDefinitions and custom resources."""

from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import quote
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation.custom.formats import known_format
from kube_actors.api.validation.metadata import STANDARD_FINALIZERS

Schema = Mapping[str, Any]


def custom_warnings(kind: Kind, new: Object, old: Object | None = None) -> list[str]:
    """Return the warnings for a CRD or custom resource, except those that ``old`` already had."""
    if kind.custom is not None:
        given = set((old or {}).get("metadata", {}).get("finalizers") or ())
        added = sorted(set(new["metadata"].get("finalizers") or ()) - given)
        return [text for finalizer in added for text in _finalizer(finalizer)]
    if kind.group_resource != "customresourcedefinitions.apiextensions.k8s.io":
        return []
    known = set(_of_definition(old)) if old else set()
    return [text for text in dict.fromkeys(_of_definition(new)) if text not in known]


def _finalizer(finalizer: str) -> Iterator[str]:
    prefix = f"metadata.finalizers: {quote(finalizer)}: "
    for fault in names.qualified_name(finalizer):
        yield prefix + fault
    if "/" not in finalizer and finalizer not in STANDARD_FINALIZERS:
        path = " including a path (/)" if "." in finalizer else ""
        yield (
            f"{prefix}prefer a domain-qualified finalizer name{path} to avoid accidental conflicts "
            "with other finalizer writers"
        )


def _of_definition(definition: Object) -> Iterator[str]:
    schemas = [
        (version.get("schema") or {}).get("openAPIV3Schema") or {}
        for version in (definition.get("spec") or {}).get("versions") or ()
    ]
    for schema in schemas:
        yield from _formats(schema)
    yield from sorted({text for schema in schemas for text in _sets(schema)})


def _parts(schema: Schema) -> Iterator[Schema]:
    for key in ("items", "additionalProperties", "not"):
        if isinstance(schema.get(key), dict):
            yield schema[key]
    for key in ("allOf", "anyOf", "oneOf"):
        yield from schema.get(key) or ()
    yield from (schema.get("properties") or {}).values()


def _formats(schema: Schema) -> Iterator[str]:
    format_ = schema.get("format")
    if format_ and not known_format(schema.get("type") or "", format_):
        yield f"unrecognized format {quote(format_)}"
    for part in _parts(schema):
        yield from _formats(part)


def _sets(schema: Schema) -> Iterator[str]:
    items = schema.get("items")
    type_ = items.get("type") if isinstance(items, dict) else None
    if schema.get("x-kubernetes-list-type") == "set" and type_ in ("object", "array"):
        yield (
            f"x-kubernetes-list-type: set for items of type {quote(type_)} is not supported by "
            "server-side apply or CEL validation rules"
        )
    for part in _parts(schema):
        yield from _sets(part)
