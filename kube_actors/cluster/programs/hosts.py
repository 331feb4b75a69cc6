"""The kinds of host on a cluster's simulated network."""

from collections.abc import Callable
from random import Random

from attrs import define

from kube_actors.actor import Address
from kube_actors.api import Object, containers_of
from kube_actors.cluster.programs.names import DOMAIN, hosts_file, search_path
from kube_actors.node import hostname_of
from kube_actors.proxy import Balancer, Frontend, Route, ServiceResolver, draw_lag_s
from kube_actors.simulation.network import Endpoint, Host, Network


class ClusterHost(Host):
    """A host whose packets meet the faults of the actor at ``address``.

    Attributes:
        node: The node that it runs on, if any.
        pod: The pod whose network stack it is, if any.
        balancers: The state of load balancing, if Services are routed here.
    """

    def __init__(self, network: Network, ip: str, address: str, pod: Object | None = None) -> None:
        name = hostname_of(pod, DOMAIN, pod["spec"].get("nodeName", "")) if pod else ""
        super().__init__(network, ip, name)
        self.address, self.pod = Address(address), pod
        self.node: NodeHost | None = None
        self.searches, self.aliases = search_path(pod), hosts_file(pod, ip) if pod else {}
        self.balancers: dict[Frontend, Balancer] = {}
        network.hosts[ip] = self

    def service_route(self, frontend: Frontend) -> Route | None:
        """Return the backends of a Service's address and port, as this host sees them."""
        return self.node.services.route(frontend) if self.node else None

    def remove(self) -> None:
        """Leave the network and the node."""
        super().remove()
        if self.node:
            self.node.pods.pop(self, None)


class NodeHost(ClusterHost):
    """A node, from its boot until ``is_up`` returns False."""

    def __init__(
        self,
        network: Network,
        ip: str,
        address: str,
        services: ServiceResolver,
        is_up: Callable[[], bool],
    ) -> None:
        super().__init__(network, ip, address)
        self.node, self.services, self.is_up = self, services, is_up
        self.pods: dict[ClusterHost, Object] = {}

    def forward(self, protocol: str, port: int) -> Endpoint:
        """Return where a port of the node leads: to a pod with that ``hostPort`` or its network."""
        for host, pod in self.pods.items():
            for container in containers_of(pod["spec"]):
                for known in container.get("ports") or ():
                    if (known.get("hostPort"), known["protocol"]) == (port, protocol):
                        return host.ip, known["containerPort"]
        for host, pod in self.pods.items():
            if pod["spec"].get("hostNetwork") and host.bound(protocol, (host.ip, port)):
                return host.ip, port
        return self.ip, port

    def power_off(self) -> None:
        """Silence the node and its pods."""
        for host in list(self.pods):
            host.power_off()
        super().power_off()


@define
class _Usage:
    route: Route
    first_s: float
    last_s: float
    refresh_s: float | None = None


class ClientHost(ClusterHost):
    """The embedding program, which is on no node.

    Under steady load its routes lag like a node's, so that it sees what a rollout loses. A single
    request takes the current route, so that a test can use at once what it has waited for.
    """

    def __init__(
        self,
        network: Network,
        ip: str,
        address: str,
        current: Callable[[Frontend], Route | None],
        random: Random,
        lag_s: float,
    ) -> None:
        super().__init__(network, ip, address)
        self._current, self._random, self._lag_s = current, random, lag_s
        self._usage: dict[Frontend, _Usage] = {}

    def service_route(self, frontend: Frontend) -> Route | None:
        """Return the backends of a Service's address and port, as this host sees them."""
        if (route := self._current(frontend)) is None:
            return None
        usage, now_s = self._usage.get(frontend), self.timers.now()
        if usage is None or now_s - usage.last_s >= self._lag_s or not usage.route.backends:
            usage = self._usage[frontend] = _Usage(route, now_s, now_s)
        if usage.route != route and usage.refresh_s is None:
            is_steady = usage.last_s - usage.first_s >= self._lag_s / 2
            lag_s = draw_lag_s(self._random, self._lag_s) if is_steady else 0.0
            usage.refresh_s = usage.last_s + lag_s
        if usage.refresh_s is not None and now_s >= usage.refresh_s:
            usage.route, usage.refresh_s = route, None
        usage.last_s = now_s
        return usage.route
