"""Warnings for non-canonical IP addresses, and for fields that a Service's type ignores."""

import ipaddress
import re
from collections.abc import Iterator

from kube_actors.api.causes import Tree, quote
from kube_actors.api.kinds import Object
from kube_actors.api.validation.numbers import each_at

_HINTS, _MODE = "service.kubernetes.io/topology-aware-hints", "service.kubernetes.io/topology-mode"
_CLASS = "kubernetes.io/ingress.class"
_ZEROS = re.compile(r"\b0+(?=\d)")


def address(text: str, path: str) -> Iterator[str]:
    """Warn about an IP address or CIDR that is not in canonical form (RFC 5952)."""
    own, slash, length = text.partition("/")
    try:
        found = ipaddress.ip_address(own if ":" in own else _ZEROS.sub("", own))
    except ValueError:
        return
    four = found if isinstance(found, ipaddress.IPv4Address) else found.ipv4_mapped
    usual, noun = f"{four or found}{slash}{length}", "CIDR value" if slash else "IP address"
    if usual != text and four:
        yield f"{path}: non-standard {noun} {quote(text)} is invalid: use {quote(usual)}"
    elif usual != text:
        yield (
            f"{path}: IPv6 {noun.removeprefix('IP ')} {quote(text)} should be in RFC 5952 "
            f"canonical format ({quote(usual)})"
        )


def addresses(tree: Tree, key: str, path: str) -> Iterator[str]:
    """Warn about each non-canonical IP address or CIDR in the list ``tree[key]``."""
    for text, here in each_at(tree, key, path):
        yield from address(text.strip(), here)


def service(obj: Object) -> Iterator[str]:
    """Warn about Service settings that are ignored, deprecated or non-canonical."""
    spec = obj["spec"]
    if _HINTS in (obj["metadata"].get("annotations") or {}):
        yield f"annotation {_HINTS} is deprecated, please use {_MODE} instead"
    if spec.get("clusterIP") == "None":
        for key in ("loadBalancerIP", "externalIPs"):
            if key in spec:
                yield f"spec.{key} is ignored for headless services"
        if spec["sessionAffinity"] != "None":
            yield "spec.SessionAffinity is ignored for headless services"
    yield from addresses(spec, "externalIPs", "spec")
    if "externalIPs" in spec and spec.get("clusterIP") != "None" and spec["type"] != "ExternalName":
        yield "spec.externalIPs is deprecated and may no longer be implemented in some clusters"
    yield from address(spec.get("loadBalancerIP", ""), "spec.loadBalancerIP")
    yield from addresses(spec, "loadBalancerSourceRanges", "spec")
    if spec["type"] == "ExternalName" and "externalIPs" in spec:
        yield 'spec.externalIPs is ignored when spec.type is "ExternalName"'
    if spec["type"] != "ExternalName" and "externalName" in spec:
        yield 'spec.externalName is ignored when spec.type is not "ExternalName"'
    if spec.get("trafficDistribution") == "PreferClose":
        yield 'spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"'


def endpoints(obj: Object) -> Iterator[str]:
    """Warn that the Endpoints API is deprecated, and about non-canonical IP addresses.

    The addresses are not checked if the object's managed-by label shows that a controller wrote it.
    """
    yield "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"
    if "endpoints.kubernetes.io/managed-by" in (obj["metadata"].get("labels") or {}):
        return
    for index, subset in enumerate(obj.get("subsets") or ()):
        for key in ("addresses", "notReadyAddresses"):
            for each, here in each_at(subset, key, f"subsets[{index}]"):
                yield from address(each["ip"], f"{here}.ip")


def endpoint_slice(obj: Object) -> Iterator[str]:
    """Warn that the FQDN address type of an EndpointSlice is deprecated."""
    if obj["addressType"] == "FQDN":
        yield "spec.addressType: FQDN endpoints are deprecated"


def ingress(obj: Object) -> Iterator[str]:
    """Warn about an Ingress that sets its class only through the deprecated annotation."""
    noted = _CLASS in (obj["metadata"].get("annotations") or {})
    if noted and "ingressClassName" not in obj["spec"]:
        instead = "please use 'spec.ingressClassName' instead"
        yield f"annotation {quote(_CLASS)} is deprecated, {instead}"


def policy(obj: Object) -> Iterator[str]:
    """Warn about non-canonical CIDRs in a NetworkPolicy's ``ipBlock`` peers."""
    for side, key in (("ingress", "from"), ("egress", "to")):
        for rule, path in each_at(obj["spec"], side, "spec"):
            for peer, here in each_at(rule, key, path):
                if block := peer.get("ipBlock"):
                    yield from address(block["cidr"], f"{here}.ipBlock.cidr")
                    yield from addresses(block, "except", f"{here}.ipBlock")


def node(obj: Object) -> Iterator[str]:
    """Warn of a Node's deprecated fields and non-canonical CIDRs."""
    spec = obj.get("spec") or {}
    if "externalID" in spec:
        yield "spec.externalID: this field is deprecated, and is unused by Kubernetes"
    yield from addresses(spec, "podCIDRs", "spec")
