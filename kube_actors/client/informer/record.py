"""The value that an informer caches by default: an object's name, labels and raw bytes."""

import sys
from typing import Any

import orjson
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob
from kube_actors.api import Object, shared_labels


@frozen
class CacheEntry:
    """An informer's default cache entry: an object's identity, labels and undecoded JSON.

    ``blob`` is the JSON. Within one process, its bytes are shared with the store.
    """

    namespace: str
    name: str
    uid: str
    resource_version: int
    labels: dict[str, str]
    blob: Blob = field(repr=False)

    def object(self) -> Object:
        """Decode the cached JSON into a new dictionary, leaving out ``managedFields``."""
        decoded: Object = orjson.loads(self.blob)
        decoded["metadata"].pop("managedFields", None)
        decoded["metadata"].setdefault("resourceVersion", str(self.resource_version))
        return decoded


def record_of(obj: dict[str, Any], blob: Blob) -> CacheEntry:
    """Build an informer's cache entry from a decoded object and its raw JSON, ``blob``.

    Names and labels are interned, so that caches in one process share them.
    """
    meta = obj["metadata"]
    return CacheEntry(
        sys.intern(meta.get("namespace", "")),
        sys.intern(meta["name"]),
        sys.intern(meta.get("uid", "")),
        int(meta.get("resourceVersion") or 0),
        shared_labels(meta.get("labels")),
        blob,
    )
