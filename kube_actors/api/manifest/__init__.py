"""Parsing of JSON and YAML manifests and API request bodies into plain JSON values.

A request body is decoded to one object, together with a list of its duplicate fields. A manifest
may hold many documents and Lists, and becomes one flat list of objects. Input that cannot be parsed
raises ``MalformedManifest``, a 400 with line and column. Input with too many values gets a 413
before it is parsed.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.api.manifest.configuration import (
    InvalidConfiguration,
    load_configuration,
    read_configuration,
)
from kube_actors.api.manifest.documents import (
    MANIFEST_SUFFIXES,
    ManifestObject,
    flatten_manifest,
    load_manifest,
    parse_manifest,
)
from kube_actors.api.manifest.invalid_utf8 import decode_json_body, dump_json, load_json, valid_utf8
from kube_actors.api.manifest.json_text import (
    Decoded,
    MalformedManifest,
    decode_json,
    field_errors,
    malformed,
    nested_deeper,
)
from kube_actors.api.manifest.kept_json import go_json, kept_json
from kube_actors.api.manifest.value_limit import (
    CONTAINERS_MAX,
    NODES_MAX,
    check_nodes,
    too_many_nodes,
)

if TYPE_CHECKING:
    from kube_actors.api.manifest.yaml_text import decode_yaml, dump_yaml
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.api.manifest.yaml_text": ["decode_yaml", "dump_yaml"]}
    )

__all__ = [
    "go_json",
    "kept_json",
    "CONTAINERS_MAX",
    "MANIFEST_SUFFIXES",
    "NODES_MAX",
    "Decoded",
    "InvalidConfiguration",
    "MalformedManifest",
    "ManifestObject",
    "check_nodes",
    "decode_json",
    "decode_json_body",
    "dump_json",
    "load_json",
    "valid_utf8",
    "decode_yaml",
    "dump_yaml",
    "field_errors",
    "flatten_manifest",
    "load_configuration",
    "load_manifest",
    "malformed",
    "nested_deeper",
    "parse_manifest",
    "read_configuration",
    "too_many_nodes",
]
