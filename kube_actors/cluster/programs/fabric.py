"""What lies between a cluster's simulated hosts: DNS, Services, NetworkPolicies and faults."""

import errno
import socket
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from ipaddress import ip_address, ip_network
from random import Random
from typing import Final

from attrs import evolve

from kube_actors.actor import MemoryNetwork
from kube_actors.api import Object, ipv6_counterpart, untwinned, with_port
from kube_actors.cluster.addresses import AddressPlan
from kube_actors.cluster.programs.faults.dns import DnsFaults
from kube_actors.cluster.programs.hosts import ClientHost, ClusterHost, NodeHost
from kube_actors.cluster.programs.names import Names
from kube_actors.cluster.programs.objects import NetworkObjects
from kube_actors.cluster.programs.refusals import Refusals, owner_of_port
from kube_actors.proxy import Balancer, Frontend, Route
from kube_actors.proxy.policies import Peer
from kube_actors.simulation.network import Endpoint, Fabric, Host, OutsideAddress

API_PORT: Final = 443
LATENCY_S: Final = 0.0005
_MASTER_PORT: Final = 6443
_CLOSED_PORT: Final = 0


class ClusterFabric(Fabric):
    """The ``Fabric`` of a cluster. All of its hosts are ``ClusterHost``s.

    ``pod_cidrs`` has the pod CIDR of each simulated node, by the node's IP address. ``masters``
    returns the hosts of the running API servers, the healthiest first. ``runs`` says whether an
    image has a program.
    """

    def __init__(
        self,
        plan: AddressPlan,
        pod_cidrs: Mapping[str, str],
        objects: NetworkObjects,
        links: MemoryNetwork,
        masters: Callable[[], Sequence[ClusterHost]],
        random: Random,
        dns_faults: DnsFaults,
        runs: Callable[[str], bool],
    ) -> None:
        self.refusals, self._runs = Refusals(), runs
        self._dns_faults = dns_faults
        self.packets = Counter[tuple[str, str]]()
        """The number of packets so far, by the IP addresses of their source and destination."""
        self.flows = Counter[tuple[str, str]]()
        """The number of flows so far, by the IP addresses of their first packet."""
        self._objects, self._links, self._masters, self._random = objects, links, masters, random
        self._names = Names(objects, plan.dns_address)
        self._api, self._services = (plan.api_address, API_PORT), ip_network(plan.services)
        self._is_ipv6 = plan.ipv6
        self._blocks = {node: ip_network(cidr) for node, cidr in pod_cidrs.items()}
        self._dns = Peer(
            ip_address(plan.dns_address),
            "kube-system",
            {"k8s-app": "kube-dns"},
            (("dns", "UDP", 53),),
        )

    def resolve(self, source: Host, name: str) -> list[str]:
        """Return the addresses of a host name, shuffled as CoreDNS does."""
        assert isinstance(source, ClusterHost)
        if name in source.aliases:
            return list(source.aliases[name])
        policies = self._objects.policies()
        if policies and not policies.allows("Egress", self._peer(source), self._dns, "UDP", 53):
            text = f"{name} cannot be resolved: no NetworkPolicy allows this pod's egress to DNS"
            raise socket.gaierror(socket.EAI_AGAIN, text)
        if wrong := self._dns_faults.answer(source.address, name, source.searches):
            return wrong
        addresses = self._names.resolve(name, source.searches)
        self._random.shuffle(addresses)
        return addresses

    def share_kernel(self, one: Host, other: Host) -> bool:
        """Check whether two hosts are on one node."""
        assert isinstance(one, ClusterHost)
        assert isinstance(other, ClusterHost)
        return one.node is other.node

    def delay_s(self, source: Host, target: Host) -> float | None:
        """Return the seconds that one packet takes, or None if it is lost."""
        assert isinstance(source, ClusterHost)
        assert isinstance(target, ClusterHost)
        # A node is down before its tasks are cancelled, so the sockets that they close are silent.
        if (source.node and not source.node.is_up()) or (target.node and not target.node.is_up()):
            return None
        self.packets[source.ip, target.ip] += 1
        added_s = self._links.transit_s(source.address, target.address)
        return None if added_s is None else LATENCY_S + added_s

    def route(self, source: Host, protocol: str, to: Endpoint) -> Endpoint | None:
        """Return where a new flow really goes. None drops its packet, and an OSError refuses it."""
        assert isinstance(source, ClusterHost)
        if to == self._api:
            self.flows[source.ip, to[0]] += 1
            return self._route_to_api(source, protocol)
        hosts, frontend = source.network.hosts, Frontend(*to, protocol)
        dialled = hosts.get(self._primary(to[0]))
        proxy = dialled if isinstance(dialled, NodeHost) else source.node or source
        if route := proxy.service_route(frontend):
            if proxy is dialled and self.delay_s(source, proxy) is None:
                return None
            to = self._balance(proxy, frontend, route, source)
        elif dialled is None and frontend in self._objects.routes():
            return None  # The node has not heard of this Service yet.
        to = self._primary(to[0]), to[1]
        if isinstance(node := hosts.get(to[0]), NodeHost):
            to = node.forward(protocol, to[1])
        if not isinstance(target := hosts.get(to[0]), ClusterHost):
            self._note_scripted(source, self._objects.pod_at(to[0]), to[1])
            return self._route_to_absent(source, protocol, to)
        if not self._is_allowed(source, target, protocol, to[1]):
            return None
        self.flows[source.ip, target.ip] += 1
        return to

    def note_refusal(self, source: Host, to: Endpoint) -> None:
        """Record the refusal if the port is that of a scripted container beside a program."""
        target = source.find(to[0])
        if isinstance(target, ClusterHost) and target.pod and owner_of_port(target.pod, to[1]):
            self._note_scripted(source, target.pod, to[1])

    def _note_scripted(self, source: Host, pod: Object | None, port: int) -> None:
        assert isinstance(source, ClusterHost)
        if pod and (source.pod or isinstance(source, ClientHost)):
            owner = owner_of_port(pod, port)
            images = [each["image"] for each in ([owner] if owner else pod["spec"]["containers"])]
            if not any(map(self._runs, images)):
                self.refusals.add(source.pod, images[0], port)

    def _primary(self, ip: str) -> str:
        """Convert a host's second address, in a dual-stack cluster, to its first."""
        if ":" in ip and not self._is_ipv6 and ipv6_counterpart(untwinned(ip)) == ip:
            return untwinned(ip)
        return ip

    def _balance(self, proxy: ClusterHost, at: Frontend, route: Route, source: Host) -> Endpoint:
        if not route.backends:
            text = f"Service {route.service} has no ready endpoints"
            raise ConnectionRefusedError(errno.ECONNREFUSED, text)
        if at not in proxy.balancers:
            proxy.balancers[at] = Balancer(self._random)
        balancer, now_s = proxy.balancers[at], source.timers.now()
        backend = balancer.order(route, source.ip, now_s)[0]
        balancer.used(route, source.ip, backend, now_s)
        return backend

    def _route_to_api(self, source: ClusterHost, protocol: str) -> Endpoint | None:
        if not (masters := self._masters()):
            raise ConnectionRefusedError(errno.ECONNREFUSED, "no API server is running")
        for master in masters:
            # Policies name the Service's port or the usual one behind it, by their network plugin.
            ports = (API_PORT, _MASTER_PORT)
            is_allowed = any(self._is_allowed(source, master, protocol, port) for port in ports)
            if is_allowed and not self._links.is_cut(source.address, master.address):
                return master.ip, API_PORT
        return None

    def _route_to_absent(self, source: Host, protocol: str, to: Endpoint) -> Endpoint:
        """Route to an address that no host has: a node refuses for its pods, unless it is down."""
        ip = ip_address(to[0])
        for node, block in self._blocks.items():
            if ip in block or node == to[0]:
                # A UDP flow would keep its route to the node, and never find a new pod.
                refuses = protocol == "TCP" and node in source.network.hosts
                return (node, _CLOSED_PORT) if refuses else to
        if to[0] in self._dns_faults.invented:
            return to
        if ip in self._services:
            text = f"no Service has the address and port {with_port(*to)}"
            raise ConnectionRefusedError(errno.ECONNREFUSED, text)
        text = f"{with_port(*to)} is outside the simulated cluster"
        raise OutsideAddress(errno.ECONNREFUSED, text)

    def _is_allowed(
        self, source: ClusterHost, target: ClusterHost, protocol: str, port: int
    ) -> bool:
        policies = self._objects.policies()
        if policies is None or source is target or isinstance(source, ClientHost):
            return True
        ends = self._peer(source), self._peer(target)
        if source.node is target.node and not all(end.namespace for end in ends):
            return True  # No policy separates a pod from its own node.
        return all(policies.allows(side, *ends, protocol, port) for side in ("Egress", "Ingress"))

    def _peer(self, host: ClusterHost) -> Peer:
        if host.pod is None or host.pod["spec"].get("hostNetwork"):
            return Peer(ip_address((host.node or host).ip), "", {})
        return evolve(self._objects.peer(host.pod), address=ip_address(host.ip))
