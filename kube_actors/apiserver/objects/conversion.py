"""Version conversion for built-in kinds that are served at several API versions. Pure.

Events of events.k8s.io are stored as core events, and autoscaling/v1 as autoscaling/v2. For kinds
with the same structure in both versions, only the apiVersion changes.
"""

from kube_actors.api import CORE_EVENT_FIELDS, Kind, Object, dropped, only
from kube_actors.api.defaults import apply_defaults
from kube_actors.apiserver.objects.storage import decode_value

_NEW_EVENT_FIELDS = {core: new for new, core in CORE_EVENT_FIELDS.items()}
_PERCENTAGE = "CPUUtilizationPercentage"


def to_served(kind: Kind, storage: Kind, obj: Object) -> Object:
    """Convert a stored object to the API version of ``kind``."""
    if kind.api_version == storage.api_version:
        return obj
    result = {**obj, "apiVersion": kind.api_version, "kind": kind.kind}
    if kind.group == "events.k8s.io":
        return {_NEW_EVENT_FIELDS.get(name, name): value for name, value in result.items()}
    if kind.plural == "horizontalpodautoscalers" and kind.version == "v1":
        return _autoscaler_v1(result)
    return result


def to_stored(kind: Kind, storage: Kind, obj: Object, stored: bytes = b"") -> Object:
    """Convert an object from the API version of ``kind`` to its storage version.

    What that API version cannot show is kept from the object's ``stored`` value.
    """
    if kind.api_version == storage.api_version:
        return obj
    result = {**obj, "apiVersion": storage.api_version, "kind": storage.kind}
    if kind.group == "events.k8s.io":
        return {CORE_EVENT_FIELDS.get(name, name): value for name, value in result.items()}
    if kind.plural == "horizontalpodautoscalers" and kind.version == "v1":
        before = decode_value(stored, 0) if stored else {}
        return apply_defaults(storage, _autoscaler_v2(result, before))
    return result


def _cpu_utilization(metric: Object, part: str) -> int | None:
    """Return the ``target`` or ``current`` CPU utilization, or None for any other metric."""
    resource = metric.get("resource") or {}
    is_cpu = metric.get("type") == "Resource" and resource.get("name") == "cpu"
    return resource.get(part, {}).get("averageUtilization") if is_cpu else None


def _with_percentage(tree: Object, key: str, part: str) -> Object:
    """Replace the list of metrics at ``key`` with autoscaling/v1's one percentage."""
    for metric in tree.get(key) or ():
        if (percentage := _cpu_utilization(metric, part)) is not None:
            return {**dropped(tree, key), f"{part}{_PERCENTAGE}": percentage}
    return dropped(tree, key)


def _with_metrics(tree: Object, key: str, part: str, before: Object, fixed: Object) -> Object:
    """Turn autoscaling/v1's CPU percentage into a metric, keeping the others of ``before``."""
    field, metrics = f"{part}{_PERCENTAGE}", before.get(key) or []
    if tree.get(field) != _with_percentage(before, key, part).get(field):
        metrics = [each for each in metrics if _cpu_utilization(each, part) is None]
        if field in tree:
            resource = {"name": "cpu", part: {**fixed, "averageUtilization": tree[field]}}
            metrics.append({"type": "Resource", "resource": resource})
    return {**dropped(tree, field), key: metrics}


def _autoscaler_v1(obj: Object) -> Object:
    spec = _with_percentage(obj.get("spec") or {}, "metrics", "target")
    status = _with_percentage(obj.get("status") or {}, "currentMetrics", "current")
    # Go writes these two at v1 even when they are zero, and clients of that version rely on it.
    status = {"currentReplicas": 0, "desiredReplicas": 0, **dropped(status, "conditions")}
    return {**obj, "spec": dropped(spec, "behavior"), "status": status}


def _autoscaler_v2(obj: Object, before: Object) -> Object:
    old_spec, old_status = before.get("spec") or {}, before.get("status") or {}
    spec = {**(obj.get("spec") or {}), **only(old_spec, "behavior")}
    spec = _with_metrics(spec, "metrics", "target", old_spec, {"type": "Utilization"})
    status = {**(obj.get("status") or {}), **only(old_status, "conditions")}
    status = _with_metrics(status, "currentMetrics", "current", old_status, {"averageValue": "0"})
    return {**obj, "spec": spec, "status": status}
