"""OpenAPI v2 (Swagger 2.0): one document for the whole API, converted from v3.

Older clients read it, such as ``kubectl explain --output plaintext-openapiv2``. Parts of custom
schemas that v2 cannot express are omitted, as in apiextensions-apiserver
(``ToStructuralOpenAPIV2``): its clients would otherwise reject valid objects.
"""

import zlib
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, lru_cache
from io import BytesIO
from itertools import islice
from typing import Any

import orjson

from kube_actors.api.kinds import BUILTIN, Kind, Kinds
from kube_actors.api.openapi import paths as openapi_paths
from kube_actors.api.openapi import schemas as openapi_schemas
from kube_actors.api.openapi.documents import TITLE, VERSION
from kube_actors.api.openapi.schemas import WATCH_EVENT
from kube_actors.api.schema import undefaulted

Document = dict[str, Any]
_V3, _V2 = "#/components/schemas/", "#/definitions/"
_JUNCTORS = frozenset(("allOf", "anyOf", "oneOf", "not", "nullable"))
_INT_OR_STRING = "x-kubernetes-int-or-string"
_PRESERVE = "x-kubernetes-preserve-unknown-fields"
_KIND = "x-kubernetes-group-version-kind"
_ABOUT_GROUPS = _VERSIONS, _GROUPS, _GROUP, _RESOURCES = tuple(
    f"io.k8s.apimachinery.pkg.apis.meta.v1.{name}"
    for name in ("APIVersions", "APIGroupList", "APIGroup", "APIResourceList")
)
_INFO = "io.k8s.apimachinery.pkg.version.Info"
_OF_VERSION = "get the version information for this server"
_INFO_FIELDS = "major minor gitVersion gitCommit gitTreeState buildDate goVersion compiler platform"
_INFO_SCHEMA = {
    "type": "object",
    "required": _INFO_FIELDS.split(),
    "properties": {name: {"type": "string"} for name in _INFO_FIELDS.split()},
}
_INLINE = ("dryRun", "fieldValidation")
"""Query parameters that are written inline, as in kube-openapi: kubectl follows no ``$ref``."""
_SCHEMAS_PER_PIECE = 20
_SECURITY = (
    b'"securityDefinitions":{"BearerToken":{"type":"apiKey","name":"authorization","in":"header"}},'
    b'"security":[{"BearerToken":[]}]'
)
_PRODUCED = ("application/json", "application/yaml", "application/vnd.kubernetes.protobuf")


def swagger(kinds: Kinds, others: tuple[bytes, ...] = ()) -> bytes:
    """Return the JSON body of ``/openapi/v2`` (several MB).

    ``others`` are JSON documents whose ``paths`` and ``definitions`` are merged in; on a name clash
    the local entry wins.
    """
    body = BytesIO()
    body.write(orjson.dumps(_head())[:-1])
    for part, added in additions(kinds, others).items():
        body.write(b',"%b":{' % part.encode())
        for index, packed in enumerate(_builtin()[0][part]):
            body.writelines((b"," if index else b"", zlib.decompress(packed)))
        body.write(b"}" if added == b"{}" else b"," + added[1:])
    body.write(b",%b}" % _SECURITY)
    return body.getvalue()


def additions(kinds: Kinds, others: tuple[bytes, ...]) -> Mapping[str, bytes]:
    """Return the ``paths`` and ``definitions`` that are not built in, each as a JSON object."""
    return _additions(tuple(kind for kind in kinds.all() if kind.definition is not None), others)


@lru_cache(maxsize=1)
def _additions(custom: tuple[Kind, ...], others: tuple[bytes, ...]) -> Mapping[str, bytes]:
    own = {openapi_schemas.component_name(kind) for kind in custom}
    own |= {f"{name}List" for name in own}
    schemas = openapi_schemas.components(custom).items() if custom else ()
    definitions = {name: _custom(found) for name, found in schemas if name in own}
    parts = {"paths": _paths(custom), "definitions": definitions}
    _, known = _builtin()
    for other in map(orjson.loads, others):
        parts = {part: other[part] | ours for part, ours in parts.items()}
    # Some built-in kinds have a definition too, and Kubernetes' reader refuses a repeated key.
    return {
        part: orjson.dumps({name: each for name, each in added.items() if name not in known})
        for part, added in parts.items()
    }


def builtin_pieces() -> Iterator[Document]:
    """Yield small documents whose union describes the built-in kinds.

    As one tree that takes tens of MB, which the process would not get back.
    """
    empty: Document = {"paths": {}, "definitions": {}}
    yield _head() | empty
    for part, pieces in _builtin()[0].items():
        for packed in pieces:
            yield empty | {part: orjson.loads(b"{%b}" % zlib.decompress(packed))}


@cache
def _builtin() -> tuple[dict[str, list[bytes]], frozenset[str]]:
    """Return the built-in paths and definitions as compressed JSON members, and their names."""
    names: set[str] = set()

    def pack(members: Document) -> bytes:
        names.update(members)
        return zlib.compress(orjson.dumps(members)[1:-1])

    paths = [pack(_discovery_pages()), *(pack(_paths([kind])) for kind in BUILTIN.all())]
    schemas = openapi_schemas.components(BUILTIN.all(), also=(*_ABOUT_GROUPS, WATCH_EVENT))
    remaining = iter(schemas.items())
    definitions = []
    while batch := {name: _schema(each) for name, each in islice(remaining, _SCHEMAS_PER_PIECE)}:
        definitions.append(pack(batch))
    definitions.append(pack({_INFO: _INFO_SCHEMA}))
    return {"paths": paths, "definitions": definitions}, frozenset(names)


def _head() -> Document:
    """Return the OpenAPI v2 document's version, title and shared query parameters."""
    shared = {each["name"]: _parameter(each) for each in openapi_paths.query_parameters()}
    return {"swagger": "2.0", "info": {"title": TITLE, "version": VERSION}, "parameters": shared}


def _discovery_pages() -> Document:
    """Return the paths of the discovery endpoints."""
    description = "get available API versions"
    found = {
        "/api/": _page("core", "getCoreAPIVersions", _VERSIONS, description),
        "/apis/": _page("apis", "getAPIVersions", _GROUPS, description),
        "/version/": _page("version", "getCodeVersion", _INFO, _OF_VERSION),
    }
    for group in BUILTIN.groups():
        tag, title = openapi_paths.tag_of(group.name), openapi_paths.title_of(group.name)
        root = f"/apis/{group.name}/" if group.name else "/api/"
        if group.name:
            description = "get information of a group"
            found[root] = _page(tag, f"get{title}APIGroup", _GROUP, description)
        for version in group.versions:
            name = f"get{title}{version.capitalize()}APIResources"
            about = _page(f"{tag}_{version}", name, _RESOURCES, "get available resources")
            found[f"{root}{version}/"] = about
    return found


def _page(tag: str, name: str, schema: str, description: str) -> Document:
    answer = {"description": "OK", "schema": {"$ref": f"{_V2}{schema}"}}
    operation = {
        "description": description,
        "operationId": name,
        "tags": [tag],
        "consumes": _PRODUCED,
        "produces": _PRODUCED,
        "parameters": [],
        "responses": {"200": answer},
    }
    return {"get": operation}


def _paths(kinds: Iterable[Kind]) -> Document:
    found: Document = {}
    for kind in kinds:
        produced = _PRODUCED if kind.definition is None else _PRODUCED[:2]
        old = openapi_paths.watches_of(kind) if kind.definition is None else {}
        for path, operations in (openapi_paths.of_kind(kind) | old).items():
            found[path] = {
                method: [_parameter(each) for each in entry]
                if method == "parameters"
                else _operation(entry, produced)
                for method, entry in operations.items()
            }
    return found


def _operation(operation: Document, produced: Iterable[str]) -> Document:
    found = {key: value for key, value in operation.items() if key != "requestBody"}
    found["parameters"] = [
        _parameter(each) if each["name"] in _INLINE else {"$ref": f"#/parameters/{each['name']}"}
        for each in operation["parameters"]
    ]
    body = operation.get("requestBody")
    if body is not None:
        types = list(body["content"])
        schema = _schema(body["content"][types[0]]["schema"])
        about = {"name": "body", "in": "body", "required": body["required"], "schema": schema}
        found["parameters"].append(about)
        found["consumes"] = types
    found["responses"] = {}
    for code, answer in operation["responses"].items():
        [(media, content)] = answer["content"].items()
        found["produces"] = [media] if media == "*/*" else list(produced)
        schema = _schema(content["schema"])
        found["responses"][code] = {"description": answer["description"], "schema": schema}
    return found


def _parameter(parameter: Document) -> Document:
    return {
        **{key: value for key, value in parameter.items() if key != "schema"},
        **parameter["schema"],
    }


def _custom(schema: Mapping[str, Any]) -> Document:
    """Return a custom kind's v2 schema: a bare object if it preserves unknown fields."""
    if schema.get(_PRESERVE):
        return {"type": "object", _KIND: schema[_KIND]}
    return _schema(undefaulted(schema))


def _schema(schema: Mapping[str, Any]) -> Document:
    """Convert an OpenAPI v3 schema to v2."""
    target = schema if "$ref" in schema else next(iter(schema.get("allOf", ())), {})
    if isinstance(target.get("$ref"), str):
        kept = {key: value for key, value in schema.items() if key != "allOf"}
        return {**kept, "$ref": target["$ref"].replace(_V3, _V2)}
    found = {key: value for key, value in schema.items() if key not in _JUNCTORS}
    if "oneOf" in schema and "type" not in schema and _INT_OR_STRING not in schema:
        # A quantity, or a port by number or name.
        return {**found, "type": "string"}
    if schema.get("nullable") or schema.get(_PRESERVE):
        # v2 clients would reject nulls and unknown fields, so drop these constraints.
        for key in ("properties", "items"):
            found.pop(key, None)
        if schema.get("nullable") or found.get("type") in ("array", "object"):
            found.pop("type", None)
    return _within(found)


def _within(found: Document) -> Document:
    if "properties" in found:
        properties = found["properties"]
        found["properties"] = {name: _schema(child) for name, child in properties.items()}
        optional = {name for name, child in properties.items() if child.get("nullable")}
        if optional & set(found.get("required", ())):
            found["required"] = [name for name in found["required"] if name not in optional]
            if not found["required"]:
                del found["required"]
    for key in ("items", "additionalProperties"):
        if isinstance(found.get(key), Mapping):
            found[key] = _schema(found[key])
    return found
