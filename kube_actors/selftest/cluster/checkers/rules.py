"""Checks a pod's required scheduling constraints when it is bound.

It is a pure listener of the history, written from the API reference and independent of the
scheduler.
"""

from collections.abc import Iterator
from typing import Any

from kube_actors.api.selectors import from_label_selector
from kube_actors.selftest.cluster.checkers.objects import (
    NODES,
    PODS,
    bound_to,
    is_terminal,
    labels_of,
    node_of,
)
from kube_actors.selftest.cluster.history import Change, History, Object

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def required_rules(history: History, change: Change) -> Iterator[str]:
    """Checks ``required-rules-kept`` when a pod is bound, against the pods at that time.

    It covers node selectors, host ports, and the anti-affinity of both this pod and the others.
    """
    if (node := bound_to(history, change)) is None or change.object is None:
        return
    name = node_of(change.object)
    for text in _violated_constraints(history, change.object, node):
        context = f"{change.key} was bound to {name} at revision {change.revision}"
        yield f"{context}: {text}"


def _violated_constraints(history: History, pod: Object, node: Object) -> Iterator[str]:
    """Describe each node selector, host port or anti-affinity term that rules out ``node``."""
    labels = labels_of(node)
    for key, value in (pod["spec"].get("nodeSelector") or {}).items():
        if labels.get(key) != value:
            yield f"it selects nodes with {key}={value}"
    for other in history.of(PODS).values():
        other_node_name = node_of(other)
        if (
            not other_node_name
            or other["metadata"]["uid"] == pod["metadata"]["uid"]
            or is_terminal(other)
        ):
            continue
        peer = other["metadata"]["name"]
        if other_node_name == node["metadata"]["name"] and _host_ports(pod) & _host_ports(other):
            yield f"{peer} has the same host port"
        other_node = history.objects.get(f"/registry/{NODES}/-/{other_node_name}")
        if other_node is None:
            continue
        for term_owner, neighbour in ((pod, other), (other, pod)):
            for key in _anti_affinity_keys(term_owner, neighbour):
                if key in labels and labels[key] == labels_of(other_node).get(key):
                    yield f"it is with {peer} in one {key}, which one of them does not allow"


def _anti_affinity_keys(pod: Object, other: Object) -> Iterator[str]:
    """Yield the topology key of each required anti-affinity term that matches ``other``."""
    if pod["metadata"]["namespace"] != other["metadata"]["namespace"]:
        return
    affinity = (pod["spec"].get("affinity") or {}).get("podAntiAffinity") or {}
    for term in affinity.get(REQUIRED) or ():
        if from_label_selector(term.get("labelSelector")).matches(labels_of(other)):
            yield term["topologyKey"]


def _host_ports(pod: Object) -> set[int]:
    ports: list[dict[str, Any]] = [
        port for container in pod["spec"]["containers"] for port in container.get("ports") or ()
    ]
    return {port["hostPort"] for port in ports if port.get("hostPort")}
