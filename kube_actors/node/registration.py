"""Builds the Node object, node status and Lease that a kubelet reports. Pure.

Conditions keep their transition time while their status is the same; labels and taints that others
put on the node are left alone.
"""

import platform
from collections.abc import Container, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any
from zlib import crc32

from kube_actors.api import HEALTHY_CONDITIONS, Object, new_condition, stacked
from kube_actors.node.config import KUBELET_SUFFIX, KubeletConfig
from kube_actors.node.images import ARCHITECTURE
from kube_actors.node.timestamps import format_micro_timestamp, format_timestamp

if TYPE_CHECKING:
    from kube_actors.node.images import HeldImage

LEASE_NAMESPACE = "kube-node-lease"
_ROUNDING_S = 1e-5
_OS_IMAGE = "kube_actors"
HEARTBEAT_SLOTS = 40
_IMAGES_MAX, _NAMES_MAX = 50, 5
"""The maximum number of images in a Node's status (``nodeStatusMaxImages``), and of names each."""
_UNHEALTHY_CONDITIONS = {
    "MemoryPressure": (
        "True",
        "KubeletHasInsufficientMemory",
        "kubelet has insufficient memory available",
    ),
    "DiskPressure": ("True", "KubeletHasDiskPressure", "kubelet has disk pressure"),
    "PIDPressure": ("True", "KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
    "Ready": ("False", "KubeletNotReady", "node is shutting down"),
}


def has_own_kubelet(node: Object) -> bool:
    """Check whether a kubelet of this package reports a Node, and not KWOK or a user."""
    return bool(((node.get("status") or {}).get("nodeInfo") or {}).get("osImage") == _OS_IMAGE)


def _architecture(config: KubeletConfig) -> str:
    """Return the node's CPU architecture; simulated nodes report amd64 on every machine."""
    return ARCHITECTURE if config.runtime.uses_files else "amd64"


def outage_of(config: KubeletConfig) -> str:
    """Return why the container runtime or its network is not ready, or "" if both are."""
    # This runs at every heartbeat, and an isinstance check against ``ExternalRuntime`` is slow.
    if why := getattr(config.runtime, "outage", ""):
        return f"container runtime is down: {why}"
    why = getattr(config.runtime, "network_outage", "")
    return f"container runtime network not ready: {why}" if why else ""


def node_labels(config: KubeletConfig) -> dict[str, str]:
    """Return the node's well-known labels, overridden by the configured ones."""
    known = {
        "beta.kubernetes.io/arch": _architecture(config),
        "beta.kubernetes.io/os": "linux",
        "kubernetes.io/arch": _architecture(config),
        "kubernetes.io/hostname": config.node_name,
        "kubernetes.io/os": "linux",
        "kube-actors.dev/runtime": config.runtime.name,
    }
    return {**known, **config.labels}


def new_node(config: KubeletConfig, now: float) -> Object:
    """Return the object a kubelet registers itself with."""
    spec: dict[str, Any] = {
        "podCIDR": config.pod_cidr,
        "podCIDRs": [*stacked(config.pod_cidr, config.dual_stack)],
    }
    if config.taints:
        spec["taints"] = [dict(taint) for taint in config.taints]
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": config.node_name, "labels": node_labels(config)},
        "spec": spec,
        "status": node_status(config, {}, now),
    }


def adopted_node(config: KubeletConfig, node: Object) -> Object | None:
    """Return a copy of an existing Node, with this kubelet's labels and pod CIDR added.

    Returns None if the Node already has the labels and a pod CIDR, and so needs no update.
    """
    meta, spec = node["metadata"], node.get("spec") or {}
    labels = {**(meta.get("labels") or {}), **node_labels(config)}
    if labels == meta.get("labels") and spec.get("podCIDR"):
        return None
    cidr = {"podCIDR": config.pod_cidr, "podCIDRs": [*stacked(config.pod_cidr, config.dual_stack)]}
    return {**node, "metadata": {**meta, "labels": labels}, "spec": {**cidr, **spec}}


def _conditions(
    config: KubeletConfig, unhealthy_conditions: Container[str]
) -> Iterator[tuple[str, ...]]:
    """Yield the type, status, reason and message of each condition that the kubelet owns."""
    for kind, *healthy in HEALTHY_CONDITIONS:
        if kind == "Ready" and (outage := outage_of(config)):
            yield kind, "False", "KubeletNotReady", outage
        else:
            yield kind, *(_UNHEALTHY_CONDITIONS[kind] if kind in unhealthy_conditions else healthy)


def is_outdated(
    config: KubeletConfig, status: Object, unhealthy_conditions: Container[str]
) -> bool:
    """Check whether a Node's stored status has wrong conditions, or a resource that was added."""
    stored = {
        (entry.get("type"), entry.get("status"), entry.get("reason"), entry.get("message"))
        for entry in status.get("conditions") or ()
    }
    is_current = stored.issuperset(_conditions(config, unhealthy_conditions))
    return not is_current or status.get("capacity") != status.get("allocatable")


def node_status(
    config: KubeletConfig,
    old: Mapping[str, Any],
    now: float,
    unhealthy_conditions: Container[str] = (),
) -> dict[str, Any]:
    """Return the Node's full status, keeping resources that others added to the ``old`` one.

    ``unhealthy_conditions`` names the conditions to report as unhealthy.
    """
    before = {entry["type"]: entry for entry in old.get("conditions") or ()}
    stamp = format_timestamp(now)
    conditions = []
    for kind, status, reason, message in _conditions(config, unhealthy_conditions):
        known = before.get(kind) or {}
        since = known.get("lastTransitionTime") if known.get("status") == status else None
        conditions.append(
            new_condition(kind, status, reason, message, since or stamp, lastHeartbeatTime=stamp)
        )
    others = [
        entry for kind, entry in before.items() if kind not in {c[0] for c in HEALTHY_CONDITIONS}
    ]
    runtime = config.runtime
    handlers = [{"name": each} for each in config.handlers]
    capacity = {**(old.get("capacity") or {}), **config.capacity}
    return {
        **old,
        "capacity": capacity,
        "allocatable": capacity,
        "conditions": others + conditions,
        "addresses": [
            *(
                {"type": "InternalIP", "address": each}
                for each in stacked(config.node_ip, config.dual_stack)
            ),
            {"type": "Hostname", "address": config.node_name},
        ],
        **({"runtimeHandlers": handlers} if handlers else {}),
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "nodeInfo": {
            "architecture": _architecture(config),
            "bootID": config.node_name,
            "containerRuntimeVersion": f"{runtime.name}://{runtime.version}",
            "kernelVersion": platform.release() if runtime.uses_files else "kube-actors",
            "kubeProxyVersion": f"{config.release}{KUBELET_SUFFIX}",
            "kubeletVersion": f"{config.release}{KUBELET_SUFFIX}",
            "machineID": config.node_name,
            "operatingSystem": "linux",
            "osImage": _OS_IMAGE,
            "systemUUID": config.node_name,
        },
    }


def listed_images(held: "Iterable[HeldImage]") -> tuple[Object, ...]:
    """Return a Node's ``status.images``, sorted by size with the largest first."""
    named = (each for each in held if each.names and each.size_bytes >= 0)
    largest = sorted(named, key=lambda each: (-each.size_bytes, each.names))[:_IMAGES_MAX]
    return tuple({"names": [*e.names[:_NAMES_MAX]], "sizeBytes": e.size_bytes} for e in largest)


def node_lease(config: KubeletConfig, node_uid: str, now: float, version: str = "") -> Object:
    """Build the node's Lease; ``version`` is the resourceVersion to update, or "" to create it."""
    metadata: dict[str, Any] = {
        "name": config.node_name,
        "namespace": LEASE_NAMESPACE,
        "ownerReferences": [
            {"apiVersion": "v1", "kind": "Node", "name": config.node_name, "uid": node_uid}
        ],
    }
    if version:
        metadata["resourceVersion"] = version
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": metadata,
        "spec": {
            "holderIdentity": config.node_name,
            "leaseDurationSeconds": max(1, round(config.lease_duration_s)),
            "renewTime": format_micro_timestamp(now),
        },
    }


def next_heartbeat_at(now: float, period_s: float, name: str) -> float:
    """Return the next heartbeat time; a hash of the node's name picks its slot in the period.

    Nodes in the same slot send heartbeats together, so their writes are batched into one store
    entry. The slots spread a large cluster's heartbeats over the period.
    """
    slot = period_s / HEARTBEAT_SLOTS
    phase = crc32(name.encode()) % HEARTBEAT_SLOTS * slot
    # At a slot's own time, rounding could give that slot again, and virtual time would stand still.
    return ((now + _ROUNDING_S - phase) // period_s + 1) * period_s + phase
