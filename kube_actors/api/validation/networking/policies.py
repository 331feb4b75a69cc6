"""Validation of NetworkPolicies: selectors, peers and ports."""

import ipaddress
from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import each_at, named, one_of, port, port_or_name


def network_policy(obj: Tree) -> Causes:
    """Validate a NetworkPolicy's selectors, ports and peers (``ValidateNetworkPolicy``)."""
    spec = obj.get("spec") or {}
    yield from label_selector(spec.get("podSelector") or {}, "spec.podSelector")
    for key, side in (("ingress", "from"), ("egress", "to")):
        for rule, here in each_at(spec, key, "spec"):
            for place, each in enumerate(rule.get("ports") or ()):
                yield from _policy_port(each, f"{here}.ports[{place}]")
            for place, peer in enumerate(rule.get(side) or ()):
                yield from _peer(peer, f"{here}.{side}[{place}]")
    types = spec.get("policyTypes") or []
    if len(types) > 2:
        detail = "may not specify more than two policyTypes"
        yield Cause.invalid("spec.policyTypes", types, detail)
    for index, kind in enumerate(types):
        if kind not in {"Ingress", "Egress"}:
            path = f"spec.policyTypes[{index}]"
            yield Cause.not_supported(path, kind, ("Ingress", "Egress"))


def _policy_port(each: Tree, path: str) -> Causes:
    yield from one_of(each, "protocol", path, ("TCP", "UDP", "SCTP"))
    chosen: Any = each.get("port")
    if chosen is not None:
        yield from port_or_name(chosen, f"{path}.port")
    end = each.get("endPort")
    if end is None:
        return
    if chosen is None:
        yield Cause.invalid(
            f"{path}.endPort", end, "may not be specified when `port` is not specified"
        )
    elif isinstance(chosen, str):
        detail = "may not be specified when `port` is non-numeric"
        yield Cause.invalid(f"{path}.endPort", end, detail)
    else:
        if end < chosen:
            yield Cause.invalid(f"{path}.endPort", end, "must be greater than or equal to `port`")
        yield from port(end, f"{path}.endPort")


def _peer(peer: Tree, path: str) -> Causes:
    if not peer:
        yield Cause.required(path, "must specify a peer")
    for key in ("podSelector", "namespaceSelector"):
        if key in peer:
            yield from label_selector(peer[key], f"{path}.{key}")
    block = peer.get("ipBlock")
    if block is None:
        return
    if len(peer) > 1:
        detail = "may not specify both ipBlock and another peer"
        yield Cause.forbidden(path, detail)
    yield from named(block["cidr"], f"{path}.ipBlock.cidr", names.cidr, required=True)
    for text, here in each_at(block, "except", f"{path}.ipBlock"):
        yield from named(text, here, names.cidr)
        if not (names.cidr(text) or names.cidr(block["cidr"])):
            whole, part = ipaddress.ip_network(block["cidr"]), ipaddress.ip_network(text)
            if part.network_address not in whole or part.prefixlen <= whole.prefixlen:
                yield Cause.invalid(here, text, "must be a strict subset of `cidr`")
