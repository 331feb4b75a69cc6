"""Puts a cluster's masters, nodes, pods and embedding program on one simulated network."""

import math
import sys
from collections.abc import Callable, Mapping
from functools import partial
from ipaddress import ip_network
from itertools import cycle
from pathlib import Path
from random import Random
from typing import Final

from anyio.abc import TaskGroup

from kube_actors.actor import Actor, ActorSystem, Address, MemoryNetwork
from kube_actors.api import Object, containers_of, ipv6_counterpart
from kube_actors.apiserver import http
from kube_actors.cluster.addresses import PodNetwork
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.faults import Faults, PodFileFaults
from kube_actors.cluster.load_balancer import PINNED_MASTER, ApiLoadBalancer
from kube_actors.cluster.programs.fabric import API_PORT, ClusterFabric
from kube_actors.cluster.programs.faults.dns import DnsFaults
from kube_actors.cluster.programs.faults.traffic import TrafficFaults
from kube_actors.cluster.programs.hosts import ClientHost, ClusterHost, NodeHost
from kube_actors.cluster.programs.names import search_path
from kube_actors.cluster.programs.objects import NetworkObjects
from kube_actors.node.images import PythonImage
from kube_actors.node.runtimes import Properties
from kube_actors.node.runtimes.programs import HttpClient, Program, Programs, Storage
from kube_actors.proxy import ServiceResolver
from kube_actors.simulation.network import Host, Listener, Network, Stream, connect, listen

_MASTERS, _CLIENT = "10.2.0.", "10.2.1.1"
_HOST_NETWORK: Final = "10.3.0.0/16"
"""A pod on its node's network has a stack of its own here, to which the node forwards."""
_POD_LIMITS: Final = http.Limits(
    headers_max=1000,
    behind_bytes_max=sys.maxsize,
    lingering_bytes_max=sys.maxsize,
    lingering_timeout_s=30.0,
    idle_timeout_s=math.inf,
    head_timeout_s=math.inf,
    body_timeout_s=math.inf,
    send_timeout_s=math.inf,
)


class ProgramWiring:
    """The simulated network of one run of a cluster. It serves the API there, in ``tasks``.

    Attributes:
        programs: What the runtimes of the simulated nodes share.
        client_host: The host of the embedding program, whose actor is ``embedder``.
        http: The client behind ``Cluster.http``.
        refusals: The connections that went to scripted containers.
    """

    def __init__(
        self,
        by_image: Mapping[str, Program | PythonImage],
        config: ClusterConfig,
        addresses: PodNetwork,
        *,
        system: ActorSystem,
        embedder: Actor,
        faults: Faults,
        app: ApiLoadBalancer,
        tasks: TaskGroup,
        directory: Path,
        properties: Properties,
    ) -> None:
        assert isinstance(system.network, MemoryNetwork)
        # Loaded now, because on first use it would be loaded in a thread, and only once.
        assert http.as_request is not None
        self._system, self._faults, self._app, self._tasks = system, faults, app, tasks
        self._lag_s = config.timings.endpoint_lag_s
        self._in_family: Callable[[str], str] = ipv6_counterpart if addresses.plan.ipv6 else str
        self._spare_ips = cycle(map(str, ip_network(_HOST_NETWORK).hosts()))
        numbers, random = range(1, config.masters + 1), Random(f"{system.seed}/network")
        objects = NetworkObjects([f"master/{number}" for number in numbers], faults.machines)
        pod_cidrs = {
            addresses.plan_of(spec).node_address(number): addresses.plan_of(spec).pod_cidr(number)
            for number, spec in enumerate(config.nodes, 1)
            if spec.runtime == "simulated"
        }
        chance = Random(f"{system.seed}/pod-faults")
        dns = DnsFaults(faults, system.network, chance)
        fabric = ClusterFabric(
            addresses.plan,
            pod_cidrs,
            objects,
            system.network,
            self._running_masters,
            random,
            dns,
            lambda image: self.programs.of(image) is not None,
        )
        self.refusals, self.packets = fabric.refusals, fabric.packets
        self.flows = fabric.flows
        self._network = Network(
            system.timers, fabric, TrafficFaults(faults, system.network, chance)
        )
        self._masters = {host.address: host for host in map(self._add_master, numbers)}
        self.client_host = ClientHost(
            self._network,
            self._in_family(_CLIENT),
            embedder.address,
            lambda frontend: objects.routes().get(frontend),
            random,
            self._lag_s,
        )
        self.http = HttpClient.of_embedder(self.client_host)
        self.programs = Programs(
            by_image,
            self._serve_pod_connection,
            tuple(self._masters),
            Storage(directory),
            properties,
            file_faults=partial(PodFileFaults, lambda: faults.active, chance),
            clock_offset_s=faults.clocks.offset_s,
        )
        real = {spec.name for spec in config.nodes if spec.runtime != "simulated"}
        faults.connect_programs(
            lambda pod: self.serves(pod) and pod["spec"].get("nodeName") not in real
        )

    # The API.

    def _add_master(self, number: int) -> ClusterHost:
        ip = self._in_family(f"{_MASTERS}{number}")
        host = ClusterHost(self._network, ip, f"apiserver/{number}")
        self._tasks.start_soon(
            self._serve_api, number, listen(host, API_PORT, ip="::", plaintext=True)
        )
        return host

    def _running_masters(self) -> list[ClusterHost]:
        return [self._masters[Address(f"apiserver/{number}")] for number in self._app.masters()]

    async def _serve_api(self, number: int, listener: Listener) -> None:
        while True:
            stream = await listener.accept()
            peer = stream.socket.peer
            # A pod stays with the master that it could reach; the embedder reaches them all.
            is_embedder = peer and peer[0] == self.client_host.ip
            endpoint = http.Endpoint(
                scheme="https",
                client=peer,
                server=stream.socket.local,
                extensions={} if is_embedder else {PINNED_MASTER: {"number": number}},
            )
            serve = partial(http.serve_connection, self._app, stream, endpoint=endpoint)
            self._tasks.start_soon(serve)

    # Nodes and pods.

    def add_node(self, spec: NodeSpec, ip: str, actor: Actor) -> NodeHost:
        """Put a node on the network. It falls silent as soon as its actor is killed."""
        zone = spec.labels.get("topology.kubernetes.io/zone", "")
        random, port = Random(actor.random.getrandbits(64)), self._system.ports.get(actor.address)
        services = ServiceResolver(spec.name, random, address=ip, zone=zone, lag_s=self._lag_s)
        return NodeHost(
            self._network, ip, actor.address, services, lambda: port is not None and not port.closed
        )

    def outside_host(self, address: str) -> Host:
        """Add a client that is on no node and dials pods directly, as a load balancer does."""
        ip = self._in_family(next(self._spare_ips))
        return ClientHost(self._network, ip, address, lambda frontend: None, Random(0), 0.0)

    def add_client(self, address: str, namespace: str) -> Host:
        """Add a client that is on no node, and finds Services as a pod of ``namespace`` does."""
        ip, route = self._in_family(next(self._spare_ips)), self.client_host.service_route
        host = ClientHost(
            self._network, ip, address, route, Random(f"{self._system.seed}/{ip}"), 0.0
        )
        host.searches = search_path({"metadata": {"namespace": namespace}, "spec": {}})
        return host

    def add_pod(self, node: NodeHost, pod: Object, ip: str, address: str) -> Host:
        """Put a pod on the network; ``address`` is that of its actor."""
        if pod["spec"].get("hostNetwork"):
            ip = self._in_family(next(self._spare_ips))
        host = ClusterHost(self._network, ip, address, pod)
        host.node, node.pods[host] = node, pod
        node.services.catch_up()
        self._faults.pod_started(pod)
        return host

    async def _serve_pod_connection(
        self, app: http.AsgiApp, stream: Stream, opened: Callable[[Callable[[], None]], None]
    ) -> None:
        assert stream.socket.peer is not None
        (ip, port), scheme = stream.socket.peer, "http"
        peer = self._network.hosts.get(ip)
        if isinstance(peer, ClusterHost) and peer.pod is None:
            ip, scheme = "127.0.0.1", "https" if peer.address in self._masters else "http"
        await http.serve_connection(
            app,
            stream,
            endpoint=http.Endpoint(scheme=scheme, client=(ip, port), server=stream.socket.local),
            limits=_POD_LIMITS,
            opened=lambda connection: opened(connection.close),
        )

    # The interface CoroutinePods.

    def serves(self, pod: Object) -> bool:
        """Check whether one of a pod's containers has an image that maps to a program."""
        images = (container.get("image", "") for container in containers_of(pod["spec"]))
        return any(self.programs.of(image) is not None for image in images)

    async def connect(self, actor: Actor, ip: str, port: int) -> Stream:
        """Connect from an API server to a pod. Raises OSError."""
        return await connect(self._masters[actor.address], ip, port)
