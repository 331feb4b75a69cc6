"""A development script that generates the bundled schemas of the built-in kinds.

It reads the OpenAPI document of the Go module ``k8s.io/kubernetes``, and keeps what a server needs,
without the descriptions. From the Go types it records how unset fields are serialized.

Run ``python .ci/schemas/structure.py`` and commit the files it writes.
"""

import gzip
import pathlib
import sys
from typing import Any

import orjson
from go_modules import module_directory
from go_types import GoTypes

from kube_actors.api.kinds import BETA, BUILTIN

_INT_OR_STRING = "io.k8s.apimachinery.pkg.util.intstr.IntOrString"
_QUANTITY = "io.k8s.apimachinery.pkg.api.resource.Quantity"
_META = "io.k8s.apimachinery.pkg.apis.meta.v1."
_EXTRA_ROOTS = (
    "io.k8s.api.autoscaling.v1.Scale",
    "io.k8s.api.authentication.v1.TokenRequest",
    "io.k8s.api.policy.v1.Eviction",
    *(
        _META + name
        for name in (
            "APIGroup",
            "APIGroupList",
            "APIResourceList",
            "APIVersions",
            "DeleteOptions",
            "Patch",
            "Status",
            "WatchEvent",
        )
    ),
)
_PRESERVED = {
    "io.k8s.apimachinery.pkg.runtime.RawExtension",
    "io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1",
    "io.k8s.apimachinery.pkg.apis.meta.v1.Patch",
}
_KEPT = (
    "format",
    "x-kubernetes-list-type",
    "x-kubernetes-list-map-keys",
    "x-kubernetes-map-type",
    "x-kubernetes-patch-strategy",
    "x-kubernetes-patch-merge-key",
)


def reference(source: dict[str, Any]) -> str:
    """Return the name of the definition that a ``$ref`` points to."""
    name: str = source["$ref"].rsplit("/", 1)[1]
    return name


def structure(source: dict[str, Any], *, named: bool = False) -> dict[str, Any]:
    """Reduce a published JSON schema to the structural keywords that this library stores.

    ``named`` is true for a top-level definition and false for a schema nested in one.
    """
    if isinstance(source.get("$ref"), str):
        kept: dict[str, Any] = {"$ref": reference(source)}
        kept.update({key: source[key] for key in _KEPT if key in source})
        return kept
    kept = {}
    types = source.get("type")
    if types is not None:
        kept["type"] = types if isinstance(types, str) else types[0]
    kept.update({key: source[key] for key in _KEPT if key in source})
    if source.get("required"):
        kept["required"] = source["required"]
    if "properties" in source:
        kept["properties"] = {
            name: structure(child) for name, child in sorted(source["properties"].items())
        }
    if isinstance(source.get("additionalProperties"), dict):
        kept["additionalProperties"] = structure(source["additionalProperties"])
    if isinstance(source.get("items"), dict):
        kept["items"] = structure(source["items"])
    kinds = source.get("x-kubernetes-group-version-kind")
    if kinds:
        kept["x-kubernetes-group-version-kind"] = [
            kind for kind in kinds if len(kinds) < 5 or kind["group"] == ""
        ]
    if kept == {"type": "object"} and not named:
        kept["x-kubernetes-preserve-unknown-fields"] = True
    return kept


def definition(name: str, source: dict[str, Any]) -> dict[str, Any]:
    """Convert one published top-level schema to the form that this library stores.

    Types with their own JSON encoding, such as Quantity and IntOrString, are handled specially.
    """
    if name == _INT_OR_STRING:
        return {"x-kubernetes-int-or-string": True, "format": "int-or-string"}
    if name == _QUANTITY:
        return {"type": "string", "format": "quantity"}
    kept = structure(source, named=True)
    if name in _PRESERVED or (name.rsplit(".", 1)[1].startswith("JSON") and not kept):
        kept["x-kubernetes-preserve-unknown-fields"] = True
    if name.endswith(".MicroTime"):
        kept["format"] = "micro-time"
    return kept


def references(schema: dict[str, Any]) -> list[str]:
    """Return the names of all definitions that a converted schema refers to with ``$ref``."""
    if isinstance(schema.get("$ref"), str):
        return [schema["$ref"]]
    found: list[str] = []
    for child in schema.get("properties", {}).values():
        found += references(child)
    for key in ("items", "additionalProperties"):
        if key in schema:
            found += references(schema[key])
    return found


def closure(source: dict[str, Any]) -> dict[str, Any]:
    """Convert the schemas of the served kinds, of their lists, and of every type they refer to."""
    pending = [kind.schema for kind in (*BUILTIN.all(), *BETA.all()) if kind.definition is None]
    pending += [name + "List" for name in pending if name + "List" in source]
    pending += _EXTRA_ROOTS
    kept: dict[str, Any] = {}
    while pending:
        name = pending.pop()
        if name not in kept:
            kept[name] = definition(name, source[name])
            pending += references(kept[name])
    return dict(sorted(kept.items()))


def write(path: pathlib.Path, content: Any) -> None:
    """Write ``content`` as reproducible gzipped JSON, and print the file's size."""
    path.write_bytes(gzip.compress(orjson.dumps(content), compresslevel=9, mtime=0))
    sys.stdout.write(f"{path.name}: {path.stat().st_size} bytes\n")


def main() -> None:
    """Generate ``structure.json.gz`` and ``zeros.json.gz``."""
    document = module_directory("kubernetes") / "api/openapi-spec/swagger.json"
    kept = closure(orjson.loads(document.read_bytes())["definitions"])
    here = pathlib.Path(__file__).resolve().parents[2] / "kube_actors/api/data"
    write(here / "structure.json.gz", kept)
    types = GoTypes()
    found = {name: types.written(name) for name in kept if "properties" in kept[name]}
    write(here / "zeros.json.gz", {name: fields for name, fields in found.items() if fields})


if __name__ == "__main__":
    main()
