"""Recomputes a ResourceQuota's usage from the objects of its namespace."""

from collections.abc import Mapping, Sequence

from kube_actors.api.amounts import Amounts, added, written
from kube_actors.api.kinds import Object
from kube_actors.api.quantities import Quantity
from kube_actors.api.quotas.evaluators import meter
from kube_actors.api.quotas.scopes import Term, scopes_of


def recounted(
    quota: Object, found: Mapping[str, int | Sequence[Object]], now_s: float
) -> dict[str, str]:
    """Compute ``status.used`` of a quota.

    ``found`` maps each group resource that the quota limits to its objects, or to their count if
    only that matters. Resources that are not tracked are omitted.
    """
    hard = (quota.get("spec") or {}).get("hard") or {}
    scopes = scopes_of(quota)
    total: Amounts = {}
    for group_resource, objects in found.items():
        measure = meter(group_resource)
        names = [name for name in hard if measure.covers(name)]
        total = added(total, dict.fromkeys(names, Quantity.of(0)))
        if isinstance(objects, int):
            count = 0 if scopes else objects
            total = added(total, dict.fromkeys(names, Quantity.of(count)))
            continue
        for obj in objects:
            if all(measure.in_scope(obj, term) for term in scopes):
                usage = measure.usage(obj, now_s)
                total = added(total, {name: usage[name] for name in names if name in usage})
    return {name: str(total[name]) for name in hard if name in total}


def counted_as(group_resource: str, obj: Object) -> str:
    """Return a fingerprint that changes when an object's quota usage or scope changes."""
    measure = meter(group_resource)
    if measure.plain:
        return ""
    return f"{written(measure.usage(obj, 0.0))} {measure.in_scope(obj, Term('Terminating'))}"
