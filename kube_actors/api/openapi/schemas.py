"""The schemas of an OpenAPI v3 document, with field descriptions for ``kubectl explain``."""

from collections.abc import Iterable, Mapping
from typing import Any

from kube_actors.api.data import definitions, descriptions
from kube_actors.api.kinds import Kind, schema_name
from kube_actors.api.schema import OBJECT_META

Schema = dict[str, Any]
_META = "io.k8s.apimachinery.pkg.apis.meta.v1."
LIST_META = f"{_META}ListMeta"
DELETE_OPTIONS = f"{_META}DeleteOptions"
STATUS = f"{_META}Status"
PATCH = f"{_META}Patch"
WATCH_EVENT = f"{_META}WatchEvent"
_ALWAYS = (DELETE_OPTIONS, STATUS, PATCH, LIST_META, OBJECT_META)
_CONFIG_MAP = "io.k8s.api.core.v1.ConfigMap"
_PRESERVE = "x-kubernetes-preserve-unknown-fields"
_ABOUT_METADATA = {OBJECT_META: "Standard object's metadata.", LIST_META: "Standard list metadata."}
"""The official client, the source of the other descriptions, has none for a ``$ref`` field."""


def reference(name: str) -> Schema:
    """Return a ``$ref`` to a schema in the document's components."""
    return {"$ref": f"#/components/schemas/{name}"}


def component_name(kind: Kind) -> str:
    """Return a kind's schema name; that of a custom kind starts with its reversed group."""
    if kind.definition is None:
        return kind.schema
    labels = [*reversed(kind.group.split(".")), kind.version, kind.kind]
    return ".".join(labels)


def components(members: Iterable[Kind], also: Iterable[str] = ()) -> Schema:
    """Return the ``components.schemas`` of an OpenAPI document for the kinds in ``members``.

    It includes the schemas named in ``also``, and every schema that the others refer to.
    """
    found: Schema = {}
    pending = [*_ALWAYS, *also]
    known = definitions()
    for kind in members:
        name = component_name(kind)
        if kind.definition is not None:
            found[name] = _custom(kind, kind.definition)
            found[f"{name}List"] = _list_of(kind, name)
        else:
            pending += [name, f"{name}List"]
        for each in kind.subresources:
            taken = kind.subresource(each)
            if taken is not None:
                pending.append(schema_name(taken.group, taken.version, taken.kind))
    while pending:
        name = pending.pop()
        if name not in found and name in known:
            found[name] = _published(name, known[name])
            pending += list(_references(known[name]))
    return dict(sorted(found.items()))


def _references(schema: Mapping[str, Any]) -> Iterable[str]:
    if isinstance(schema.get("$ref"), str):
        yield schema["$ref"]
    for child in schema.get("properties", {}).values():
        yield from _references(child)
    for key in ("items", "additionalProperties"):
        if key in schema:
            yield from _references(schema[key])


def _published(name: str, schema: Mapping[str, Any]) -> Schema:
    prose = descriptions(name)
    result: Schema = {"description": prose[""]} if "" in prose else {}
    result.update(_translated(schema, prose))
    return result


def _translated(schema: Mapping[str, Any], prose: Mapping[str, str]) -> Schema:
    if isinstance(schema.get("$ref"), str):
        rest = {key: value for key, value in schema.items() if key != "$ref"}
        target = reference(schema["$ref"])
        # OpenAPI ignores the siblings of a $ref, so wrap it in allOf.
        return {**rest, "allOf": [target]} if rest else target
    if schema.get("x-kubernetes-int-or-string"):
        return {"oneOf": [{"type": "integer"}, {"type": "string"}], "format": "int-or-string"}
    if schema.get("format") == "quantity":
        return {"oneOf": [{"type": "string"}, {"type": "number"}]}
    result = {key: value for key, value in schema.items() if key != _PRESERVE}
    if result.get("format") == "micro-time":
        result["format"] = "date-time"
    if "properties" in schema:
        result["properties"] = {
            key: _described(_translated(child, {}), prose.get(key))
            for key, child in schema["properties"].items()
        }
    for key in ("items", "additionalProperties"):
        if isinstance(schema.get(key), Mapping):
            result[key] = _translated(schema[key], {})
    return result


def _described(schema: Schema, text: str | None) -> Schema:
    if text is None:
        return schema
    if "$ref" in schema:
        return {"description": text, "allOf": [schema]}
    return {"description": text, **schema}


def _identity(kind: Kind, name: str) -> list[Schema]:
    return [{"group": kind.group, "kind": name, "version": kind.version}]


def _custom(kind: Kind, definition: Mapping[str, Any]) -> Schema:
    made = _unfolded(definition)
    made["type"] = "object"
    made["properties"] = {**made.get("properties", {}), **_every_object(OBJECT_META)}
    made["x-kubernetes-group-version-kind"] = _identity(kind, kind.kind)
    if kind.custom is not None and kind.custom.selectable:
        fields = kind.custom.selectable
        made["x-kubernetes-selectable-fields"] = [{"fieldPath": each} for each in fields]
    return made


def _unfolded(schema: Mapping[str, Any]) -> Schema:
    """Return a custom schema with its Kubernetes extensions expanded to plain OpenAPI."""
    made = dict(schema)
    if "properties" in made:
        made["properties"] = {key: _unfolded(each) for key, each in made["properties"].items()}
    for key in ("items", "additionalProperties"):
        if isinstance(made.get(key), Mapping):
            made[key] = _unfolded(made[key])
    if made.get("x-kubernetes-int-or-string") and not made.keys() & {"anyOf", "allOf"}:
        made["anyOf"] = [{"type": "integer"}, {"type": "string"}]
    if made.get("x-kubernetes-embedded-resource"):
        made["properties"] = {**made.get("properties", {}), **_every_object(OBJECT_META)}
        made["required"] = list(dict.fromkeys((*made.get("required", ()), "kind", "apiVersion")))
    return made


def _every_object(metadata: str) -> Schema:
    """Return the schemas of ``apiVersion``, ``kind`` and ``metadata``, with descriptions."""
    prose = {**descriptions(_CONFIG_MAP), "metadata": _ABOUT_METADATA[metadata]}
    fields = {
        "apiVersion": {"type": "string"},
        "kind": {"type": "string"},
        "metadata": reference(metadata),
    }
    return {name: _described(schema, prose.get(name)) for name, schema in fields.items()}


def _list_of(kind: Kind, name: str) -> Schema:
    return {
        "type": "object",
        "required": ["items"],
        "properties": {
            **_every_object(LIST_META),
            "items": {"type": "array", "items": reference(name)},
        },
        "x-kubernetes-group-version-kind": _identity(kind, kind.list_kind),
    }
