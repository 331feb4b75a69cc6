"""Validation of pod and container resources: requests, limits, device claims and resizes."""

from kube_actors.api import names
from kube_actors.api.amounts import of_pod, pod_amounts, quality_of_service, read_amounts
from kube_actors.api.causes import Cause, Causes, Tree, shortened
from kube_actors.api.containers import containers_at, containers_of
from kube_actors.api.copy_on_write import dropped
from kube_actors.api.quantities import Quantity, amount_of
from kube_actors.api.validation.limits import container_name, is_extended, may_overcommit
from kube_actors.api.validation.numbers import each_at, named, once, quantity
from kube_actors.api.validation.pods.annotations import MIRROR

_RESIZED, _RESIZE_POLICIES = ("cpu", "memory"), ("NotRequired", "RestartContainer")
_PAGES = "hugepages-"
_CLAIMED_BY = ("resourceClaimName", "resourceClaimTemplateName")


def resources(tree: Tree, path: str) -> Causes:
    """Validate a container's resource requests and limits; no request may exceed its limit."""
    limits, requests = tree.get("limits") or {}, tree.get("requests") or {}
    for side, amounts in (("limits", limits), ("requests", requests)):
        for name, amount in amounts.items():
            here = f"{path}.{side}[{name}]"
            yield from container_name(name, here)
            yield from quantity(amount, here)
            known = amount_of(amount)
            if isinstance(known, Quantity) and is_extended(name) and known.nano % 10**9:
                yield Cause.invalid(here, amount, "must be an integer")
            elif isinstance(known, Quantity) and name.startswith(_PAGES):
                page = amount_of(name.removeprefix(_PAGES))
                if not isinstance(page, Quantity) or page.nano <= 0 or known.nano % page.nano:
                    detail = f"{amount} is not positive integer multiple of {name}"
                    yield Cause.invalid(here, amount, detail)
    resource_names = {*limits, *requests}
    if resource_names.isdisjoint(_RESIZED) and any(
        name.startswith(_PAGES) for name in resource_names
    ):
        yield Cause.forbidden(path, "HugePages require cpu or memory")
    for name, amount in requests.items():
        limit = limits.get(name)
        if limit is not None:
            yield from _within_limit(name, amount, limit, f"{path}.requests")
        elif not may_overcommit(name):
            detail = "Limit must be set for non overcommitable resources"
            yield Cause.required(f"{path}.limits", detail)


def _within_limit(name: str, amount: str, limit: str, path: str) -> Causes:
    requested, most = amount_of(amount), amount_of(limit)
    if amount == limit or not isinstance(requested, Quantity) or not isinstance(most, Quantity):
        return
    if not may_overcommit(name) and requested.nano != most.nano:
        yield Cause.invalid(path, amount, f"must be equal to {name} limit of {limit}")
    elif requested.nano > most.nano:
        detail = f"must be less than or equal to {name} limit of {limit}"
        yield Cause.invalid(path, amount, detail)


def whole_resources(spec: Tree, path: str) -> Causes:
    """Validate pod-level resources (``validatePodResources``).

    They must be large enough for the resources of the pod's containers.
    """
    whole, here = spec["resources"], f"{path}.resources"
    if "claims" in whole:
        yield Cause.forbidden(f"{here}.claims", "claims may not be set for Resources at pod-level")
    yield from resources(whole, here)
    for side in ("limits", "requests"):
        for name in whole.get(side) or ():
            if not of_pod(name) and not names.qualified_name(name):
                yield Cause.not_supported(
                    f"{here}.{side}[{name}]", name, ("cpu", "hugepages-", "memory")
                )
    summed = pod_amounts(dropped(spec, "resources"), "requests")
    for name, amount in read_amounts(whole.get("requests")).items():
        if summed.get(name, amount) > amount:
            detail = (
                f"must be greater than or equal to aggregate container requests of {summed[name]}"
            )
            yield Cause.invalid(f"{here}.requests[{name}]", str(amount), detail)
    limits = read_amounts(whole.get("limits"))
    for container, inside in each_at(spec, "containers", here):
        for name, amount in read_amounts(container["resources"].get("limits")).items():
            if amount > limits.get(name, amount):
                detail = f"must be less than or equal to pod limits of {limits[name]}"
                yield Cause.invalid(f"{inside}[{name}].limits", str(amount), detail)


def resize_policies(policies: list[Tree], path: str, pod_policy: str) -> Causes:
    """Validate a container's ``resizePolicy``.

    If the pod's ``restartPolicy`` (``pod_policy``) is Never, a resize may not require a restart.
    Source: Kubernetes' ``validateResizePolicy``.
    """
    yield from once([each["resourceName"] for each in policies], path)
    for policy in policies:
        for key, allowed in (("resourceName", _RESIZED), ("restartPolicy", _RESIZE_POLICIES)):
            if not policy[key]:
                yield Cause.required(path)
            elif policy[key] not in allowed:
                yield Cause.not_supported(path, policy[key], allowed)
        if pod_policy == "Never" and policy["restartPolicy"] != "NotRequired":
            detail = "must be 'NotRequired' when `restartPolicy` is 'Never'"
            yield Cause.invalid(path, policy["restartPolicy"], detail)


def device_claims(spec: Tree, path: str) -> Causes:
    """Validate a pod's ``resourceClaims``, and check that its containers refer only to those."""
    yield from once(spec.get("resourceClaims"), f"{path}.resourceClaims", "name")
    for claim, here in each_at(spec, "resourceClaims", path):
        yield from named(claim["name"], f"{here}.name", names.dns1123_label, required=True)
        given = [key for key in _CLAIMED_BY if key in claim]
        if not given:
            yield Cause.invalid(here, claim, "must specify one of: `{}`, `{}`".format(*_CLAIMED_BY))
        elif len(given) > 1:
            yield Cause.invalid(
                here, claim, "at most one of `{}` or `{}` may be specified".format(*given)
            )
        for key in given:
            yield from named(claim[key], f"{here}.{key}", names.dns1123_subdomain)
    known = {each["name"] for each in spec.get("resourceClaims") or ()} - {""}
    listed = shortened(f": {', '.join(sorted(known))}") if known else " which is empty"
    for container, here in containers_at(spec, path):
        used = (container.get("resources") or {}).get("claims")
        if not used:
            continue
        keys = [f"{each['name']}/{each.get('request', '')}".rstrip("/") for each in used]
        yield from once(keys, f"{here}.resources.claims")
        for claim, inside in each_at(container["resources"], "claims", f"{here}.resources"):
            yield from named(claim.get("request"), f"{inside}.request", names.dns1123_label)
            if not claim["name"]:
                yield Cause.required(inside)
            elif claim["name"] not in known:
                detail = f"must be one of the names in pod.spec.resourceClaims{listed}"
                yield Cause.not_found(inside, claim["name"], detail)


def resized(new: Tree, old: Tree) -> Causes:
    """Validate an in-place pod resize (``ValidatePodResize``).

    Only CPU and memory may change, and the pod's QoS class must stay the same.
    """
    if MIRROR in (old["metadata"].get("annotations") or {}):
        yield Cause.forbidden("[]", "static pods cannot be resized")
        return
    if quality_of_service(new) != (before := quality_of_service(old)):
        yield Cause.invalid("spec", before, "Pod QOS Class may not change as a result of resizing")
    now = [(new["spec"], "spec"), *containers_at(new["spec"], "spec")]
    were = [old["spec"], *containers_of(old["spec"], ephemeral=True)]
    for (asking, path), was in zip(now, were, strict=False):
        for side in ("requests", "limits"):
            if not _side(was, side).keys() <= _side(asking, side).keys():
                yield Cause.forbidden(
                    f"{path}.resources.{side}", f"resource {side} cannot be removed"
                )
    if [_settled(each) for each, _ in now] != [_settled(each) for each in were]:
        yield Cause.forbidden("spec", "only cpu and memory resources are mutable")


def _side(asking: Tree, side: str) -> Tree:
    return (asking.get("resources") or {}).get(side) or {}


def _settled(asking: Tree) -> tuple[object, ...]:
    others = (dropped(_side(asking, side), *_RESIZED) for side in ("requests", "limits"))
    return asking.get("name"), _side(asking, "claims"), *others
