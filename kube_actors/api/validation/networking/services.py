"""Validation of Services, Endpoints and EndpointSlices."""

import ipaddress
from typing import Any

from kube_actors.api import names
from kube_actors.api.addresses import ip_family
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import labels
from kube_actors.api.validation.networking.families import families, headless
from kube_actors.api.validation.numbers import (
    each_at,
    named,
    once,
    one_of,
    port,
    port_or_name,
    unchanged,
    unique_name,
    unseen,
)
from kube_actors.api.validation.pods.containers import PROTOCOLS

_TYPES = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
_OUTSIDE = ("NodePort", "LoadBalancer")
_AFFINITY_SECONDS_MAX = 86400
_ADDRESS_TYPES = ("FQDN", "IPv4", "IPv6")
_ENDPOINTS_MAX, _ADDRESSES_MAX, _SLICE_PORTS_MAX = 1000, 100, 20000
_LOCAL_GROUPS = (ipaddress.ip_network("224.0.0.0/24"), ipaddress.ip_network("ff02::/16"))
_SOURCE_RANGES = "service.beta.kubernetes.io/load-balancer-source-ranges"
_DISTRIBUTIONS = ("PreferClose", "PreferSameZone", "PreferSameNode")


def service(obj: Tree) -> Causes:
    """Validate a Service (``ValidateService``), starting with its cluster IPs and IP families."""
    spec = obj.get("spec") or {}
    refused = list(families(spec))
    yield from refused
    if refused:
        return
    ports, kind = spec.get("ports") or [], spec.get("type")
    if not ports and not headless(spec) and kind != "ExternalName":
        yield Cause.required("spec.ports")
    yield from _type(spec)
    yield from _ports(ports)
    if spec.get("selector"):
        yield from labels(spec["selector"], "spec.selector")
    yield from _affinity(spec)
    for index, address in enumerate(spec.get("externalIPs") or ()):
        yield from named(address, f"spec.externalIPs[{index}]", _special_ip)
    yield from one_of(spec, "type", "spec", _TYPES, required=True)
    yield from _repeated_ports(ports, kind)
    yield from _load_balancer(spec, obj["metadata"].get("annotations") or {})
    yield from _traffic(spec)


def _type(spec: Tree) -> Causes:
    kind = spec.get("type")
    if kind in _OUTSIDE and headless(spec):
        detail = f"may not be set to 'None' for {kind} services"
        yield Cause.invalid("spec.clusterIPs[0]", "None", detail)
    if kind == "ExternalName":
        for key in ("clusterIPs", "ipFamilies", "ipFamilyPolicy"):
            if key in spec:
                yield Cause.forbidden(f"spec.{key}", "may not be set for ExternalName services")
        name = (spec.get("externalName") or "").removesuffix(".")
        yield from named(name, "spec.externalName", names.dns1123_subdomain, required=True)


def _affinity(spec: Tree) -> Causes:
    yield from one_of(spec, "sessionAffinity", "spec", ("ClientIP", "None"), required=True)
    here = "spec.sessionAffinityConfig"
    if spec.get("sessionAffinity") == "ClientIP":
        config = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
        seconds = config.get("timeoutSeconds")
        if seconds is not None and not 0 < seconds <= _AFFINITY_SECONDS_MAX:
            detail = f"must be greater than 0 and less than {_AFFINITY_SECONDS_MAX}"
            yield Cause.invalid(f"{here}.clientIP.timeoutSeconds", seconds, detail)
    elif spec.get("sessionAffinity") == "None" and "sessionAffinityConfig" in spec:
        yield Cause.forbidden(here, "must not be set when session affinity is None")


def _ports(ports: list[Tree]) -> Causes:
    seen: set[str] = set()
    for index, each in enumerate(ports):
        here = f"spec.ports[{index}]"
        yield from _port_name(each.get("name") or "", here, len(ports) > 1, seen)
        yield from port(each.get("port", 0), f"{here}.port")
        yield from one_of(each, "protocol", here, PROTOCOLS, required=True)
        yield from port_or_name(each.get("targetPort", 0), f"{here}.targetPort")
        yield from _app_protocol(each, here)


def _app_protocol(each: Tree, path: str) -> Causes:
    return named(each.get("appProtocol"), f"{path}.appProtocol", names.qualified_name)


def _port_name(name: str, path: str, required: bool, seen: set[str]) -> Causes:
    if name:
        yield from unique_name(name, f"{path}.name", names.dns1123_label, seen)
    elif required:
        yield Cause.required(f"{path}.name")


def _repeated_ports(ports: list[Tree], kind: Any) -> Causes:
    if kind == "ClusterIP":
        for index, each in enumerate(ports):
            if each.get("nodePort"):
                detail = "may not be used when `type` is 'ClusterIP'"
                yield Cause.forbidden(f"spec.ports[{index}].nodePort", detail)
    for field, path in (("nodePort", ".nodePort"), ("port", "")):
        seen: set[tuple[str, int]] = set()
        for index, each in enumerate(ports):
            key = (each.get("protocol", ""), each.get(field) or 0)
            if key in seen and (key[1] or field == "port"):
                shown = key[1] if path else {"protocol": key[0], "port": key[1]}
                yield Cause.duplicate(f"spec.ports[{index}]{path}", shown)
            seen.add(key)


def _load_balancer(spec: Tree, notes: Tree) -> Causes:
    """Validate the Service fields that only the LoadBalancer type may set."""
    balances, only = (
        spec.get("type") == "LoadBalancer",
        "may only be used when `type` is 'LoadBalancer'",
    )
    path = "spec.LoadBalancerSourceRanges"
    ranges = [(f"{path}[{n}]", e) for n, e in enumerate(spec.get("loadBalancerSourceRanges") or ())]
    if not ranges and _SOURCE_RANGES in notes:
        path, text = f"metadata.annotations[{_SOURCE_RANGES}]", notes[_SOURCE_RANGES].strip()
        ranges = [(path, each) for each in text.split(",") if text]
    if (ranges or _SOURCE_RANGES in notes) and not balances:
        yield Cause.forbidden(path, only)
    for here, given in ranges:
        yield from named(given.strip(), here, names.cidr)
    if spec.get("allocateLoadBalancerNodePorts") is not None and not balances:
        yield Cause.forbidden("spec.allocateLoadBalancerNodePorts", only)
    kind = spec.get("loadBalancerClass")
    if kind is None:
        return
    if not balances:
        yield Cause.forbidden("spec.loadBalancerClass", only)
    else:
        yield from named(kind, "spec.loadBalancerClass", names.qualified_name)


def is_exposed(spec: Tree) -> bool:
    """Check whether a Service is externally accessible, and so has an external traffic policy."""
    kind = spec.get("type")
    return kind in _OUTSIDE or (kind == "ClusterIP" and bool(spec.get("externalIPs")))


def _traffic(spec: Tree) -> Causes:
    both, kind = ("Cluster", "Local"), spec.get("type")
    policy = spec.get("externalTrafficPolicy")
    if is_exposed(spec):
        yield from one_of(spec, "externalTrafficPolicy", "spec", both, required=True)
    elif policy:
        detail = "may only be set for externally-accessible services"
        yield Cause.invalid("spec.externalTrafficPolicy", policy, detail)
    checked = spec.get("healthCheckNodePort")
    if checked and not (kind == "LoadBalancer" and policy == "Local"):
        detail = (
            "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
        )
        yield Cause.invalid("spec.healthCheckNodePort", checked, detail)
    elif checked:
        yield from port(checked, "spec.healthCheckNodePort")
    yield from one_of(spec, "internalTrafficPolicy", "spec", both)
    yield from one_of(spec, "trafficDistribution", "spec", _DISTRIBUTIONS)


def service_update(new: Tree, old: Tree) -> Causes:
    """Validate a Service update: cluster IPs are immutable, except to or from ExternalName.

    Source: Kubernetes' ``ValidateServiceUpdate``.
    """
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    # A service may gain or lose its address only by changing from or to ExternalName.
    if "ExternalName" in {spec.get("type"), before.get("type")}:
        return
    was, now = before.get("clusterIPs") or [], spec.get("clusterIPs") or []
    if was and was[0] and (not now or now[0] != was[0]):
        yield Cause.invalid("spec.clusterIPs[0]", now, "may not change once set")
    if was[1:] and now[1:] and was[1] != now[1]:
        yield Cause.invalid("spec.clusterIPs[1]", now, "may not change once set")
    kind = before.get("loadBalancerClass")
    if spec.get("type") == before.get("type") == "LoadBalancer":
        chosen = spec.get("loadBalancerClass")
        yield from unchanged(chosen, kind, "spec.loadBalancerClass", "may not change once set")
    checked = {each.get("healthCheckNodePort") for each in (spec, before)}
    if len(checked - {None}) > 1:
        yield Cause.forbidden("spec.healthCheckNodePort", "field is immutable")


def endpoints(obj: Tree) -> Causes:
    """Validate an Endpoints object (``ValidateEndpoints``).

    Unlike Kubernetes, this allows loopback addresses, because pods in this cluster may have them.
    """
    for subset, here in each_at(obj, "subsets", ""):
        ready, not_ready = subset.get("addresses") or [], subset.get("notReadyAddresses") or []
        if not ready and not not_ready:
            yield Cause.required(here, "must specify `addresses` or `notReadyAddresses`")
        for key, found in (("addresses", ready), ("notReadyAddresses", not_ready)):
            for place, address in enumerate(found):
                path = f"{here}.{key}[{place}]"
                yield from named(address.get("ip", ""), f"{path}.ip", _special_ip)
                yield from _place(address, path)
        ports = subset.get("ports") or []
        for place, each in enumerate(ports):
            path = f"{here}.ports[{place}]"
            yield from _port_name(each.get("name") or "", path, len(ports) > 1, set())
            yield from port(each.get("port", 0), f"{path}.port")
            yield from one_of(each, "protocol", path, PROTOCOLS, required=True)
            yield from _app_protocol(each, path)


def _place(endpoint: Tree, path: str) -> Causes:
    yield from named(endpoint.get("hostname"), f"{path}.hostname", names.dns1123_label)
    yield from named(endpoint.get("nodeName"), f"{path}.nodeName", names.dns1123_subdomain)


def _special_ip(address: str) -> list[str]:
    # Kubernetes also rejects loopback addresses. They are allowed here because pods use them: they
    # can be bound without root.
    faults = names.ip_address(address)
    if faults:
        return faults
    found = ipaddress.ip_address(address)
    if found.is_unspecified:
        return [f"may not be unspecified ({address})"]
    if found.is_link_local:
        return ["may not be in the link-local range (169.254.0.0/16, fe80::/10)"]
    if any(found in each for each in _LOCAL_GROUPS if each.version == found.version):
        return ["may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)"]
    return []


def endpoint_slice(obj: Tree) -> Causes:
    """Validate an EndpointSlice (``ValidateEndpointSlice``).

    If it has too many endpoints or ports, those are not validated one by one.
    """
    kind = obj.get("addressType")
    yield from one_of(obj, "addressType", "", _ADDRESS_TYPES, required=True)
    found = obj.get("endpoints") or []
    if len(found) > _ENDPOINTS_MAX:
        yield Cause.too_many("endpoints", len(found), _ENDPOINTS_MAX)
        return
    for index, endpoint in enumerate(found):
        yield from _endpoint(endpoint, f"endpoints[{index}]", kind)
    ports = obj.get("ports") or []
    if len(ports) > _SLICE_PORTS_MAX:
        yield Cause.too_many("ports", len(ports), _SLICE_PORTS_MAX)
        return
    seen: set[str] = set()
    for index, each in enumerate(ports):
        name, here = each.get("name") or "", f"ports[{index}]"
        yield from named(name or None, f"{here}.name", names.dns1123_label)
        yield from unseen(name, f"{here}.name", seen)
        yield from one_of(each, "protocol", here, PROTOCOLS)
        yield from _app_protocol(each, here)


def _endpoint(endpoint: Tree, path: str, kind: Any) -> Causes:
    addresses = endpoint.get("addresses") or []
    if not addresses:
        yield Cause.required(f"{path}.addresses")
    elif len(addresses) > _ADDRESSES_MAX:
        yield Cause.too_many(f"{path}.addresses", len(addresses), _ADDRESSES_MAX)
    rule = names.dns1123_subdomain if kind == "FQDN" else _special_ip
    for index, address in enumerate(addresses):
        is_address = kind in ("IPv4", "IPv6") and not names.ip_address(address)
        if is_address and ip_family(address) != kind:
            yield Cause.invalid(f"{path}.addresses", address, f"must be an {kind} address")
        yield from named(address, f"{path}.addresses[{index}]", rule)
    yield from _place(endpoint, path)
    hints = endpoint.get("hints") or {}
    for key, rule in (("forZones", names.label_value), ("forNodes", names.dns1123_subdomain)):
        yield from once(hints.get(key), f"{path}.hints.{key}", "name")
        for hint, here in each_at(hints, key, f"{path}.hints"):
            yield from named(hint["name"], f"{here}.name", rule)
