"""A container's ``oom_score_adj`` by its pod's QoS class, as in ``pkg/kubelet/qos``. Pure."""

from collections.abc import Mapping

from kube_actors.api import Object, in_units, is_sidecar, read_amounts

_GUARANTEED, _BEST_EFFORT = -997, 1000


def oom_score_adj(pod: Object, container: Object, capacity: Mapping[str, str]) -> int:
    """Return the adjustment on a node with this capacity; the kernel kills high scores first."""
    spec, qos_class = pod["spec"], (pod.get("status") or {}).get("qosClass")
    if qos_class == "Guaranteed" or spec.get("priorityClassName") == "system-node-critical":
        return _GUARANTEED
    if qos_class != "Burstable":
        return _BEST_EFFORT
    request_bytes = _request_bytes(container)
    if is_sidecar(container) and container not in spec["containers"]:
        # A sidecar must not be killed before the containers that it serves.
        request_bytes = max(request_bytes, min(map(_request_bytes, spec["containers"])))
    score = 1000 - 1000 * request_bytes // max(_memory_bytes(capacity), 1)
    return min(max(score, 1000 + _GUARANTEED), _BEST_EFFORT - 1)


def _request_bytes(container: Object) -> int:
    return _memory_bytes((container.get("resources") or {}).get("requests"))


def _memory_bytes(quantities: Mapping[str, str] | None) -> int:
    return in_units(read_amounts(quantities)).get("memory", 0)
