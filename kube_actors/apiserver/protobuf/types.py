"""Protobuf field table for the built-in types: field numbers, JSON names and types."""

import gzip
from functools import cache
from pkgutil import get_data
from typing import Any

import orjson

from kube_actors.apiserver.protobuf import openapi

Type = list[Any]
"""A type descriptor: a one-letter code and its arguments, as ``fields.json.gz`` has it."""
Fields = dict[int, tuple[str, bool, Type]]
"""A message's fields by number: (JSON name, whether JSON omits a zero value, type)."""

MEDIA_TYPE = "application/vnd.kubernetes.protobuf"
MAGIC = b"k8s\x00"
"""The prefix of every protobuf body; a ``runtime.Unknown`` envelope follows it."""
ENVELOPE, EVENT = "Unknown", "WatchEvent"
"""Message names of the wrappers ``runtime.Unknown`` and ``meta/v1.WatchEvent``."""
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
"""Go packages of the groups whose types are not in ``api/<first label of the group name>``."""


class MalformedProtobuf(ValueError):
    """The bytes are not a valid protobuf message of a known type."""


@cache
def fields() -> dict[str, Fields]:
    """Return the protobuf fields of every message type, keyed by the type's name."""
    packed = get_data(__package__, "fields.json.gz") or b""
    loaded = orjson.loads(gzip.decompress(packed))
    published = {
        name: {number: (field, bool(drops), kind) for number, field, drops, kind in rows}
        for name, rows in loaded.items()
    }
    return _OUTER | openapi.TYPES | published


@cache
def type_name(api_version: str, kind: str) -> str | None:
    """Return a kind's protobuf message name, such as ``api/core/v1.Pod``; None if it has none."""
    group, _, version = api_version.rpartition("/")
    package = group.split(".")[0]
    name = f"{_PACKAGES.get(package, f'api/{package}')}/{version}.{kind}"
    return next((each for each in (name, f"{_META}.{kind}") if each in fields()), None)
