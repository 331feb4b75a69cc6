"""Validation of ResourceQuotas: resource names, amounts, and the resources each scope allows."""

from collections.abc import Iterable

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.quantities import Quantity, amount_of
from kube_actors.api.validation.limits.resource_names import (
    COMPUTE,
    is_whole,
    known_to_quotas,
    quota_name,
)
from kube_actors.api.validation.numbers import quantity

_OF_PODS = frozenset(("pods", *COMPUTE))
_SCOPES: dict[str, frozenset[str]] = {
    "Terminating": _OF_PODS,
    "NotTerminating": _OF_PODS,
    "BestEffort": frozenset(("pods",)),
    "NotBestEffort": _OF_PODS,
    "PriorityClass": _OF_PODS,
    "CrossNamespacePodAffinity": _OF_PODS,
    "VolumeAttributesClass": frozenset(("persistentvolumeclaims", "requests.storage")),
}
_SELECTING = ("PriorityClass", "VolumeAttributesClass")
_CONFLICTING = ({"BestEffort", "NotBestEffort"}, {"Terminating", "NotTerminating"})


def resource_quota(obj: Tree) -> Causes:
    """Validate a ResourceQuota's limits and scopes (``ValidateResourceQuotaSpec``)."""
    spec = obj.get("spec") or {}
    hard = spec.get("hard") or {}
    yield from _amounts(hard, "spec.hard")
    scopes = spec.get("scopes") or []
    for scope in scopes:
        if scope not in _SCOPES:
            yield Cause.invalid("spec.scopes", scopes, "unsupported scope")
        yield from _not_in_scope(hard, scope, scopes, "spec.scopes")
    yield from _conflicts(scopes, scopes, "spec.scopes")
    if spec.get("scopeSelector") is not None:
        yield from _selector(hard, spec["scopeSelector"], scopes)


def _amounts(given: Tree, path: str) -> Causes:
    for name, amount in given.items():
        here = f"{path}[{name}]"
        yield from quota_name(name, here)
        yield from quantity(amount, here)
        known = amount_of(amount)
        if isinstance(known, Quantity) and is_whole(name) and known.nano % 10**9:
            yield Cause.invalid(here, amount, "must be an integer")


def _not_in_scope(hard: Tree, scope: str, shown: object, path: str) -> Causes:
    for name in sorted(hard):
        if known_to_quotas(name) and scope in _SCOPES and name not in _SCOPES[scope]:
            yield Cause.invalid(path, shown, "unsupported scope applied to resource")


def _conflicts(scopes: Iterable[str], shown: list[str], path: str) -> Causes:
    found = set(scopes)
    for pair in _CONFLICTING:
        if pair <= found:
            yield Cause.invalid(path, shown, "conflicting scopes")


def _selector(hard: Tree, selector: Tree, scopes: list[str]) -> Causes:
    path = "spec.scopeSelector.matchExpressions"
    terms = selector.get("matchExpressions") or []
    for term in terms:
        scope, operator, values = term["scopeName"], term["operator"], term.get("values") or []
        if scope not in _SCOPES:
            yield Cause.invalid(f"{path}.scopeName", scope, "unsupported scope")
        yield from _not_in_scope(hard, scope, selector, path)
        if scope in _SCOPES and scope not in _SELECTING and operator != "Exists":
            detail = (
                "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, "
                "ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, "
                "ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity"
            )
            yield Cause.invalid(f"{path}.operator", operator, detail)
        yield from _operator(operator, values, path)
    yield from _conflicts((term["scopeName"] for term in terms), scopes, path)


def _operator(operator: str, values: list[str], path: str) -> Causes:
    if operator in ("In", "NotIn"):
        if not values:
            detail = (
                "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"
            )
            yield Cause.required(f"{path}.values", detail)
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            detail = (
                "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector"
            )
            yield Cause.invalid(f"{path}.values", values, detail)
    else:
        yield Cause.invalid(f"{path}.operator", operator, "not a valid selector operator")


def resource_quota_update(new: Tree, old: Tree) -> Causes:
    """Validate a ResourceQuota update (``ValidateResourceQuotaUpdate``): scopes are immutable."""
    after, before = ((each.get("spec") or {}).get("scopes") or [] for each in (new, old))
    if set(after) != set(before):
        yield Cause.invalid("spec.scopes", after, "field is immutable")


def resource_quota_status_update(new: Tree, _old: Tree) -> Causes:
    """Validate the quantities in a ResourceQuota status (``ValidateResourceQuotaStatusUpdate``)."""
    for side in ("hard", "used"):
        yield from _amounts((new.get("status") or {}).get(side) or {}, f"status.{side}")
