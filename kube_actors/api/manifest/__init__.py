"""Texts that say what objects should be: JSON and YAML into JSON values, and nothing else.

The API door decodes one object and learns which fields were written twice; people hand over
manifests of many documents, lists among them, and get one flat list of objects. What cannot be read
is a ``MalformedManifest``, a 400 that names the line and the column; a text of more values than
an object of use has is a 413, before anything is made of it.
"""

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
    parse_yaml,
)
from kube_actors.api.manifest.invalid_utf8 import decode_json_body, dump_json, load_json, valid_utf8
from kube_actors.api.manifest.json_text import (
    Decoded,
    MalformedManifest,
    decode_json,
    malformed,
    nested_deeper,
)
from kube_actors.api.manifest.kept_json import go_json, kept_json
from kube_actors.api.manifest.nodes import (
    CONTAINERS_MAX,
    NODES_MAX,
    check_nodes,
    too_many_nodes,
)
from kube_actors.api.manifest.yaml_text import decode_yaml, dump_yaml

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
    "flatten_manifest",
    "load_configuration",
    "load_manifest",
    "malformed",
    "nested_deeper",
    "parse_manifest",
    "parse_yaml",
    "read_configuration",
    "too_many_nodes",
]
