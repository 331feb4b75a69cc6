"""The scheduler's compact, immutable record of a pod, cached in place of the full object.

Pods of one template share the objects that hold their node requirements and inter-pod constraints.
"""

import sys
from collections.abc import Mapping, Sequence, Set
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, allocated_spec, device_claims_of
from kube_actors.scheduler.pods.affinity import InterPodConstraints, constraints_of
from kube_actors.scheduler.pods.requirements import NodeRequirements, requirements_of
from kube_actors.scheduler.pods.volumes import NO_VOLUMES, PodVolumes, volumes_of

TERMINAL = ("Succeeded", "Failed")


@frozen
class PodInfo:
    """The fields of a pod that scheduling reads.

    ``requirements`` is what it requires of a node, and ``constraints`` has its labels and inter-pod
    constraints. ``started`` is the ``status.startTime`` string. ``preempted`` is true if a
    scheduler marked the pod for eviction. ``devices`` has, for each ResourceClaim, its name and
    whether it is created for this pod.
    """

    name: str
    uid: str
    node_name: str
    scheduler_name: str
    priority: int
    requirements: NodeRequirements
    constraints: InterPodConstraints
    gates: tuple[str, ...] = ()
    phase: str = "Pending"
    deleting: bool = False
    preemption_policy: str = "PreemptLowerPriority"
    nominated_node: str = ""
    started: str = ""
    preempted: bool = False
    volumes: PodVolumes = NO_VOLUMES
    devices: tuple[tuple[str, bool], ...] = ()
    generation: int = 1

    @property
    def namespace(self) -> str:
        """The pod's namespace."""
        return self.constraints.namespace

    @property
    def key(self) -> str:
        """The pod's ``namespace/name``, as it appears in Events."""
        return f"{self.namespace}/{self.name}"

    @property
    def terminal(self) -> bool:
        """True if the pod has succeeded or failed, and so uses no resources."""
        return self.phase in TERMINAL


def _preempted(status: Object) -> bool:
    return any(
        c.get("type") == "DisruptionTarget"
        and c.get("status") == "True"
        and c.get("reason") == "PreemptionByScheduler"
        for c in status.get("conditions") or ()
    )


def _is_resize_infeasible(status: Object) -> bool:
    """Check whether a resize is Infeasible; otherwise new requests count immediately."""
    return any(c.get("reason") == "Infeasible" for c in status.get("conditions") or ())


def project_pod(
    pod: Object, ignored: Set[str] = frozenset(), default_spread: Sequence[Mapping[str, Any]] = ()
) -> PodInfo:
    """Extract the fields that scheduling needs from a core/v1 Pod.

    ``ignored`` (extended resources to leave unchecked) and ``default_spread`` (default topology
    spread constraints) come from the pod's scheduling profile.
    """
    metadata, spec, status = pod["metadata"], pod.get("spec") or {}, pod.get("status") or {}
    return PodInfo(
        name=sys.intern(metadata["name"]),
        uid=sys.intern(metadata.get("uid", "")),
        node_name=sys.intern(spec.get("nodeName") or ""),
        scheduler_name=sys.intern(spec.get("schedulerName") or "default-scheduler"),
        priority=spec.get("priority") or 0,
        requirements=requirements_of(
            allocated_spec(pod) if _is_resize_infeasible(status) else spec, ignored
        ),
        constraints=constraints_of(pod, default_spread),
        gates=tuple(g["name"] for g in spec.get("schedulingGates") or ()),
        phase=sys.intern(status.get("phase") or "Pending"),
        deleting="deletionTimestamp" in metadata,
        preemption_policy=sys.intern(spec.get("preemptionPolicy") or "PreemptLowerPriority"),
        nominated_node=status.get("nominatedNodeName") or "",
        started=status.get("startTime") or "",
        preempted=_preempted(status),
        volumes=volumes_of(pod),
        devices=device_claims_of(pod),
        generation=metadata.get("generation", 1),
    )
