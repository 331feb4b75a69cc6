"""Event handlers that map a controlled object to its owner's queue key.

Workloads are indexed by UID and their dependents by ``owner_uid``. An event enqueues the current
and previous controller; an orphan enqueues every workload that could adopt it.
"""

from collections.abc import Callable
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, StatusError
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import LabelSelector, from_label_selector
from kube_actors.controllers.loop import (
    Key,
    View,
    Whole,
    attribute_index,
    identity,
    key_of,
    split_key,
)

BY_UID = {"uid": attribute_index("uid")}
BY_OWNER = {"owner_uid": attribute_index("owner_uid")}

BY_CLAIMANT = {**BY_UID, "namespace": attribute_index("namespace")}

WakeUp = Callable[[View, Any, Any], list[Key]]


@frozen
class Claimant(Whole):
    """A cached workload that adopts pods, with its parsed selector (None matches nothing)."""

    selector: LabelSelector | None


def claimant(obj: Object) -> Claimant:
    """Build a workload's cache record: the full object and its parsed selector."""
    selector = workload_selector((obj.get("spec") or {}).get("selector"))
    return Claimant(*identity(obj), kept_json(obj), selector)


def orphan_in(record: Any) -> tuple[str, ...]:
    """Index function that lists an active pod without a controller under its namespace.

    Workloads use this index to find pods that they could adopt.
    """
    return () if record.owner_uid or not record.active else (record.namespace,)


def workload(view: View, kind: str, key: Key) -> Object | None:
    """Return a cached workload, decoded; None if it is missing or has no pod template."""
    record: Whole | None = view.get(kind, *split_key(key))
    if record is None:
        return None
    obj = record.object()
    return obj if (obj.get("spec") or {}).get("template") else None


def owner_keys(kind: str) -> WakeUp:
    """Return an event handler that maps a changed object to its controller's work queue key.

    ``kind`` is the kind of the controlling workload. If the controller changed, the handler returns
    the keys of both the old and the new one.
    """

    def keys(view: View, old: Any, new: Any) -> list[Key]:
        if old == new:
            return []
        uids = [record.owner_uid for record in (old, new) if record is not None]
        return [
            key_of(owner.namespace, owner.name)
            for uid in dict.fromkeys(uids)
            if uid
            for owner in view.indexed(kind, "uid", uid)
        ]

    return keys


def claimant_keys(kind: str) -> WakeUp:
    """Return a handler that enqueues an object's owner, or the workloads that could adopt it.

    Records of ``kind`` must have a ``selector`` and be indexed by ``uid`` and ``namespace``.
    """
    of_owner = owner_keys(kind)

    def keys(view: View, old: Any, new: Any) -> list[Key]:
        woken = of_owner(view, old, new)
        if old == new or new is None or new.owner_uid or new.deleting:
            return woken
        for candidate in view.indexed(kind, "namespace", new.namespace):
            matcher = candidate.selector
            if matcher is not None and matcher.matches(new.labels):
                woken.append(key_of(candidate.namespace, candidate.name))
        return woken

    return keys


def workload_selector(selector: Any) -> LabelSelector | None:
    """Parse a workload's selector; None (matches nothing) if it is empty or invalid."""
    if not selector:
        return None
    try:
        read = from_label_selector(selector)
    except StatusError:
        return None
    return None if read.empty else read


def scale_path(kind: Kind, namespace: str, name: str) -> str:
    """Return the path of a workload's Scale."""
    return f"{kind.root_path}/namespaces/{namespace}/{kind.plural}/{name}/scale"
