"""Validation of ResourceSlices: the driver's pool, its node selection and its devices."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.cel import CelError, parse_version
from kube_actors.api.validation.numbers import (
    at_most,
    driver_name,
    each_at,
    named,
    positive,
    unique_items,
)
from kube_actors.api.validation.pods.scheduling import node_selector

_DEVICES_MAX, _PROPERTIES_MAX, _IDENTIFIER_MAX, _TEXT_MAX = 128, 32, 32, 64
_PLACES = ("nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection")
_FEATURES = {
    **dict.fromkeys(("sharedCounters", "consumesCounters", *_PLACES), "DRAPartitionableDevices"),
    **dict.fromkeys(
        ("allowMultipleAllocations", "requestPolicy", "capacity", "distinctAttribute"),
        "DRAConsumableCapacity",
    ),
    **dict.fromkeys(("shareID", "consumedCapacity"), "DRAConsumableCapacity"),
    **dict.fromkeys(
        ("bindsToNode", "bindingConditions", "bindingFailureConditions"),
        "DRADeviceBindingConditions",
    ),
    "taints": "DRADeviceTaints",
    "extendedResourceName": "DRAExtendedResource",
}


def unsupported_features(tree: Tree, path: str, *served: str) -> Causes:
    """Reject the fields of Dynamic Resource Allocation features that are not implemented.

    ``served`` names fields to exempt from this check, because they are supported in ``tree``.
    """
    for key, value in tree.items():
        if key in _FEATURES and key not in served and value is not False:
            yield Cause.forbidden(
                f"{path}.{key}", f"{_FEATURES[key]} is not supported: remove this field"
            )


def resource_slice(obj: Tree) -> Causes:
    """Validate a ResourceSlice (``ValidateResourceSlice``)."""
    spec, pool = obj["spec"], obj["spec"]["pool"]
    yield from driver_name(spec["driver"], "spec.driver")
    yield from pool_name(pool["name"], "spec.pool.name")
    yield from positive(pool["resourceSliceCount"], "spec.pool.resourceSliceCount")
    if pool["generation"] < 0:
        yield Cause.invalid(
            "spec.pool.generation", pool["generation"], "must be greater than or equal to zero"
        )
    yield from unsupported_features(spec, "spec", *_PLACES[:3])
    yield from _place(spec)
    yield from at_most(spec, "devices", "spec", _DEVICES_MAX)
    yield from unique_items(spec.get("devices"), "spec.devices", "name")
    for device, here in each_at(spec, "devices", "spec"):
        yield from _device(device, here)


def pool_name(name: str, path: str) -> Causes:
    """Validate a device pool name: DNS subdomains separated by slashes."""
    for part in name.split("/"):
        yield from named(part, path, names.dns1123_subdomain, required=not name)


def _place(spec: Tree) -> Causes:
    given = [key for key in _PLACES if spec.get(key) not in (None, "", False)]
    one = f"exactly one of `{'`, `'.join(_PLACES)}` is required"
    if not given:
        yield Cause.required("spec", one)
    elif len(given) > 1:
        yield Cause.invalid(
            "spec", f"{{`{'`, `'.join(given)}`}}", f"{one}, but multiple fields are set"
        )
    if spec.get("nodeName") == "":
        yield Cause.invalid(
            "spec.nodeName", "", "must be either unset or set to a non-empty string"
        )
    yield from named(spec.get("nodeName") or None, "spec.nodeName", names.dns1123_subdomain)
    if "nodeSelector" in spec:
        yield from node_selector(spec["nodeSelector"], "spec.nodeSelector")
        terms = spec["nodeSelector"].get("nodeSelectorTerms")
        if len(terms or ()) != 1:
            yield Cause.invalid(
                "spec.nodeSelector.nodeSelectorTerms",
                terms,
                "must have exactly one node selector term",
            )


def _device(device: Tree, path: str) -> Causes:
    yield from named(device["name"], f"{path}.name", names.dns1123_label)
    yield from unsupported_features(device, path, "capacity")
    attributes, capacity = device.get("attributes") or {}, device.get("capacity") or {}
    if (count := len(attributes) + len(capacity)) > _PROPERTIES_MAX:
        yield Cause.invalid(
            path,
            count,
            f"the total number of attributes and capacities must not exceed {_PROPERTIES_MAX}",
        )
    for name, each in capacity.items():
        yield from property_name(name, f"{path}.capacity[{name}]")
        yield from unsupported_features(each, f"{path}.capacity[{name}]")
    for name, each in attributes.items():
        here = f"{path}.attributes[{name}]"
        yield from property_name(name, here)
        if len(each) != 1:
            yield Cause.invalid(here, each, "exactly one value must be specified")
        if len(each.get("string", "")) > _TEXT_MAX:
            yield Cause.too_long(f"{here}.string", _TEXT_MAX)
        yield from named(each.get("version"), f"{here}.version", _version)


def _version(text: str) -> list[str]:
    try:
        parse_version(text)
    except CelError:
        return ["must be a string compatible with semver.org spec 2.0.0"]
    return []


def property_name(name: str, path: str) -> Causes:
    """Validate a device attribute or capacity name: a C identifier with an optional domain."""
    *domains, own = name.split("/")
    if not name:
        yield Cause.required(path, "name required")
    elif len(domains) <= 1:
        for domain in domains:
            yield from driver_name(domain, path)
        if len(own) > _IDENTIFIER_MAX:
            yield Cause.too_long(path, _IDENTIFIER_MAX)
        yield from named(own, path, names.c_identifier)
