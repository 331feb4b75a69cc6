"""NetworkPolicies as a node's nftables rules, or a verdict on one flow, after Service DNAT. Pure.

A pod that a policy selects is isolated in that direction, and the rules of all such policies are
additive. Reply traffic is allowed, as is all traffic between a pod and its own node. See the
Kubernetes documentation, "Network Policies".
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from itertools import product

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, containers_of, ipv6_counterpart
from kube_actors.api.selectors import from_label_selector
from kube_actors.net.namespaces import family_of, table

_BLOCKS = {"ip": IPv4Network, "ip6": IPv6Network}
_SIDES = {"Egress": ("saddr", "daddr", "to"), "Ingress": ("daddr", "saddr", "from")}


@frozen
class Peer:
    """The fields of a pod that NetworkPolicy rules need: IP, namespace, labels and named ports.

    ``ports`` holds (name, protocol, number) for each named container port.
    """

    address: IPv4Address | IPv6Address | None
    namespace: str
    labels: Mapping[str, str]
    ports: tuple[tuple[str, str, int], ...] = ()


def peer_of(pod: Object) -> Peer:
    """Extract the fields that NetworkPolicy rules need from a pod.

    The address is None for a pod that has terminated or uses the host network.
    """
    spec, status, address = pod["spec"], pod.get("status") or {}, None
    if not spec.get("hostNetwork") and status.get("phase") not in ("Succeeded", "Failed"):
        with suppress(ValueError):
            address = ip_address(status.get("podIP", "").replace("%", "!"))
    ports = (port for each in containers_of(spec) for port in each.get("ports") or ())
    named = tuple((p["name"], p["protocol"], p["containerPort"]) for p in ports if p.get("name"))
    return Peer(address, pod["metadata"]["namespace"], pod["metadata"].get("labels") or {}, named)


@frozen
class Policies:
    """The cluster state from which nftables rules for NetworkPolicies are generated.

    It consists of the policies, the pods that have an IP (``peers``), and the labels of each
    namespace.
    """

    policies: Sequence[Object]
    peers: Sequence[Peer]
    namespaces: Mapping[str, Mapping[str, str]]
    family: str = "ip"

    def rules(self, *pod_cidrs: str) -> list[str]:
        """Return the nftables commands that build a node's policy tables, one per IP family."""
        return [line for cidr in pod_cidrs for line in self._of(family_of(cidr))._table(cidr)]

    def allows(self, side: str, source: Peer, target: Peer, protocol: str, port: int) -> bool:
        """Decide one new flow by the source's "Egress" or the target's "Ingress" rules.

        A peer that is not a pod has an empty namespace.
        """
        own, other = (source, target) if side == "Egress" else (target, source)
        is_isolated = False
        for policy in self.policies:
            namespace, spec = policy["metadata"]["namespace"], policy["spec"]
            selector = {"podSelector": spec.get("podSelector")}
            if side not in spec["policyTypes"] or not self._chosen(selector, namespace, [own]):
                continue
            is_isolated = True
            for rule in spec.get(side.lower()) or ():
                peers, ports = rule.get(_SIDES[side][2]), rule.get("ports")
                if peers and not any(self._covers(peer, namespace, other) for peer in peers):
                    continue
                if not ports or any(_is_port(entry, target, protocol, port) for entry in ports):
                    return True
        return not is_isolated

    def _covers(self, entry: Object, namespace: str, peer: Peer) -> bool:
        if not (block := entry.get("ipBlock")):
            return bool(self._chosen(entry, namespace, [peer]))
        with suppress(ValueError):
            cidrs = (block["cidr"], *block.get("except", ()))
            inside, *excepted = (peer.address in ip_network(cidr, strict=False) for cidr in cidrs)
            return inside and not any(excepted)
        return False

    def _of(self, family: str) -> "Policies":
        if family == "ip":
            return evolve(self, peers=[p for p in self.peers if isinstance(p.address, IPv4Address)])
        twins = [
            evolve(p, address=IPv6Address(ipv6_counterpart(str(p.address)))) for p in self.peers
        ]
        return evolve(self, peers=twins, family=family)

    def _table(self, pod_cidr: str) -> list[str]:
        network = ip_network(pod_cidr)
        here = [each for each in self.peers if each.address in network]
        chains: dict[str, list[str]] = {}
        for side, (field, _, _) in _SIDES.items() if self.policies else ():
            own = f"{self.family} {field}"
            lines = chains[side] = ["type filter hook forward priority 0; policy drop"]
            lines += ("ct state established,related accept", f"{own} != {pod_cidr} accept")
            free = here
            for policy in (each for each in self.policies if side in each["spec"]["policyTypes"]):
                namespace, spec = policy["metadata"]["namespace"], policy["spec"]
                chosen = self._chosen({"podSelector": spec.get("podSelector")}, namespace, here)
                free = [each for each in free if each not in chosen]
                for rule in spec.get(side.lower()) or ():
                    lines += (
                        f"{match} accept" for match in self._matches(side, rule, namespace, chosen)
                    )
            # Allow known unselected pods. A pod whose IP is not in the API yet stays isolated.
            lines += (f"{match} accept" for match in _among(own, free))
        return table(f"{self.family} network-policy", chains)

    def _chosen(self, policy_peer: Object, namespace: str, peers: Sequence[Peer]) -> list[Peer]:
        names = {namespace}
        if policy_peer.get("namespaceSelector") is not None:
            fits = from_label_selector(policy_peer["namespaceSelector"]).matches
            names = {name for name, labels in self.namespaces.items() if fits(labels)}
        fits = from_label_selector(policy_peer.get("podSelector") or {}).matches
        return [each for each in peers if each.namespace in names and fits(each.labels)]

    def _matches(
        self, side: str, rule: Object, namespace: str, chosen: Sequence[Peer]
    ) -> Iterator[str]:
        *ends, field = _SIDES[side]
        own, other = (f"{self.family} {each}" for each in ends)
        whom = [] if rule.get(field) else [""]
        for policy_peer in rule.get(field) or ():
            if block := policy_peer.get("ipBlock"):
                # Python accepts any string as an IPv6 zone, so make a stored CIDR with "%" invalid.
                with suppress(ValueError):
                    cidr, *but = (
                        _BLOCKS[self.family](e.replace("%", "!"), strict=False)
                        for e in (block["cidr"], *block.get("except", ()))
                    )
                    whom.append(f"{other} {cidr}" + "".join(f" {other} != {e}" for e in but))
            else:
                whom += _among(other, self._chosen(policy_peer, namespace, self.peers))
        ports = (
            [m for each in rule.get("ports") or () for m in self._port(each)]
            if rule.get("ports")
            else [""]
        )
        return map(" ".join, product(_among(own, chosen), whom, ports))

    def _port(self, policy_port: Object) -> list[str]:
        protocol, port = policy_port.get("protocol", "TCP"), policy_port.get("port")
        match = f"meta l4proto {protocol.lower()}"
        if isinstance(port, str):
            meant = {
                f"{p.address} . {e[2]}"
                for p in self.peers
                for e in p.ports
                if e[:2] == (port, protocol)
            }
            return (
                [f"{match} {self.family} daddr . th dport {{ {', '.join(sorted(meant))} }}"]
                if meant
                else []
            )
        return [
            f"{match} th dport >= {port} th dport <= {policy_port.get('endPort', port)}"
            if port
            else match
        ]


def _is_port(entry: Object, target: Peer, protocol: str, port: int) -> bool:
    wanted = entry.get("port", 0)
    if entry.get("protocol", "TCP") != protocol:
        return False
    if isinstance(wanted, str):
        return (wanted, protocol, port) in target.ports
    return not wanted or bool(wanted <= port <= (entry.get("endPort") or wanted))


def _among(field: str, peers: Sequence[Peer]) -> list[str]:
    addresses = ", ".join(sorted({str(each.address) for each in peers}))
    return [f"{field} {{ {addresses} }}"] if peers else []
