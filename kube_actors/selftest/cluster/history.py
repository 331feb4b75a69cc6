"""The API objects in the history of a cluster's store, each decoded once. Pure."""

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Any

import orjson
from attrs import frozen

from kube_actors._base.invariants import Violations
from kube_actors.api.apply import unpacked
from kube_actors.selftest.harness.history import ReportedHistory
from kube_actors.store import EventType

Object = dict[str, Any]


@frozen
class Change:
    """One key at one revision; ``object`` is None when it was deleted or is no API object."""

    revision: int
    key: str
    value: bytes
    object: Object | None
    before: Object | None

    @cached_property
    def resource(self) -> str:
        """The key's group and resource, such as ``core/pods``; empty if it is no API object."""
        parts = self.key.split("/")
        return f"{parts[2]}/{parts[3]}" if len(parts) == 6 and parts[1] == "registry" else ""


class History(ReportedHistory):
    """Revisions 1 to ``revision``, each with what it changed, and the objects as they are now."""

    def __init__(self, violations: Violations) -> None:
        super().__init__(violations, "store-history-whole")
        self.changes: dict[int, tuple[Change, ...]] = {}
        self.objects: dict[str, Object] = {}
        self.by_resource: dict[str, list[Change]] = {}
        self._objects_by_resource: dict[str, dict[str, Object]] = {}
        self.listeners: list[Callable[[Change], None]] = []

    def _append(self, revision: int) -> None:
        """Add a new revision: update ``objects``, then pass each change to the listeners."""
        changes = []
        for event in self.events[revision]:
            key = event.kv.key.decode(errors="replace")
            value = b"" if event.type is EventType.DELETE else bytes(event.kv.value)
            change = Change(revision, key, value, _decoded(key, value), self.objects.get(key))
            for objects in (
                self.objects,
                self._objects_by_resource.setdefault(change.resource, {}),
            ):
                if change.object is None:
                    objects.pop(key, None)
                else:
                    objects[key] = change.object
            changes.append(change)
        self.changes[revision] = tuple(changes)
        self.revision = max(self.revision, revision)
        for change in changes:
            if change.resource:
                self.by_resource.setdefault(change.resource, []).append(change)
            for listener in self.listeners:
                listener(change)

    def of(self, resource: str) -> Mapping[str, Object]:
        """Every object of one resource as it is now, by key."""
        return self._objects_by_resource.get(resource, {})

    def within(self, resource: str, namespace: str) -> list[Object]:
        """The objects of one resource that are in a namespace now."""
        return [o for o in self.of(resource).values() if o["metadata"]["namespace"] == namespace]


def _decoded(key: str, value: bytes) -> Object | None:
    if not value or not key.startswith("/registry/"):
        return None
    decoded = orjson.loads(unpacked(value))
    return decoded if isinstance(decoded, dict) else None
