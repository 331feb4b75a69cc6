"""The value that an informer caches by default: an object's name, labels and raw bytes."""

import sys
from typing import Any

import orjson
from attrs import field, frozen

from kube_actors.actor import Blob
from kube_actors.api import Object, shared_labels


@frozen
class Record:
    """A cached object. ``blob`` is its JSON, shared with the store within one process."""

    namespace: str
    name: str
    uid: str
    resource_version: int
    labels: dict[str, str]
    blob: Blob = field(repr=False)

    def object(self) -> Object:
        """Decode the object, without its ``managedFields``; a new tree each time."""
        decoded: Object = orjson.loads(self.blob)
        decoded["metadata"].pop("managedFields", None)
        decoded["metadata"].setdefault("resourceVersion", str(self.resource_version))
        return decoded


def record_of(obj: dict[str, Any], blob: Blob) -> Record:
    """Build an informer's cache entry from a decoded object and its raw JSON, ``blob``.

    Names and labels are interned, so that caches in one process share them.
    """
    meta = obj["metadata"]
    return Record(
        sys.intern(meta.get("namespace", "")),
        sys.intern(meta["name"]),
        sys.intern(meta.get("uid", "")),
        int(meta.get("resourceVersion") or 0),
        shared_labels(meta.get("labels")),
        blob,
    )
