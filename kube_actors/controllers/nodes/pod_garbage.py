"""Pod garbage collector (PodGC): deletes orphaned, unscheduled terminating and finished pods.

A deleted node has ``NODE_QUARANTINE_S`` to return; after a live lookup its pods are then failed and
force-deleted. So are terminating pods that no kubelet will finish: unscheduled ones, and those on a
node tainted out-of-service. The oldest finished pods are deleted above a threshold.
"""

import sys
from collections.abc import Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import OUT_OF_SERVICE, Object, new_condition
from kube_actors.controllers.config import NODE_QUARANTINE_S, TERMINATED_PODS_MAX
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    Look,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    identity,
    independent,
    seconds,
)
from kube_actors.controllers.nodes.liveness import NodeRecord, node_record
from kube_actors.controllers.objects.pods import FINISHED_PHASES, patch_pod_status

FINISHED = "finished"
UNBOUND = "unbound"


@frozen
class GarbagePod(CachedObject):
    """A pod's node and whether it is finished or terminating."""

    node: str
    finished: bool
    deleting: bool
    created_s: float


@frozen
class GarbageState:
    """A group of pods that the pod garbage collector examines together.

    ``heading`` is the work queue key that names the group: the pods of one node, all terminating
    pods that were never scheduled, or all finished pods.
    """

    heading: str
    pods: Sequence[GarbagePod]
    node: NodeRecord | None = None
    gone_s: float | None = None
    terminated_max: int = TERMINATED_PODS_MAX
    quarantine_s: float = NODE_QUARANTINE_S


def garbage_pod(obj: Object) -> GarbagePod:
    """Build a pod's cache record for the pod garbage collector."""
    meta = obj["metadata"]
    return GarbagePod(
        *identity(obj),
        node=sys.intern((obj.get("spec") or {}).get("nodeName", "")),
        finished=(obj.get("status") or {}).get("phase") in FINISHED_PHASES,
        deleting=bool(meta.get("deletionTimestamp")),
        created_s=seconds(meta.get("creationTimestamp")) or 0.0,
    )


def headings(pod: GarbagePod) -> tuple[str, ...]:
    """Return the work queue keys of the groups in which the garbage collector examines a pod.

    The groups are the pods of one node, unscheduled terminating pods, and finished pods.
    """
    found = [f"node/{pod.node}"] if pod.node else []
    if pod.deleting and not pod.node:
        found.append(UNBOUND)
    if pod.finished:
        found.append(FINISHED)
    return tuple(found)


def reconcile(state: GarbageState, round_: Round) -> tuple[Effect, ...]:
    """Delete the pods of one group that are due for garbage collection.

    A group is the pods of one node, all unscheduled terminating pods, or all finished pods.
    """
    if state.heading == FINISHED:
        surplus = len(state.pods) - state.terminated_max
        oldest = sorted(state.pods, key=lambda pod: (pod.created_s, pod.namespace, pod.name))
        return _remove(oldest[: max(0, surplus)])
    if state.heading == UNBOUND:
        return _fail_and_remove(state.pods, {})
    if state.node is not None:
        dead = _out_of_service(state.node) and state.node.ready != "True"
        return _fail_and_remove([pod for pod in state.pods if pod.deleting], {}) if dead else ()
    # A pod may be bound before its node is cached, so its quarantine starts at its creation at the
    # earliest.
    since_s = state.gone_s or 0.0
    due_s = {pod.uid: max(since_s, pod.created_s) + state.quarantine_s for pod in state.pods}
    over = [pod for pod in state.pods if due_s[pod.uid] <= round_.now_s]
    waits = [due - round_.now_s for due in due_s.values() if due > round_.now_s]
    later = (RequeueAfter(min(waits)),) if waits else ()
    if not over:
        return later
    (node,) = round_.need(Look("Node", "", state.heading.removeprefix("node/")))
    if node is not None:
        return later
    return (*_fail_and_remove(over, {"conditions": [_disruption(round_)]}), *later)


def _fail_and_remove(pods: Sequence[GarbagePod], status: dict[str, Any]) -> tuple[Effect, ...]:
    """Mark pods Failed, then force-delete them; a finalizer may be waiting for that phase."""
    failed = {"phase": "Failed", **status}
    running = [pod for pod in pods if not pod.finished]
    failing = Together(tuple(patch_pod_status(pod, failed) for pod in running))
    # If one patch is rejected, the other pods count as finished in the next attempt.
    finished = _remove([pod for pod in pods if pod.finished])
    return independent((failing, *_remove(running)) if running else (), finished)


def _remove(pods: Sequence[GarbagePod]) -> tuple[Effect, ...]:
    if not pods:
        return ()
    deletes = (Delete("Pod", pod.namespace, pod.name, pod.uid, grace_period_s=0) for pod in pods)
    return (Together(tuple(deletes)),)


def _disruption(round_: Round) -> dict[str, Any]:
    return new_condition(
        "DisruptionTarget",
        "True",
        "DeletionByPodGC",
        "PodGC: node no longer exists",
        round_.timestamp,
    )


def _pod_keys(view: View, old: GarbagePod | None, new: GarbagePod | None) -> tuple[str, ...]:
    if new is None or old == new:
        return ()
    return tuple(
        heading
        for heading in headings(new)
        if heading in (FINISHED, UNBOUND)
        or view.get("nodes", "", new.node) is None
        or (new.deleting and _out_of_service(view.get("nodes", "", new.node)))
    )


def _out_of_service(node: NodeRecord) -> bool:
    return any(taint["key"] == OUT_OF_SERVICE for taint in node.taints)


def _node_keys(_view: View, old: NodeRecord | None, new: NodeRecord | None) -> tuple[str, ...]:
    if new is None:
        assert old is not None
        return (f"node/{old.name}",)
    return (f"node/{new.name}",) if old != new and _out_of_service(new) else ()


def pod_garbage_collector(
    terminated_max: int = TERMINATED_PODS_MAX, quarantine_s: float = NODE_QUARANTINE_S
) -> Controller[GarbageState]:
    """Create the pod garbage collector.

    It keeps at most ``terminated_max`` finished pods, and waits ``quarantine_s`` seconds before it
    deletes the pods of a deleted node.
    """

    def gather(view: View, key: str) -> GarbageState | None:
        pods = tuple(view.indexed("pods", "heading", key))
        if key in (FINISHED, UNBOUND):
            return GarbageState(key, pods, terminated_max=terminated_max)
        name = key.removeprefix("node/")
        gone_s = view.changed_at_s("nodes", "", name)
        node = view.get("nodes", "", name)
        return GarbageState(key, pods, node, gone_s, quarantine_s=quarantine_s)

    return Controller(
        name="pod-garbage-collector",
        account="pod-garbage-collector",
        watches=(
            Watch("nodes", node_record, _node_keys, timed=True),
            Watch("pods", garbage_pod, _pod_keys, {"heading": headings}),
        ),
        gather=gather,
        reconcile=reconcile,
        interval_s=1.0,
    )
