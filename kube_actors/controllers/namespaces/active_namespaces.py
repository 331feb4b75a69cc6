"""Namespace records for controllers that maintain an object in every active namespace.

A terminating namespace is treated as deleted: new objects would only delay its deletion.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import CachedObject, View, identity


@frozen
class NamespaceRecord(CachedObject):
    """A cached Namespace; ``active`` is False once it is terminating."""

    active: bool


def namespace_record(obj: Object) -> NamespaceRecord:
    """Build the cache record of a Namespace."""
    phase = (obj.get("status") or {}).get("phase")
    leaving = phase == "Terminating" or obj["metadata"].get("deletionTimestamp")
    return NamespaceRecord(*identity(obj), active=not leaving)


def namespace_keys(
    _view: View, old: NamespaceRecord | None, new: NamespaceRecord | None
) -> tuple[str, ...]:
    """Enqueue an active namespace that was added or changed."""
    return (new.name,) if new is not None and new.active and old != new else ()


def namespace_of_object(
    _view: View, old: CachedObject | None, new: CachedObject | None
) -> tuple[str, ...]:
    """Enqueue the namespace of an object that was added, changed or deleted."""
    record = new if new is not None else old
    return () if old == new or record is None else (record.namespace,)
