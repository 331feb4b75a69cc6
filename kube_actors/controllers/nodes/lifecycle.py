"""Node lifecycle controller: marks dead nodes, taints them and marks their pods not ready.

Heartbeats are timed by when *this* controller saw them, so node clocks do not matter and a new
leader gives every node a full grace period. See ``liveness`` for detection, ``zones`` and
``taint_eviction`` for eviction, and ``pod_garbage`` for deleted nodes.
"""

from collections.abc import Callable, Sequence

from kube_actors._base.frozen import frozen
from kube_actors.controllers.loop import (
    Controller,
    Effect,
    Emit,
    Reference,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    independent,
)
from kube_actors.controllers.nodes.liveness import (
    Grace,
    NodeLeaseRecord,
    NodeRecord,
    dead_at_s,
    node_lease_record,
    node_record,
    silent_conditions,
)
from kube_actors.controllers.nodes.taints import evicting, retainted, wanted_taints
from kube_actors.controllers.objects.pods import PodRecord, patch_pod_status, pod_record

LEASE_NAMESPACE = "kube-node-lease"
_LOST = ("False", "Unknown")

Unwritten = Callable[[str, str], tuple[float, str] | None]
"""Gives the Unix time and ``renewTime`` of a Lease's last unwritten renewal."""


@frozen
class NodeState:
    """A node, the time of its last heartbeat, and its ready pods."""

    node: NodeRecord
    heard_s: float
    ready_pods: Sequence[PodRecord]
    grace: Grace


def reconcile(state: NodeState, round_: Round) -> tuple[Effect, ...]:
    """Reconcile a Node: set its conditions to Unknown if its heartbeats have stopped.

    Otherwise, update its taints to match its conditions, and mark its pods not ready if the node is
    not ready.
    """
    node = state.node
    if node.deleting:
        return ()
    dead_s = dead_at_s(node, state.heard_s, state.grace)
    effects: list[Effect] = []
    if dead_s is not None:
        if dead_s <= round_.now_s:
            return _declare_dead(node, round_)
        effects.append(RequeueAfter(dead_s - round_.now_s))
    wanted = wanted_taints(node, evict=evicting(node.taints))
    taints = retainted(node.taints, wanted, round_.timestamp)
    tainting: list[Effect] = []
    if taints is not None:
        tainting.append(node.patch("Node", spec={"taints": taints}))
    effects += independent(tainting, _mark_pods(state, round_) if node.ready in _LOST else ())
    if node.ready in _LOST:
        effects.append(RequeueAfter(state.grace.monitor_s))
    if node.ready == "Unknown" and (left_s := node.ready_changed_s + 1 - round_.now_s) > 0:
        effects.append(RequeueAfter(left_s))
    return tuple(effects)


def _declare_dead(node: NodeRecord, round_: Round) -> tuple[Effect, ...]:
    status = {"conditions": silent_conditions(node, round_.timestamp)}
    patch = node.patch("Node", "status", status=status)
    if node.ready != "True":
        return (patch,)
    reference = Reference("v1", "Node", "", node.name, node.uid)
    text = f"Node {node.name} status is now: NodeNotReady"
    return (patch, Emit(reference, "NodeNotReady", text))


def _mark_pods(state: NodeState, round_: Round) -> list[Effect]:
    """Set Ready to False on pods that became ready before their node failed."""
    lost_s = state.node.ready_changed_s
    if state.node.ready == "False" or round_.now_s < lost_s + 1:
        # A live kubelet resets Ready at once; skip the same second, or the two would fight forever.
        lost_s -= 1
    lost = [
        pod
        for pod in state.ready_pods
        if pod.ready_since_s is not None and pod.ready_since_s <= lost_s
    ]
    if not lost:
        return []
    condition = {"type": "Ready", "status": "False", "lastTransitionTime": round_.timestamp}
    patches = tuple(patch_pod_status(pod, {"conditions": [condition]}) for pod in lost)
    events = [Emit(pod.reference, "NodeNotReady", "Node is not ready", "Warning") for pod in lost]
    return [Together(patches), *events]


def _node_keys(_view: View, old: NodeRecord | None, new: NodeRecord | None) -> tuple[str, ...]:
    return () if new is None or old == new else (new.name,)


def _lease_keys(
    view: View, _old: NodeLeaseRecord | None, new: NodeLeaseRecord | None
) -> tuple[str, ...]:
    """Enqueue a Lease's node only if it is not ready; ready nodes are rechecked by timer."""
    if new is None:
        return ()
    node = view.get("nodes", "", new.name)
    return (new.name,) if node is not None and node.ready != "True" else ()


def _ready_on(pod: PodRecord) -> tuple[str, ...]:
    return (pod.node,) if pod.ready and pod.node else ()


def _pod_keys(view: View, old: PodRecord | None, new: PodRecord | None) -> tuple[str, ...]:
    """Enqueue the node of a ready pod if that node is not ready."""
    if new is None or old == new or not new.ready or not new.node:
        return ()
    node = view.get("nodes", "", new.node)
    return (new.node,) if node is not None and node.ready != "True" else ()


def _renewed_s(view: View, name: str, unwritten: Unwritten | None) -> float | None:
    """Return when this controller saw a node's last renewal, or would have seen it."""
    seen_s = view.changed_at_s("leases", LEASE_NAMESPACE, name)
    if unwritten is None or (renewal := unwritten(LEASE_NAMESPACE, name)) is None:
        return seen_s
    at_s, timestamp = renewal
    lease = view.get("leases", LEASE_NAMESPACE, name)
    was_written_late = lease and lease.heartbeat == timestamp
    return at_s if was_written_late else max(at_s, seen_s or 0)


def node_lifecycle(grace: Grace, unwritten: Unwritten | None = None) -> Controller[NodeState]:
    """Create the node lifecycle controller; ``grace`` says how long heartbeats may be missing."""

    def gather(view: View, key: str) -> NodeState | None:
        node: NodeRecord | None = view.get("nodes", "", key)
        if node is None:
            return None
        signs = (
            view.changed_at_s("nodes", "", key),
            _renewed_s(view, key, unwritten),
        )
        heard_s = max((sign for sign in signs if sign is not None), default=node.created_s)
        pods = view.indexed("pods", "ready_on", key) if node.ready in _LOST else ()
        return NodeState(node, heard_s, tuple(pods), grace)

    return Controller(
        name="node-lifecycle",
        source="node-controller",
        account="node-controller",
        watches=(
            Watch("nodes", node_record, _node_keys, timed=True),
            Watch(
                "leases",
                node_lease_record,
                _lease_keys,
                namespace=LEASE_NAMESPACE,
                timed=True,
            ),
            # This watch starts when a node fails. API servers may be down too, so do not wait for
            # it to sync.
            Watch(
                "pods", pod_record, _pod_keys, {"ready_on": _ready_on}, lazy=True, piecemeal=True
            ),
        ),
        gather=gather,
        reconcile=reconcile,
    )
