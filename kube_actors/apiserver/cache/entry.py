"""Watch cache entry: an object's stored bytes, with lazily decoded labels and fields."""

import sys
from collections.abc import Mapping
from operator import attrgetter
from typing import Any

import orjson

from kube_actors.api import errors, shared_labels
from kube_actors.api.selectors import fields_of
from kube_actors.apiserver.objects import splice
from kube_actors.store.messages import KeyValue

SHARED_BYTES_MAX = 8192
"""Larger entries are not shared: that saves little and would keep them alive after their caches."""


class Entry:
    """One object in the watch cache: its key, stored bytes and revision, which never change.

    ``labels`` and ``fields`` are decoded on first use. After a newer entry replaces it, it stays in
    the change history, and keeps only its labels, node and phase decoded.
    """

    __slots__ = (
        "_fields",
        "_labels",
        "_node",
        "_phase",
        "key",
        "kind",
        "name",
        "namespace",
        "revision",
        "value",
    )

    def __init__(
        self,
        kind: errors.Named,
        key: bytes,
        namespace: str,
        name: str,
        value: bytes,
        revision: int,
    ) -> None:
        self.kind = kind
        self.key = key
        self.namespace = namespace
        self.name = name
        self.value = value
        self.revision = revision
        self._labels: Mapping[str, str] | None = None
        self._fields: Mapping[str, str] | None = None
        self._node: str | None = None
        self._phase = ""

    @property
    def labels(self) -> Mapping[str, str]:
        """The object's labels, decoded when a selector first asks."""
        if self._labels is None:
            self._project()
        assert self._labels is not None
        return self._labels

    @property
    def fields(self) -> Mapping[str, str]:
        """The fields that field selectors can use for this kind, decoded on first use."""
        if self._fields is None:
            self._fields = fields_of(self.kind, self.decode())
        return self._fields

    @property
    def node(self) -> str:
        """The node that a pod is bound to, "" for none."""
        if self._node is None:
            self._project()
        assert self._node is not None
        return self._node

    @property
    def phase(self) -> str:
        """The object's ``status.phase``, or ""."""
        if self._node is None:
            self._project()
        return self._phase

    def superseded_by(self, newer: "Entry") -> None:
        """Save memory once the entry ``newer`` replaces this one in the cache.

        The two then share one key object, and this entry's decoded fields are dropped.
        """
        newer.key = self.key
        self._fields = None

    def body(self) -> bytes:
        """Return the object's JSON with its resourceVersion."""
        return splice(self.value, self.revision)

    def decode(self) -> dict[str, Any]:
        """Decode the stored bytes into a new dictionary.

        It has no resourceVersion, and its ``managedFields`` are still compressed.
        """
        obj: dict[str, Any] = orjson.loads(self.value)
        return obj

    def _project(self) -> None:
        obj = self.decode()
        self._labels = shared_labels(obj["metadata"].get("labels"))
        self._node = _text(obj.get("spec"), "nodeName")
        self._phase = _text(obj.get("status"), "phase")


_CONTENT = attrgetter("key", "value", "kind")
_recent: list[Entry | None] = [None] * 1024
"""Recent entries by revision, which mostly has one object; a keyed cache would use more memory."""


def shared_entry(kind: errors.Named, namespace: str, name: str, kv: KeyValue) -> Entry:
    """Return the cache entry for a key-value pair from the store.

    To save memory, masters in one process share entries: one that another master has just made is
    reused.
    """
    revision = kv.mod_revision
    known = _recent[at := revision % len(_recent)]
    if known and known.revision == revision and _CONTENT(known) == (kv.key, kv.value, kind):
        return known
    entry = Entry(kind, kv.key, namespace, name, kv.value, revision)
    if len(kv.value) <= SHARED_BYTES_MAX:
        _recent[at] = entry
    return entry


def _text(part: Any, name: str) -> str:
    value = part.get(name) if isinstance(part, dict) else None
    return sys.intern(value) if isinstance(value, str) else ""
