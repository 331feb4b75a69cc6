"""ResourceQuota evaluators, which measure how much quota an object of each resource uses.

Most resources are only counted. Some, such as pods and claims, also use what they request.
"""

from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api.amounts import ONE, Amounts, added, greatest, read_amounts
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.quantities import Quantity
from kube_actors.api.quotas import pods
from kube_actors.api.quotas.scopes import Term, selects
from kube_actors.api.storage import attributes_classes

_EVENTS = "events"
_NEEDED_VERBS = ("create", "delete", "list", "watch")
_ALIASES = ("configmaps", "replicationcontrollers", "resourcequotas", "secrets")
_CLASS = ".storageclass.storage.k8s.io/"
_DEVICES = ".deviceclass.resource.k8s.io/devices"
_ALL_DEVICES = Quantity.of(32)
"""The usage charged for a request for all devices of a class: the maximum per claim."""


@frozen
class QuotaEvaluator:
    """The functions that measure how much ResourceQuota the objects of one resource use.

    ``covers`` checks whether a name in a quota, such as ``requests.cpu``, applies to the resource.
    ``usage`` measures an object at a Unix time. ``in_scope`` matches an object against a quota
    scope. ``missing`` names the values that a quota requires and the object omits. ``raised``
    checks whether an update (new, old, subresource) may increase usage. If ``plain`` is true,
    objects are only counted, whatever their content.
    """

    covers: Callable[[str], bool]
    usage: Callable[[Object, float], Amounts]
    in_scope: Callable[[Object, Term], bool] = lambda _obj, _term: False
    missing: Callable[[Object, Iterable[str]], str] = lambda _obj, _names: ""
    raised: Callable[[Object, Object, str], bool] = lambda _new, _old, _subresource: False
    plain: bool = False


@lru_cache(maxsize=4096)
def is_counted(kind: Kind) -> bool:
    """Check whether ResourceQuotas can limit a kind; they cover namespaced kinds but not Events."""
    listed = all(verb in kind.verbs for verb in _NEEDED_VERBS)
    return kind.namespaced and listed and kind.plural != _EVENTS


@lru_cache(maxsize=4096)
def meter(group_resource: str) -> QuotaEvaluator:
    """Return the quota evaluator of a resource such as ``pods`` or ``deployments.apps``."""
    found = _SPECIAL.get(group_resource)
    if found is not None:
        return found
    names = [f"count/{group_resource}"]
    if group_resource in _ALIASES:
        names.append(group_resource)
    counted = dict.fromkeys(names, ONE)
    return QuotaEvaluator(counted.__contains__, lambda _obj, _now_s: counted, plain=True)


def resource_limited(name: str) -> str:
    """Return the group resource that a quota limit of this name applies to; "" if unknown."""
    if name.startswith("count/"):
        return name.removeprefix("count/")
    special = next((each for each, found in _SPECIAL.items() if found.covers(name)), "")
    return special or (name if name in _ALIASES else "")


def _pod_raised(new: Object, old: Object, subresource: str) -> bool:
    moved = not subresource and pods.has_deadline(new) != pods.has_deadline(old)
    return moved or subresource == "resize"


def _service_usage(service: Object, _now_s: float) -> Amounts:
    spec = service.get("spec") or {}
    ports, kind = spec.get("ports") or [], spec.get("type")
    if kind == "LoadBalancer" and spec.get("allocateLoadBalancerNodePorts") is False:
        ports = [port for port in ports if port.get("nodePort")]
    outside = len(ports) if kind in ("NodePort", "LoadBalancer") else 0
    return {
        "count/services": ONE,
        "services": ONE,
        "services.nodeports": Quantity.of(outside),
        "services.loadbalancers": Quantity.of(int(kind == "LoadBalancer")),
    }


_SERVICES = frozenset(_service_usage({}, 0.0))
_CLAIMS = ("persistentvolumeclaims", "requests.storage")


def _covers_claims(name: str) -> bool:
    return name == "count/persistentvolumeclaims" or name.rpartition(_CLASS)[2] in _CLAIMS


def _claim_usage(claim: Object, _now_s: float) -> Amounts:
    spec, metadata = claim.get("spec") or {}, claim["metadata"]
    found = {"persistentvolumeclaims": ONE}
    requested = read_amounts((spec.get("resources") or {}).get("requests")).get("storage")
    if requested is not None:
        given = read_amounts((claim.get("status") or {}).get("allocatedResources")).get(
            "storage", requested
        )
        # Quota usage is reported in whole bytes.
        found["requests.storage"] = Quantity.of(max(requested, given).value(), requested.format)
    old = (metadata.get("annotations") or {}).get("volume.beta.kubernetes.io/storage-class")
    name = spec.get("storageClassName") if old is None else old
    if name:
        found |= {f"{name}{_CLASS}{each}": amount for each, amount in found.items()}
    return {**found, "count/persistentvolumeclaims": ONE}


def _claim_in_scope(claim: Object, term: Term) -> bool:
    return term.scope == "VolumeAttributesClass" and selects(term, list(attributes_classes(claim)))


def _devices_usage(claim: Object, _now_s: float) -> Amounts:
    found: Amounts = {}
    for request in ((claim.get("spec") or {}).get("devices") or {}).get("requests") or ():
        most: Amounts = {}
        exact = request.get("exactly")
        for each in request.get("firstAvailable") or ([exact] if exact else []):
            most = greatest(most, {f"{each['deviceClassName']}{_DEVICES}": _devices(each)})
        found = added(found, most)
    return {**found, "count/resourceclaims.resource.k8s.io": ONE}


def _devices(request: dict[str, Any]) -> Quantity:
    if request.get("allocationMode") == "All":
        return _ALL_DEVICES
    return Quantity.of(int(request.get("count") or 1))


def _main_or_status(_new: Object, _old: Object, subresource: str) -> bool:
    return subresource in ("", "status")


def _main(_new: Object, _old: Object, subresource: str) -> bool:
    return not subresource


_SPECIAL: dict[str, QuotaEvaluator] = {
    "pods": QuotaEvaluator(pods.covers, pods.usage, pods.in_scope, pods.missing, _pod_raised),
    "services": QuotaEvaluator(_SERVICES.__contains__, _service_usage, raised=_main),
    "persistentvolumeclaims": QuotaEvaluator(
        _covers_claims, _claim_usage, _claim_in_scope, raised=_main_or_status
    ),
    "resourceclaims.resource.k8s.io": QuotaEvaluator(
        lambda name: name == "count/resourceclaims.resource.k8s.io" or name.endswith(_DEVICES),
        _devices_usage,
        raised=_main,
    ),
}
