"""Reconcile an existing default role or binding with its definition. Pure.

Missing rules and subjects are added; extra ones are kept, as they are intentional. Source:
k8s.io/component-helpers/auth/rbac/reconciliation.
"""

from kube_actors.api import Object
from kube_actors.apiserver.auth import uncovered

_AUTOUPDATE = "rbac.authorization.kubernetes.io/autoupdate"


def is_protected(existing: Object) -> bool:
    """Check whether the ``autoupdate`` annotation is "false", which disables reconciliation."""
    return (existing["metadata"].get("annotations") or {}).get(_AUTOUPDATE) == "false"


def binds_another(existing: Object, wanted: Object) -> bool:
    """Check whether a binding's immutable ``roleRef`` differs, so that it must be recreated."""
    return existing.get("roleRef") != wanted.get("roleRef")


def reconciled(existing: Object, wanted: Object) -> Object:
    """Return a copy of a stored role or binding, completed from its default (``wanted``).

    Missing rules, subjects, labels and annotations are added.
    """
    new = dict(existing)
    metadata = new["metadata"] = dict(existing["metadata"])
    for field in ("labels", "annotations"):
        metadata[field] = {**wanted["metadata"][field], **(metadata.get(field) or {})}
    if "roleRef" in wanted:
        _add(new, "subjects", wanted)
        return new
    # An aggregated ClusterRole gets its rules from the aggregation controller.
    if "aggregationRule" not in wanted:
        missing = uncovered(existing.get("rules") or (), wanted["rules"])
        if missing:
            new["rules"] = [*(existing.get("rules") or ()), *missing]
        new.pop("aggregationRule", None)
        return new
    rule = new["aggregationRule"] = dict(existing.get("aggregationRule") or {})
    _add(rule, "clusterRoleSelectors", wanted["aggregationRule"])
    return new


def _add(holder: Object, field: str, wanted: Object) -> None:
    found = holder.get(field) or []
    missing = [each for each in wanted.get(field, ()) if each not in found]
    if missing:
        holder[field] = [*found, *missing]
