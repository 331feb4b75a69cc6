"""Taint nodes by condition: computes condition taints and merges them with other taints.

A node that is not ready gets ``NoSchedule`` at once, and ``NoExecute`` when the rate limit in
``zones`` allows. Pressure conditions and cordoning add ``NoSchedule``. The keys are Kubernetes'
(k8s.io/api/core/v1, pkg/controller/nodelifecycle).
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from kube_actors.api import NOT_READY, UNREACHABLE, UNSCHEDULABLE, is_true
from kube_actors.controllers.nodes.liveness import NodeRecord

PRESSURE_TAINTS = {
    "MemoryPressure": "node.kubernetes.io/memory-pressure",
    "DiskPressure": "node.kubernetes.io/disk-pressure",
    "PIDPressure": "node.kubernetes.io/pid-pressure",
    "NetworkUnavailable": "node.kubernetes.io/network-unavailable",
}
OUR_TAINTS = frozenset({NOT_READY, UNREACHABLE, UNSCHEDULABLE, *PRESSURE_TAINTS.values()})


def evicts(ready: str) -> bool:
    """Check whether a Ready status (False or Unknown) calls for eviction."""
    return ready not in ("True", "")


def evicting(taints: Iterable[Mapping[str, Any]]) -> bool:
    """Check whether the taints include a not-ready or unreachable NoExecute taint."""
    return any(map(is_eviction, taints))


def is_eviction(taint: Mapping[str, Any]) -> bool:
    """Check whether a taint is the not-ready or unreachable NoExecute taint."""
    return taint["key"] in (NOT_READY, UNREACHABLE) and taint["effect"] == "NoExecute"


def lost_key(ready: str) -> str:
    """Return the taint key for a Ready status: unreachable for Unknown, else not-ready."""
    return UNREACHABLE if ready == "Unknown" else NOT_READY


def wanted_taints(node: NodeRecord, *, evict: bool) -> list[tuple[str, str]]:
    """Return the (key, effect) of the taints that a node's state calls for."""
    wanted: list[tuple[str, str]] = []
    if node.ready != "True":
        key = lost_key(node.ready)
        wanted.append((key, "NoSchedule"))
        if evict and evicts(node.ready):
            wanted.append((key, "NoExecute"))
    for type_, pressure in PRESSURE_TAINTS.items():
        if is_true(node.conditions, type_):
            wanted.append((pressure, "NoSchedule"))
    if node.unschedulable:
        wanted.append((UNSCHEDULABLE, "NoSchedule"))
    return wanted


def retainted(
    taints: Sequence[Mapping[str, Any]], wanted: Sequence[tuple[str, str]], timestamp: str
) -> list[dict[str, Any]] | None:
    """Return a node's taints with those that reflect its conditions brought up to date.

    ``wanted`` lists the (key, effect) of the condition taints that the node should have. Other
    taints are kept. Returns None if nothing changes.
    """
    kept = [
        dict(taint)
        for taint in taints
        if taint["key"] not in OUR_TAINTS or (taint["key"], taint["effect"]) in wanted
    ]
    have = {(taint["key"], taint["effect"]) for taint in kept}
    new = [
        {"key": key, "effect": effect, "timeAdded": timestamp}
        for key, effect in wanted
        if (key, effect) not in have
    ]
    return None if not new and len(kept) == len(taints) else kept + new
