"""Node health monitoring: heartbeat grace periods and the conditions of an unresponsive node.

A heartbeat is a Lease renewal or a status update. ``dead_at_s`` computes the deadline;
``lifecycle`` then writes the ``Unknown`` conditions and taints the node. Reasons and messages are
Kubernetes' (monitorNodeHealth in pkg/controller/nodelifecycle).
"""

from collections.abc import Mapping
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Condition, Object, find_condition, new_condition, shared_condition
from kube_actors.controllers.config import (
    NODE_MONITOR_GRACE_S,
    NODE_MONITOR_PERIOD_S,
    NODE_STARTUP_GRACE_S,
)
from kube_actors.controllers.loop import CachedObject, identity, seconds

HEARTBEAT_CONDITIONS = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")


@frozen
class Grace:
    """Heartbeat grace periods for running and for newly registered nodes.

    An unhealthy node is rechecked every ``monitor_s`` even without events.
    """

    node_s: float = NODE_MONITOR_GRACE_S
    startup_s: float = NODE_STARTUP_GRACE_S
    monitor_s: float = NODE_MONITOR_PERIOD_S


@frozen
class NodeRecord(CachedObject):
    """A cached Node; ``heartbeat`` changes whenever the kubelet posts its status."""

    conditions: tuple[Condition, ...]
    taints: tuple[Mapping[str, Any], ...]
    unschedulable: bool
    created_s: float
    created: str
    heartbeat: str
    deleting: bool

    @property
    def ready(self) -> str:
        """The Ready condition's status, "" while there is none."""
        found = find_condition(self.conditions, "Ready")
        return "" if found is None else str(found.get("status", ""))

    @property
    def ready_changed_s(self) -> float:
        """The Ready condition's last transition time in Unix seconds; 0 if unknown."""
        found = find_condition(self.conditions, "Ready") or {}
        return seconds(found.get("lastTransitionTime")) or 0.0


@frozen
class NodeLeaseRecord(CachedObject):
    """A node's Lease; ``heartbeat`` is its renew time."""

    heartbeat: str


def node_record(obj: Object) -> NodeRecord:
    """Build a Node's cache record for health monitoring."""
    meta, spec = obj["metadata"], obj.get("spec") or {}
    reported = (obj.get("status") or {}).get("conditions") or ()
    conditions = tuple(shared_condition(condition) for condition in reported)
    ready = find_condition(conditions, "Ready") or {}
    return NodeRecord(
        *identity(obj),
        conditions=conditions,
        taints=tuple(spec.get("taints") or ()),
        unschedulable=bool(spec.get("unschedulable")),
        created_s=seconds(meta.get("creationTimestamp")) or 0.0,
        created=meta.get("creationTimestamp", ""),
        heartbeat=ready.get("lastHeartbeatTime") or "",
        deleting=bool(meta.get("deletionTimestamp")),
    )


def node_lease_record(obj: Object) -> NodeLeaseRecord:
    """Build the cache record of a node's Lease."""
    return NodeLeaseRecord(*identity(obj), heartbeat=(obj.get("spec") or {}).get("renewTime") or "")


def dead_at_s(node: NodeRecord, heard_s: float, grace: Grace) -> float | None:
    """Return the deadline for a node's next heartbeat; None if it is already marked dead.

    ``heard_s`` is when this controller last saw a heartbeat, by its own clock. A node whose kubelet
    never posted a Ready condition has ``startup_s`` from its creation.
    """
    if node.ready == "Unknown":
        return None
    due_s = heard_s + grace.node_s
    return due_s if node.ready else max(due_s, node.created_s + grace.startup_s)


def silent_conditions(node: NodeRecord, timestamp: str) -> list[Condition]:
    """Return the conditions of a node whose heartbeats have stopped."""
    result = list(node.conditions)
    for type_ in HEARTBEAT_CONDITIONS:
        old = find_condition(result, type_)
        if old is None:
            result.append(
                new_condition(
                    type_,
                    "Unknown",
                    "NodeStatusNeverUpdated",
                    "Kubelet never posted node status.",
                    timestamp,
                    lastHeartbeatTime=node.created,
                )
            )
        elif old.get("status") != "Unknown":
            unknown = {
                **old,
                "status": "Unknown",
                "lastTransitionTime": timestamp,
                "reason": "NodeStatusUnknown",
                "message": "Kubelet stopped posting node status.",
            }
            result[result.index(old)] = unknown
    return result
