"""OpenAPI v3 documents, one per group version, made from the same data that decoding uses.

They contain what kubectl needs for explain, apply, diff and validation: schemas with their
Kubernetes extensions, and operations with their kind and parameters. Documents are built on demand
and cached compressed; the index does not need them to be built.
"""

import hashlib
import zlib
from functools import lru_cache
from typing import Any

import orjson

from kube_actors.api.kinds import Group, Kind, Kinds
from kube_actors.api.openapi import paths as openapi_paths
from kube_actors.api.openapi import schemas as openapi_schemas
from kube_actors.api.releases import DEFAULT_RELEASE

Document = dict[str, Any]
TITLE = "Kubernetes"
VERSION = str(DEFAULT_RELEASE)


def root_path(group: str, version: str) -> str:
    """Return the key of a group version in the OpenAPI v3 index, such as ``apis/apps/v1``."""
    return f"apis/{group}/{version}" if group else f"api/{version}"


def index(kinds: Kinds) -> Document:
    """Return the body of ``/openapi/v3``: the URL of each group version's OpenAPI document.

    Each URL contains a hash that changes when its document does.
    """
    return {
        "paths": {
            path: _entry(kinds, group, version, path)
            for group in kinds.groups()
            for version in group.versions
            for path in [root_path(group.name, version)]
        }
    }


def _entry(kinds: Kinds, group: Group, version: str, path: str) -> Document:
    digest = _digest(kinds.in_group_version(group.name, version))
    return {"serverRelativeURL": f"/openapi/v3/{path}?hash={digest}"}


@lru_cache(maxsize=256)
def _digest(members: tuple[Kind, ...]) -> str:
    # Built-in schemas never change, and a custom kind's schema name includes its CRD generation.
    definitions = [
        [kind.schema, kind.api_version, kind.plural, kind.subresources] for kind in members
    ]
    return hashlib.sha256(orjson.dumps([VERSION, definitions])).hexdigest()[:32].upper()


def document(kinds: Kinds, group: str, version: str) -> bytes | None:
    """Return the JSON body of ``/openapi/v3/<root path>``, None if it is not served."""
    members = kinds.in_group_version(group, version)
    return zlib.decompress(_compressed(members)) if members else None


@lru_cache(maxsize=64)
def _compressed(members: tuple[Kind, ...]) -> bytes:
    return zlib.compress(_document(members))


def _document(members: tuple[Kind, ...]) -> bytes:
    paths: Document = {}
    for kind in members:
        paths.update(openapi_paths.of_kind(kind))
    return orjson.dumps(
        {
            "openapi": "3.0.0",
            "info": {"title": TITLE, "version": VERSION},
            "paths": dict(sorted(paths.items())),
            "components": {"schemas": openapi_schemas.components(members)},
        }
    )
