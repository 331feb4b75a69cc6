"""Version conversion for built-in kinds that are served at several API versions. Pure.

Events of events.k8s.io are stored as core events, and autoscaling/v1 as autoscaling/v2. For kinds
with the same structure in both versions, only the apiVersion changes.
"""

from typing import Any

from kube_actors.api import Kind, Object

# events.k8s.io/v1 name -> core/v1 name.
_EVENT_FIELDS = {
    "note": "message",
    "regarding": "involvedObject",
    "reportingController": "reportingComponent",
    "deprecatedSource": "source",
    "deprecatedFirstTimestamp": "firstTimestamp",
    "deprecatedLastTimestamp": "lastTimestamp",
    "deprecatedCount": "count",
}
_CORE_EVENT_FIELDS = {core: new for new, core in _EVENT_FIELDS.items()}
_CPU = "targetCPUUtilizationPercentage"


def to_served(kind: Kind, storage: Kind, obj: Object) -> Object:
    """Convert a stored object to the API version of ``kind``."""
    if kind.api_version == storage.api_version:
        return obj
    result = {**obj, "apiVersion": kind.api_version, "kind": kind.kind}
    if kind.group == "events.k8s.io":
        return {_CORE_EVENT_FIELDS.get(name, name): value for name, value in result.items()}
    if kind.plural == "horizontalpodautoscalers" and kind.version == "v1":
        return _autoscaler_v1(result)
    return result


def to_stored(kind: Kind, storage: Kind, obj: Object) -> Object:
    """Convert an object from the API version of ``kind`` to its storage version."""
    if kind.api_version == storage.api_version:
        return obj
    result = {**obj, "apiVersion": storage.api_version, "kind": storage.kind}
    if kind.group == "events.k8s.io":
        return {_EVENT_FIELDS.get(name, name): value for name, value in result.items()}
    if kind.plural == "horizontalpodautoscalers" and kind.version == "v1":
        return _autoscaler_v2(result)
    return result


def _is_cpu(metric: dict[str, Any], part: str) -> bool:
    resource = metric.get("resource") or {}
    return metric.get("type") == "Resource" and resource.get("name") == "cpu" and part in resource


def _autoscaler_v1(obj: Object) -> Object:
    spec, status = dict(obj.get("spec") or {}), dict(obj.get("status") or {})
    for metric in spec.pop("metrics", None) or ():
        if _is_cpu(metric, "target") and "averageUtilization" in metric["resource"]["target"]:
            spec[_CPU] = metric["resource"]["target"]["averageUtilization"]
    spec.pop("behavior", None)
    for metric in status.pop("currentMetrics", None) or ():
        if _is_cpu(metric, "current") and "averageUtilization" in metric["resource"]["current"]:
            current = metric["resource"]["current"]["averageUtilization"]
            status["currentCPUUtilizationPercentage"] = current
    status.pop("conditions", None)
    # Go writes these two at v1 even when they are zero, and clients of that version rely on it.
    status = {"currentReplicas": 0, "desiredReplicas": 0, **status}
    return {**obj, "spec": spec, "status": status}


def _autoscaler_v2(obj: Object) -> Object:
    spec, status = dict(obj.get("spec") or {}), dict(obj.get("status") or {})
    wanted = spec.pop(_CPU, None)
    if wanted is not None:
        target = {"type": "Utilization", "averageUtilization": wanted}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    current = status.pop("currentCPUUtilizationPercentage", None)
    if current is not None:
        found = {"averageUtilization": current, "averageValue": "0"}
        metric = {"type": "Resource", "resource": {"name": "cpu", "current": found}}
        status["currentMetrics"] = [metric]
    return {**obj, "spec": spec, "status": status}
