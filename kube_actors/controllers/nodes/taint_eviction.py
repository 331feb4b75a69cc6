"""Taint eviction controller: deletes pods from NoExecute-tainted nodes as tolerations expire.

A pod that does not tolerate a taint is deleted at once. ``tolerationSeconds`` counts from the
taint's ``timeAdded``, or from when it was first seen if that is unset (``kubectl taint``). Removing
the taint in time cancels the eviction.
"""

import sys
from collections.abc import Iterable

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, Taint, Toleration, new_condition, taints_of, tolerations_of
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    Emit,
    Reference,
    Remember,
    RequeueAfter,
    Round,
    View,
    Watch,
    attribute_index,
    identity,
    key_of,
    seconds,
    split_key,
)
from kube_actors.controllers.objects.pods import patch_pod_status


@frozen
class NoExecuteTaint:
    """A NoExecute taint; ``since_s`` is its ``timeAdded``, or None if that is unset."""

    taint: Taint
    since_s: float | None


@frozen
class TaintedNode(CachedObject):
    """A node's NoExecute taints."""

    taints: tuple[NoExecuteTaint, ...]


@frozen
class TolerantPod(CachedObject):
    """A pod's node ("" if unscheduled) and its tolerations."""

    node: str
    tolerations: tuple[Toleration, ...]
    deleting: bool
    generation: int = 1

    @property
    def reference(self) -> Reference:
        """A reference to the pod, for events."""
        return Reference("v1", "Pod", self.namespace, self.name, self.uid)


@frozen
class EvictionState:
    """A pod and the NoExecute taints of its node."""

    pod: TolerantPod
    taints: tuple[NoExecuteTaint, ...]


def tolerant_pod(obj: Object) -> TolerantPod:
    """Build a pod's cache record with its node and tolerations."""
    spec = obj.get("spec") or {}
    return TolerantPod(
        *identity(obj),
        node=sys.intern(spec.get("nodeName", "")),
        tolerations=tolerations_of(spec),
        deleting=bool(obj["metadata"].get("deletionTimestamp")),
        generation=obj["metadata"].get("generation", 1),
    )


def tainted_node(obj: Object) -> TaintedNode:
    """Build a Node's cache record with its NoExecute taints."""
    written = (obj.get("spec") or {}).get("taints") or ()
    taints = tuple(
        NoExecuteTaint(taint, seconds(each.get("timeAdded")))
        for taint, each in zip(taints_of(obj), written, strict=True)
        if taint.effect == "NoExecute"
    )
    return TaintedNode(*identity(obj), taints=taints)


def eviction_due_s(
    state: EvictionState, now_s: float, seen: Iterable[tuple[Taint, float]] = ()
) -> float | None:
    """Return when the pod must be evicted, which may be in the past; None means never."""
    due: list[float] = []
    for taint in state.taints:
        fitting = [one for one in state.pod.tolerations if one.tolerates(taint.taint)]
        if not fitting:
            return now_s
        limits = [one.for_s for one in fitting if one.for_s is not None]
        if limits:
            since_s = dict(seen).get(taint.taint, now_s) if taint.since_s is None else taint.since_s
            due.append(since_s + max(0, min(limits)))
    return min(due, default=None)


def reconcile(state: EvictionState, round_: Round) -> tuple[Effect, ...]:
    """Delete the pod if its tolerations have expired; otherwise requeue for their expiry."""
    pod = state.pod
    before = dict(round_.memory or ())
    undated = (each.taint for each in state.taints if each.since_s is None)
    seen = tuple((taint, before.get(taint, round_.now_s)) for taint in undated)
    kept = (Remember(seen),) if seen or before else ()
    due_s = None if pod.deleting else eviction_due_s(state, round_.now_s, seen)
    if due_s is None:
        return kept
    if due_s > round_.now_s:
        return (*kept, RequeueAfter(due_s - round_.now_s))
    condition = new_condition(
        "DisruptionTarget",
        "True",
        "DeletionByTaintManager",
        "Taint manager: deleting due to NoExecute taint",
        round_.timestamp,
        observedGeneration=pod.generation,
    )
    return (
        Emit(
            pod.reference,
            "TaintManagerEviction",
            f"Marking for deletion Pod {pod.namespace}/{pod.name}",
        ),
        patch_pod_status(pod, {"conditions": [condition]}),
        Delete("Pod", pod.namespace, pod.name, pod.uid),
    )


def gather(view: View, key: str) -> EvictionState | None:
    """Return a pod and its node's NoExecute taints; None if there are no such taints."""
    pod: TolerantPod | None = view.get("pods", *split_key(key))
    if pod is None or not pod.node:
        return None
    node: TaintedNode | None = view.get("nodes", "", pod.node)
    if node is None or not node.taints:
        return None
    return EvictionState(pod, node.taints)


def _pod_keys(view: View, old: TolerantPod | None, new: TolerantPod | None) -> tuple[str, ...]:
    if new is None or old == new or new.deleting or not new.node:
        return ()
    node = view.get("nodes", "", new.node)
    return (key_of(new.namespace, new.name),) if node is not None and node.taints else ()


def _node_keys(view: View, old: TaintedNode | None, new: TaintedNode | None) -> tuple[str, ...]:
    if new is None or old == new or not (new.taints or (old is not None and old.taints)):
        return ()
    return tuple(key_of(pod.namespace, pod.name) for pod in view.indexed("pods", "node", new.name))


TAINT_EVICTION: Controller[EvictionState] = Controller(
    name="taint-eviction",
    account="node-controller",
    watches=(
        Watch("nodes", tainted_node, _node_keys),
        Watch("pods", tolerant_pod, _pod_keys, {"node": attribute_index("node")}, lazy=True),
    ),
    gather=gather,
    reconcile=reconcile,
    workers=8,
)
