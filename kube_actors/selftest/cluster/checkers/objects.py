"""The checkers' own reading of API objects, independent of the controllers that they check."""

from typing import Any

from kube_actors.api import parse_quantity
from kube_actors.selftest.cluster.history import Change, History, Object

NODES = "core/nodes"
PODS = "core/pods"


def bound_to(history: History, change: Change) -> Object | None:
    """Return the Node to which a change binds a pod; None if it does something else."""
    if change.resource != PODS or not change.object or not change.before or node_of(change.before):
        return None
    return history.objects.get(f"/registry/{NODES}/-/{node_of(change.object)}")


def load(history: History, node: Object) -> dict[str, tuple[float, float]]:
    """Return a node's requested and allocatable resources; CPU is in cores."""
    allocatable = (node.get("status") or {}).get("allocatable") or {}
    name = node["metadata"]["name"]
    pods = [
        pod for pod in history.of(PODS).values() if node_of(pod) == name and not is_terminal(pod)
    ]
    requested: dict[str, float] = {"pods": len(pods)}
    for pod in pods:
        for resource, amount in requests(pod).items():
            requested[resource] = requested.get(resource, 0.0) + amount
    return {
        resource: (round(amount, 6), quantity_value(allocatable[resource]))
        for resource, amount in requested.items()
        if resource in allocatable
    }


def requests(pod: Object) -> dict[str, float]:
    """Return the sum of a pod's container requests, by resource."""
    requested: dict[str, float] = {}
    for container in pod["spec"]["containers"]:
        for resource, text in ((container.get("resources") or {}).get("requests") or {}).items():
            requested[resource] = requested.get(resource, 0.0) + quantity_value(text)
    return requested


def node_of(pod: Object) -> str:
    """Return the name of a pod's node, or an empty string if the pod is unbound."""
    return str((pod.get("spec") or {}).get("nodeName") or "")


def is_terminal(pod: Object) -> bool:
    """Return True if a pod is in a terminal phase."""
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def quantity_value(text: Any) -> float:
    """Return a quantity as a number; CPU is in cores."""
    return float(parse_quantity(text).milli()) / 1000


def is_terminating(obj: Object) -> bool:
    """Return True if an object is being deleted."""
    return bool(obj["metadata"].get("deletionTimestamp"))


def active_pods(history: History, namespace: str) -> list[Object]:
    """List a namespace's pods that are neither finished nor terminating."""
    pods = history.within(PODS, namespace)
    return [pod for pod in pods if not is_terminal(pod) and not is_terminating(pod)]


def labels_of(obj: Object) -> dict[str, str]:
    """Return an object's labels."""
    return obj["metadata"].get("labels") or {}
