"""Validation of ResourceClaims, their allocations, and DeviceClasses."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.cel import device_selector
from kube_actors.api.validation.devices.slices import pool_name, property_name, unsupported_features
from kube_actors.api.validation.metadata import annotations, labels
from kube_actors.api.validation.numbers import (
    at_most,
    driver_name,
    each_at,
    named,
    once,
    one_of,
    positive,
    required,
    unchanged,
    unique_items,
)
from kube_actors.api.validation.pods.scheduling import node_selector

_ITEMS_MAX, _CHOICES_MAX, _CONSUMERS_MAX, _EXPRESSION_BYTES_MAX = 32, 8, 256, 10 * 1024
_ONE_WAY = "exactly one of `exactly` or `firstAvailable` is required"
_NO_REQUEST = (
    "must be the name of a request in the claim or the name of a request and a subrequest "
    "separated by '/'"
)


def device_class(obj: Tree) -> Causes:
    """Validate a DeviceClass (``ValidateDeviceClass``)."""
    yield from _selectors(obj["spec"], "spec")
    yield from _configuration(obj["spec"], "spec", set())
    yield from unsupported_features(obj["spec"], "spec")


def claim(obj: Tree, path: str = "spec.devices") -> Causes:
    """Validate a ResourceClaim (``ValidateResourceClaim``)."""
    devices = obj["spec"]["devices"]
    for key in ("requests", "constraints", "config"):
        yield from at_most(devices, key, path, _ITEMS_MAX)
    yield from unique_items(devices.get("requests"), f"{path}.requests", "name")
    for request, here in each_at(devices, "requests", path):
        yield from _request(request, here)
    known = _request_names(devices)
    yield from _configuration(devices, path, known)
    for constraint, here in each_at(devices, "constraints", path):
        yield from _about(constraint, here, known)
        yield from unsupported_features(constraint, here)
        name = constraint.get("matchAttribute")
        if name is None:
            yield Cause.required(here, '"matchAttribute" is required')
            continue
        yield from property_name(name, f"{here}.matchAttribute")
        if "/" not in name:
            yield Cause.invalid(f"{here}.matchAttribute", name, "must include a domain")


def claim_template(obj: Tree) -> Causes:
    """Validate a ResourceClaimTemplate (``ValidateResourceClaimTemplate``)."""
    metadata = obj["spec"]["metadata"]
    yield from labels(metadata.get("labels") or {}, "spec.metadata.labels")
    yield from annotations(metadata.get("annotations") or {}, "spec.metadata.annotations")
    yield from claim(obj["spec"], "spec.spec.devices")


def _request(request: Tree, path: str) -> Causes:
    yield from named(request["name"], f"{path}.name", names.dns1123_label)
    if len(request) == 1:
        yield Cause.required(path, _ONE_WAY)
    elif len(request) > 2:
        yield Cause.invalid(path, None, f"{_ONE_WAY}, but multiple fields are set")
    if "exactly" in request:
        yield from _choice(request["exactly"], f"{path}.exactly")
    yield from at_most(request, "firstAvailable", path, _CHOICES_MAX)
    yield from unique_items(request.get("firstAvailable"), f"{path}.firstAvailable", "name")
    for choice, here in each_at(request, "firstAvailable", path):
        yield from named(choice["name"], f"{here}.name", names.dns1123_label)
        yield from _choice(choice, here)


def _choice(choice: Tree, path: str) -> Causes:
    yield from named(
        choice["deviceClassName"], f"{path}.deviceClassName", names.dns1123_subdomain, required=True
    )
    yield from _selectors(choice, path)
    yield from unsupported_features(choice, path)
    yield from one_of(choice, "allocationMode", path, ("All", "ExactCount"))
    if choice["allocationMode"] == "All" and "count" in choice:
        yield Cause.invalid(
            f"{path}.count", choice["count"], "must not be specified when allocationMode is 'All'"
        )
    else:
        yield from positive(choice.get("count"), f"{path}.count")


def _selectors(tree: Tree, path: str) -> Causes:
    if len(tree.get("selectors") or ()) > _ITEMS_MAX:
        yield from at_most(tree, "selectors", path, _ITEMS_MAX)
        return
    for selector, here in each_at(tree, "selectors", path):
        if "cel" not in selector:
            yield Cause.required(f"{here}.cel")
        elif len(text := selector["cel"]["expression"]) > _EXPRESSION_BYTES_MAX:
            yield Cause.too_long(f"{here}.cel.expression", _EXPRESSION_BYTES_MAX)
        elif fault := device_selector(text).error:
            yield Cause.invalid(f"{here}.cel.expression", text, fault)


def _configuration(tree: Tree, path: str, known: set[str]) -> Causes:
    for config, here in each_at(tree, "config", path):
        yield from _about(config, here, known)
        yield from one_of(
            config, "source", here, ("FromClaim", "FromClass"), required="source" in config
        )
        if "opaque" not in config:
            yield Cause.required(f"{here}.opaque")
            continue
        yield from driver_name(config["opaque"]["driver"], f"{here}.opaque.driver")
        if "parameters" not in config["opaque"]:
            yield Cause.required(f"{here}.opaque.parameters")


def _request_names(devices: Tree) -> set[str]:
    requests = devices.get("requests") or ()
    parts = {
        f"{r['name']}/{each['name']}" for r in requests for each in r.get("firstAvailable", ())
    }
    return parts | {request["name"] for request in requests}


def _about(tree: Tree, path: str, known: set[str]) -> Causes:
    yield from once(tree.get("requests"), f"{path}.requests")
    for name, here in each_at(tree, "requests", path):
        if name not in known:
            yield Cause.invalid(here, name, _NO_REQUEST)


def claim_status(new: Tree, old: Tree) -> Causes:
    """Validate a ResourceClaim status update; an allocation can be set or cleared, not changed.

    Source: Kubernetes' ``ValidateResourceClaimStatusUpdate``.
    """
    status, before = new["status"], old.get("status") or {}
    allocation, consumers = status.get("allocation"), status.get("reservedFor") or []
    yield from at_most(status, "reservedFor", "status", _CONSUMERS_MAX)
    yield from unique_items(consumers, "status.reservedFor", "uid")
    for consumer, here in each_at(status, "reservedFor", "status"):
        yield from required(consumer, ("resource", "name", "uid"), here)
    were = {each["uid"] for each in before.get("reservedFor") or ()}
    if consumers and allocation is None:
        yield Cause.forbidden(
            "status.reservedFor", "may not be specified when `allocated` is not set"
        )
    elif "deletionTimestamp" in new["metadata"] and any(
        each["uid"] not in were for each in consumers
    ):
        detail = "new entries may not be added while `deallocationRequested` or `deletionTimestamp`"
        yield Cause.forbidden("status.reservedFor", f"{detail} are set")
    if allocation is not None and "allocation" in before:
        yield from unchanged(allocation, before["allocation"], "status.allocation")
    elif allocation is not None:
        yield from _allocation(allocation, _request_names(new["spec"]["devices"]))
    given = set(map(_identity, allocation["devices"].get("results", ()) if allocation else ()))
    for device, here in each_at(status, "devices", "status"):
        if _identity(device) not in given:
            yield Cause.invalid(here, device, "must be an allocated device in the claim")


def _identity(device: Tree) -> tuple[str, str, str]:
    return device["driver"], device["pool"], device["device"]


def _allocation(allocation: Tree, known: set[str]) -> Causes:
    devices, path = allocation["devices"], "status.allocation.devices"
    yield from at_most(devices, "results", path, _ITEMS_MAX)
    for result, here in each_at(devices, "results", path):
        if result["request"] not in known:
            yield Cause.invalid(f"{here}.request", result["request"], _NO_REQUEST)
        yield from driver_name(result["driver"], f"{here}.driver")
        yield from pool_name(result["pool"], f"{here}.pool")
        yield from named(result["device"], f"{here}.device", names.dns1123_label)
        yield from unsupported_features(result, here)
    yield from _configuration(devices, path, known)
    if "nodeSelector" in allocation:
        yield from node_selector(allocation["nodeSelector"], "status.allocation.nodeSelector")
