"""Which fields the built-in types have in protobuf: their numbers, names in JSON and types."""

import gzip
from functools import cache
from importlib import resources
from typing import Any

import orjson

from kube_actors.apiserver.protobuf import openapi

Type = list[Any]
"""A code and what it needs, as ``generate.py`` writes them."""
Fields = dict[int, tuple[str, bool, Type]]
"""The JSON name, whether a zero is omitted there, and the type, by number."""

MEDIA_TYPE = "application/vnd.kubernetes.protobuf"
MAGIC = b"k8s\x00"
"""What every body begins with; ``runtime.Unknown`` follows, which names the kind."""
ENVELOPE, EVENT = "Unknown", "WatchEvent"
"""``runtime.Unknown`` and ``meta/v1.WatchEvent``, which are no types of the API."""
_OUTER: dict[str, Fields] = {
    "TypeMeta": {1: ("apiVersion", True, ["s"]), 2: ("kind", True, ["s"])},
    ENVELOPE: {1: ("typeMeta", True, ["m", "TypeMeta"]), 2: ("raw", True, ["y"])},
    EVENT: {1: ("type", True, ["s"]), 2: ("object", True, ["J"])},
}
_META = "apimachinery/pkg/apis/meta/v1"
_PACKAGES = {
    "": "api/core",
    "meta": "apimachinery/pkg/apis/meta",
    "apiextensions": "apiextensions-apiserver/pkg/apis/apiextensions",
    "apiregistration": "kube-aggregator/pkg/apis/apiregistration",
}
"""Where a group's types come from, if not from ``api`` and the first label of its name."""


class MalformedProtobuf(ValueError):
    """The bytes are not a valid protobuf message of a known type."""


@cache
def fields() -> dict[str, Fields]:
    """Return the fields of every message by its name."""
    packed = resources.files(__package__).joinpath("fields.json.gz").read_bytes()
    loaded = orjson.loads(gzip.decompress(packed))
    published = {
        name: {number: (field, bool(drops), kind) for number, field, drops, kind in rows}
        for name, rows in loaded.items()
    }
    return _OUTER | openapi.TYPES | published


@cache
def type_name(api_version: str, kind: str) -> str | None:
    """Return what a kind is called in ``fields``, None if it has no protobuf."""
    group, _, version = api_version.rpartition("/")
    package = group.split(".")[0]
    name = f"{_PACKAGES.get(package, f'api/{package}')}/{version}.{kind}"
    return next((each for each in (name, f"{_META}.{kind}") if each in fields()), None)
