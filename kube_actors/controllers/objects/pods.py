"""Pod records and pod state predicates for controllers that count replicas.

*Active* is neither finished nor being deleted; *ready* is the Ready condition; *available* is
ready for at least ``minReadySeconds`` (pkg/controller/controller_utils.go, api/v1/pod/util.go).
"""

import sys
from collections.abc import Iterable, Mapping
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, find_condition
from kube_actors.controllers.loop import (
    CachedObject,
    Patch,
    Reference,
    RequeueAfter,
    controller_uid,
    identity,
    labels_of,
    seconds,
)

DELETION_COST = "controller.kubernetes.io/pod-deletion-cost"
FINISHED_PHASES = ("Succeeded", "Failed")


@frozen
class PodRecord(CachedObject):
    """A cached pod. ``ready_since_s`` is None unless ready; ``owner_uid`` is "" for an orphan."""

    labels: Mapping[str, str]
    owner_uid: str
    phase: str
    node: str
    ready_since_s: float | None
    created_s: float
    deleting: bool
    restarts: int
    deletion_cost: int

    @property
    def reference(self) -> Reference:
        """A reference to the pod, for events."""
        return Reference("v1", "Pod", self.namespace, self.name, self.uid)

    @property
    def finished(self) -> bool:
        """Return whether every container has ended for good: phase Succeeded or Failed."""
        return self.phase in FINISHED_PHASES

    @property
    def active(self) -> bool:
        """True if the pod counts as a replica: it is neither finished nor being deleted."""
        return not self.deleting and not self.finished

    @property
    def terminating(self) -> bool:
        """Check whether the pod is being deleted and has not finished yet."""
        return self.deleting and not self.finished

    @property
    def ready(self) -> bool:
        """Check whether the Ready condition is True; a terminating pod may still be ready."""
        return self.ready_since_s is not None

    def available_at_s(self, min_ready_s: float) -> float | None:
        """Return when the pod becomes available if it stays ready; None if it is not ready."""
        return None if self.ready_since_s is None else self.ready_since_s + min_ready_s

    def available(self, min_ready_s: float, now_s: float) -> bool:
        """Check whether the pod has been ready for at least ``min_ready_s``."""
        since = self.available_at_s(min_ready_s)
        return since is not None and (min_ready_s == 0 or since <= now_s)


def ready_since_s(obj: Object) -> float | None:
    """Return since when the pod's Ready condition is True; None if it is not."""
    ready = find_condition((obj.get("status") or {}).get("conditions"), "Ready")
    if ready is None or ready.get("status") != "True":
        return None
    return seconds(ready.get("lastTransitionTime")) or 0.0


def availability_wait(
    pods: Iterable[PodRecord], min_ready_s: float, now_s: float
) -> tuple[RequeueAfter, ...]:
    """Return an effect that requeues the workload when its next pod passes ``minReadySeconds``.

    Returns () if no ready pod is waiting to become available.
    """
    waits = [
        since_s - now_s
        for pod in pods
        if (since_s := pod.available_at_s(min_ready_s)) is not None and since_s > now_s
    ]
    return (RequeueAfter(min(waits)),) if waits and min_ready_s else ()


def patch_pod_status(pod: CachedObject, status: Mapping[str, Any]) -> Patch:
    """Return a patch for a pod's status.

    Its only precondition is the UID. The resource version is left out because the kubelet writes
    the same status.
    """
    return pod.patch("Pod", "status", type="strategic", any_version=True, status=status)


def _deletion_cost(meta: Mapping[str, Any]) -> int:
    try:
        return int((meta.get("annotations") or {}).get(DELETION_COST, 0))
    except ValueError:
        return 0


def pod_record(obj: Object) -> PodRecord:
    """Build a pod's cache record for replica counting."""
    meta, status = obj["metadata"], obj.get("status") or {}
    containers = status.get("containerStatuses") or ()
    return PodRecord(
        *identity(obj),
        labels=labels_of(obj),
        owner_uid=controller_uid(obj),
        phase=sys.intern(status.get("phase", "")),
        node=sys.intern((obj.get("spec") or {}).get("nodeName", "")),
        ready_since_s=ready_since_s(obj),
        created_s=seconds(meta.get("creationTimestamp")) or 0.0,
        deleting=bool(meta.get("deletionTimestamp")),
        restarts=max((status.get("restartCount", 0) for status in containers), default=0),
        deletion_cost=_deletion_cost(meta),
    )
