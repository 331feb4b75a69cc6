"""Rewrite the IP addresses in objects that were inherited from another cluster. Pure.

A store that is restored or reused still holds the addresses of the "former" cluster, which wrote
it. Each rewriting function returns the object to store, or None if it needs no change. They are
idempotent: applied to its own result, each returns None.
"""

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network, ip_network
from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, ip_family, ipv6_counterpart, stacked, untwinned

_BLOCKS = (IPv4Network("127.0.0.0/8"), IPv4Network("240.0.0.0/8"))
"""A cluster with real pods takes its addresses from a /16 within one of these networks."""
_REAL_SERVICES = 1 << 12
"""The size of the Service CIDR at the start of that /16. It identifies a block that is private."""
_SIMULATED = (IPv4Network("10.1.0.0/16"), IPv4Network("10.64.0.0/10"))
"""The addresses of simulated nodes and of their pods."""
_STATIC = 16
"""The first addresses of a range are left to well-known Services, such as ``kube-dns``."""


@frozen
class Move:
    """The old and new IP ranges, for readdressing objects inherited from a former cluster.

    ``former`` is the former cluster's Service CIDR, and ``ranges`` are this cluster's. ``added``
    are the ranges of user-created ServiceCIDRs. ``pod_cidrs`` are the nodes' new pod CIDRs.
    """

    former: str
    ranges: tuple[str, ...]
    added: tuple[str, ...] = ()
    pod_cidrs: Mapping[str, str] = field(factory=dict)

    def range_of(self, family: str) -> str:
        """Return this cluster's Service CIDR for an IP family, or "" if it has none."""
        return next((each for each in self.ranges if ip_family(each) == family), "")

    def keeps(self, ip: str) -> bool:
        """Check whether a Service's cluster IP is valid in this cluster, and so can stay."""
        if not (own := self.range_of(ip_family(ip))):
            return False
        # Added loopback ranges are not kept: the former cluster may still listen on them.
        added = () if ip.startswith("127.") else self.added
        return any(ip_network(ip)[0] in ip_network(each) for each in (own, *added))

    def is_stale(self, address: str) -> bool:
        """Check whether an address or CIDR was assigned by the store's previous cluster."""
        if (found := _ipv4(address)) is None:
            return False
        former, own = _block(self.former), _block(self.ranges[0])
        if own is not None and found in own:
            return not self.range_of(ip_family(address))
        return any(found in each for each in (*_BLOCKS, *_SIMULATED, former or ()))

    def translated(self, address: str) -> str:
        """Translate a user-written IP address from the former cluster's range to this cluster's.

        A cluster with real pods takes its addresses from one /16 block. An address in the former
        block keeps its offset in the new one; any other address is returned unchanged.
        """
        former, own, found = _block(self.former), _block(self.ranges[0]), _ipv4(address)
        if former is None or own is None or found is None or found not in former:
            return address
        moved = str(own[int(found) & 0xFFFF])
        return ipv6_counterpart(moved) if ip_family(address) == "IPv6" else moved


def _ipv4(address: str) -> IPv4Address | None:
    """Return an IPv4 address, or the one whose IPv6 counterpart this is; else None."""
    host = address.partition("/")[0]
    with suppress(ValueError):
        if host in (plain := untwinned(host), ipv6_counterpart(plain)):
            return IPv4Address(plain)
    return None


def _block(service_cidr: str) -> IPv4Network | None:
    """Return the /16 of the cluster with this Service CIDR, or None if its pods are not real."""
    if (found := _ipv4(service_cidr)) is None:
        return None
    block = IPv4Network((found, 16), strict=False)
    is_real = found == block[0] and ip_network(service_cidr).num_addresses == _REAL_SERVICES
    return block if is_real or any(found in each for each in _BLOCKS) else None


def cluster_ips(service: Object) -> list[str]:
    """Return a Service's cluster IPs; a headless Service has none."""
    return [ip for ip in service["spec"].get("clusterIPs") or () if ip != "None"]


def _same_offset(ip: str, cidr: str) -> str:
    """Return the address that has the same offset in ``cidr`` as ``ip`` has in its /16, or ""."""
    network, offset = ip_network(cidr), int(ip_network(ip)[0]) & 0xFFFF
    return str(network[offset]) if 0 < offset < network.num_addresses - 1 else ""


def _new_ip(ip: str, cidr: str, taken: Container[str]) -> str:
    if (same := _same_offset(ip, cidr)) and same not in taken:
        return same
    network = ip_network(cidr)
    size, start = network.num_addresses - 1 - _STATIC, int(ip_network(ip)[0])
    for step in range(size):
        if (found := str(network[_STATIC + (start + step) % size])) not in taken:
            return found
    raise ValueError(f"the stored Services do not fit into {cidr}: restore them on simulated nodes")


def moved_service(service: Object, move: Move, taken: Container[str]) -> Object | None:
    """Return the Service with cluster IPs from this cluster's ranges, or None if nothing changes.

    ``taken`` are the IPs already in use. Raises ValueError if no IP is left.
    """
    spec, old = dict(service["spec"]), cluster_ips(service)
    if old or spec.get("selector"):
        requested_families = spec.get("ipFamilies") or []
        families = [each for each in requested_families if move.range_of(each)] or [
            ip_family(move.ranges[0])
        ]
        if requested_families and families != requested_families:
            spec["ipFamilies"] = families
            if spec.get("ipFamilyPolicy") == "RequireDualStack":
                spec["ipFamilyPolicy"] = "PreferDualStack"
    if old:
        served = [ip for ip in old if move.range_of(ip_family(ip))] or old[:1]
        ranges = [move.range_of(ip_family(ip)) or move.ranges[0] for ip in served]
        spec["clusterIPs"] = [
            ip if move.keeps(ip) else _new_ip(ip, cidr, taken)
            for ip, cidr in zip(served, ranges, strict=True)
        ]
        spec["clusterIP"] = spec["clusterIPs"][0]
    if spec.get("externalIPs"):
        spec["externalIPs"] = list(map(move.translated, spec["externalIPs"]))
    new = {**service, "spec": spec}
    if cluster_ips(new) != old and "loadBalancerClass" not in spec and "status" in service:
        new["status"] = {**service["status"], "loadBalancer": {}}
    return None if new == service else new


def _without(fields: Object, *names: str) -> Object:
    return {name: value for name, value in fields.items() if name not in names}


def _any_stale(move: Move, entries: Iterable[Any] | None, key: str) -> bool:
    return any(move.is_stale(each.get(key, "")) for each in entries or ())


def cleared_node(node: Object, move: Move) -> Object | None:
    """Return a Node from the former cluster with new pod CIDRs, or None if nothing changes.

    Its addresses and Ready condition are removed, so that its kubelet reports them again.
    """
    spec, status = node.get("spec") or {}, node.get("status") or {}
    own = move.pod_cidrs.get(node["metadata"]["name"])
    old, new = spec.get("podCIDRs") or [], list(stacked(own, len(move.ranges) > 1)) if own else []
    if old == new or not (own or any(map(move.is_stale, old))):
        return None
    spec = _without(spec, "podCIDR", "podCIDRs") | (
        {"podCIDR": own, "podCIDRs": new} if own else {}
    )
    status = _without(status, "addresses")
    status["conditions"] = [c for c in status.get("conditions") or () if c["type"] != "Ready"]
    return {**node, "spec": spec, "status": status}


def cleared_pod(pod: Object, move: Move, timestamp: str) -> Object | None:
    """Clear a pod's stale IPs and mark it not ready, until a kubelet runs it here."""
    status = pod.get("status") or {}
    if not _any_stale(move, (*status.get("podIPs", ()), *status.get("hostIPs", ())), "ip"):
        return None
    status = _without(status, "podIP", "podIPs", "hostIP", "hostIPs")
    status["conditions"] = [
        {**each, "status": "False", "lastTransitionTime": timestamp}
        if (each["type"], each["status"]) == ("Ready", "True")
        else each
        for each in status.get("conditions") or ()
    ]
    return {**pod, "status": status}


def _remains(endpoint: Object, addresses: Sequence[str], move: Move) -> bool:
    is_pod = (endpoint.get("targetRef") or {}).get("kind") == "Pod"
    return not (is_pod and any(map(move.is_stale, addresses)))


def moved_slice(endpoint_slice: Object, move: Move) -> Object | None:
    """Drop the former cluster's pods from an EndpointSlice; translate user-written addresses."""
    old = endpoint_slice.get("endpoints") or []
    new = [
        {**each, "addresses": list(map(move.translated, each["addresses"]))}
        for each in old
        if _remains(each, each["addresses"], move)
    ]
    return None if new == old else {**endpoint_slice, "endpoints": new}


def moved_endpoints(endpoints: Object, move: Move) -> Object | None:
    """Drop the former cluster's pods from an Endpoints object; translate other addresses."""
    old, new, keys = endpoints.get("subsets") or [], [], ("addresses", "notReadyAddresses")
    for subset in old:
        moved = {
            key: [
                {**each, "ip": move.translated(each["ip"])}
                for each in subset.get(key) or ()
                if _remains(each, [each["ip"]], move)
            ]
            for key in keys
        }
        if kept := {key: found for key, found in moved.items() if found}:
            new.append(_without(subset, *keys) | kept)
    return None if new == old else {**endpoints, "subsets": new}
