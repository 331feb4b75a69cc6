"""Pod network setup, on loopback addresses or in separate network namespaces."""

import socket
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing
from functools import partial
from ipaddress import ip_address

import anyio
from anyio.abc import SocketListener, TaskGroup
from attrs import Factory

from kube_actors._base.frozen import define
from kube_actors.actor import Actor, Child, Supervisor
from kube_actors.actor.loop import run_in_thread
from kube_actors.api import stacked
from kube_actors.client import Client, objects_of
from kube_actors.cluster.addresses.claiming import (
    NO_PRIVATE_BLOCK,
    address_kind,
    claimed_plan,
    forget_network,
    stored_network,
)
from kube_actors.cluster.addresses.dns import (
    apply_with_retry,
    dns_sockets,
    pods_dns,
    run_cluster_dns,
)
from kube_actors.cluster.addresses.host_access import (
    HOST_NAMES,
    HOST_NUMBER,
    check_host_access,
    host_listeners,
)
from kube_actors.cluster.addresses.plan import SIMULATED_PLAN, AddressPlan, NoFreeBlock
from kube_actors.cluster.addresses.private import machine_networks
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.faults import Faults
from kube_actors.controllers import LOAD_BALANCER
from kube_actors.host.features import NFTABLES
from kube_actors.net.namespaces import ClusterNetwork, NodeNetwork
from kube_actors.proxy import (
    on_loopback,
    route_services,
    run_host_ports,
    run_load_balancer,
    run_simulated_load_balancer,
    try_nftables,
)
from kube_actors.proxy.dns import DnsSockets, Resolve
from kube_actors.proxy.policies import USER, Peer, run_network_policies

_API_PORT = 6443
_DNS_START_S = 30.0
_NO_POLICIES = 'NetworkPolicies are not enforced here: that needs the pod network "namespaces"'
_RIGHTS = f"""
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{name: "{USER}"}}
rules:
- {{apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch]}}
- {{apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{name: "{USER}"}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "{USER}"}}
subjects: [{{kind: User, name: "{USER}"}}]
"""


@define
class PodNetwork:
    """The pod networking of one cluster: its CIDRs, DNS sockets and network namespaces.

    ``api`` is the address at which pods reach the API. ``fabric`` is set if pods have their own
    network namespaces; ``listener`` is then the API's socket inside that network. ``suffix`` is
    appended to the names of the DNS and load balancer actors, to keep them unique when each master
    process runs its own. ``fallback_reason`` says why the network "auto" is on loopback.
    ``hosts`` maps the names under which pods reach the machine to their address. ``balances`` is
    false if the controller for LoadBalancer Services is switched off. ``address_note`` says why a
    cluster does not have the kind of addresses that it prefers.
    """

    plan: AddressPlan
    api: tuple[str, int]
    dual_stack: bool = False
    dns: DnsSockets | None = None
    fabric: ClusterNetwork | None = None
    listener: SocketListener | None = None
    nodes: dict[str, NodeNetwork] = Factory(dict)
    suffix: str = ""
    fallback_reason: str = ""
    hosts: dict[str, str] = Factory(dict)
    host_listeners: dict[int, socket.socket] = Factory(dict)
    balances: bool = True
    address_note: str = ""
    _launch_dns: Callable[[], object] = lambda: None
    _enforcing: anyio.Event = Factory(anyio.Event)
    _dns_requested: anyio.Event = Factory(anyio.Event)
    _answering: anyio.Event = Factory(anyio.Event)

    @property
    def unenforced(self) -> dict[str, str]:
        """The warnings that the API returns for resources that this network does not enforce.

        They are keyed by resource. On loopback addresses, this applies to NetworkPolicies.
        """
        return {"networkpolicies": _NO_POLICIES} if self.plan.real and not self.fabric else {}

    def plan_of(self, node: NodeSpec) -> AddressPlan:
        """Return the CIDRs from which a node and its pods get their addresses.

        A simulated node uses CIDRs that are never bound on the host.
        """
        if node.runtime == "simulated":
            return SIMULATED_PLAN.in_family(ipv6=self.plan.ipv6)
        return self.plan

    def start_services(self, tasks: TaskGroup, root: Supervisor, client: Client) -> None:
        """Start cluster DNS and the controller for LoadBalancer Services."""
        self._launch_dns = partial(tasks.start_soon, self._start_dns, root, client)
        self._launch_dns()
        if not self.balances:
            return
        if self.plan.real:
            nodes = [each.address for each in self.nodes.values()]
            balancer = partial(
                run_load_balancer, apiservers=client.transport.apiservers, nodes=nodes
            )
        else:
            balancer = partial(run_simulated_load_balancer, apiservers=client.transport.apiservers)
        root.start(Child(f"load-balancer{self.suffix}", balancer))

    def start(self, tasks: TaskGroup, root: Supervisor, client: Client, faults: Faults) -> None:
        """Start cluster DNS and the controller for LoadBalancer Services.

        With network namespaces, also enforce NetworkPolicies and apply injected network faults to
        the pods' traffic.
        """
        self.start_services(tasks, root, client)
        if self.host_listeners:
            root.start(Child("host-ports", partial(run_host_ports, listeners=self.host_listeners)))
        if self.fabric is not None:
            from kube_actors.cluster.faults import RealNetworkFaults

            tasks.start_soon(self._start_policies, root, client)
            dns = self.plan.dns_address
            links = RealNetworkFaults(faults, self.fabric, self.nodes, _API_PORT, dns)
            root.start(Child("links", links.run))

    @property
    def name_servers(self) -> tuple[str, ...]:
        """The addresses of cluster DNS for a ``resolv.conf``; none if no program can query it."""
        return pods_dns(self.dns)

    async def admit_clients(self, tasks: TaskGroup, client: Client) -> tuple[str, ...]:
        """Route Services for programs outside every node, for as long as ``tasks`` run.

        Returns the words before the command of such a program. Raises OSError.
        """
        if (fabric := self.fabric) is None:
            return ()
        router = NodeNetwork(fabric, fabric.address, self.plan.pod_cidr(0), "", fabric.number)
        await tasks.start(route_services, client, router, self.plan.services)
        return fabric.enter(fabric.number)

    @property
    def runs_dns(self) -> bool:
        """False while DNS, which no pod can query, waits for the first ``resolve``."""
        return self.dns is not None or self._dns_requested.is_set()

    async def stop_dns(self, root: Supervisor) -> None:
        """Stop the DNS actor that ``resolve`` has started, until the next ``resolve``."""
        await self._answering.wait()
        await root.stop(f"dns{self.suffix}")
        self._dns_requested, self._answering = anyio.Event(), anyio.Event()
        self._launch_dns()

    async def started(self) -> None:
        """Wait until ``start`` has created the API objects of DNS and of NetworkPolicies."""
        if self.runs_dns:
            await self._answering.wait()
        if self.fabric is not None:
            await self._enforcing.wait()

    async def resolve(self, actor: Actor, question: Resolve) -> tuple[str, ...]:
        """Send a query to the cluster DNS actor and return the records. Raises ActorError."""
        self._dns_requested.set()
        with anyio.move_on_after(_DNS_START_S):
            await self._answering.wait()
        return tuple((await actor.call("dns", question)).records)

    async def _start_dns(self, root: Supervisor, client: Client) -> None:
        if self.dns is None:
            # No pod can query DNS, so start it only on the first ``resolve``.
            await self._dns_requested.wait()
        await run_cluster_dns(
            root, client, self.plan.dns_address, self.dns, f"dns{self.suffix}", self.hosts
        )
        self._answering.set()

    async def _start_policies(self, root: Supervisor, client: Client) -> None:
        for each in objects_of(_RIGHTS):
            await apply_with_retry(client, each)
        # Every policy that restricts egress lets DNS through by these.
        dns = Peer(ip_address(self.plan.dns_address), "kube-system", {"k8s-app": "kube-dns"})
        known = partial(run_network_policies, nodes=list(self.nodes.values()), others=(dns,))
        root.start(
            Child("network-policies", partial(known, apiservers=client.transport.apiservers))
        )
        self._enforcing.set()


@asynccontextmanager
async def open_pod_network(
    config: ClusterConfig, seed: int, api: tuple[str, int]
) -> AsyncIterator[PodNetwork]:
    """Set up the pod network for the cluster's lifetime. Raises InvalidConfig, NoFreeBlock."""
    if config.allow_host_ports:
        check_host_access(config)
    async with AsyncExitStack() as stack:
        wiring = await _choose_network(config, seed, api, stack)
        wiring.balances = config.runs_controller(LOAD_BALANCER)
        if config.allow_host_ports:
            await _open_host_ports(wiring, config.allow_host_ports, stack)
        make = partial(wiring.fabric.socket, wiring.fabric.number) if wiring.fabric else None
        wiring.dns = stack.enter_context(dns_sockets(wiring.plan, make, wanted=config.dns))
        yield wiring


async def _open_host_ports(wiring: PodNetwork, ports: Sequence[int], stack: AsyncExitStack) -> None:
    address = "127.0.0.1"
    if (fabric := wiring.fabric) is not None:
        address = wiring.plan.node_address(HOST_NUMBER)
        await fabric.run(fabric.number, f"ip address add {address} dev lo")
        wiring.host_listeners = stack.enter_context(host_listeners(fabric, address, ports))
    wiring.hosts = dict.fromkeys(HOST_NAMES, address)


async def _choose_network(
    config: ClusterConfig, seed: int, api: tuple[str, int], stack: AsyncExitStack
) -> PodNetwork:
    """Build the configured network. "auto" tries namespaces, since only that shows they work."""
    wanted, reason = config.pod_network, ""
    if wanted == "auto" and not config.fits_namespaces:
        wanted, reason = "loopback", "namespaces are for isolated process and oci nodes"
    elif wanted == "auto" and config.ip_family != "ipv4":
        wanted = "namespaces"
    elif wanted == "auto" and (stored := stored_network(config.data_dir)):
        wanted, reason = stored, "the data directory was made with it"
    if wanted != "loopback":
        async with AsyncExitStack() as attempt:
            kind = address_kind(config)
            try:
                used = await machine_networks() if kind == "private" else set()
                plan = attempt.enter_context(claimed_plan(config, seed, kind, used))
                note = _address_note(config, plan)
                wiring = PodNetwork(plan, api, config.dual_stack, address_note=note)
                await _build(wiring, config, attempt)
            except NoFreeBlock:
                raise
            except OSError as error:
                lack = await run_in_thread(NFTABLES.lack)
                reason = str(lack._replace(reason=str(error)) if lack else error)
            else:
                stack.push_async_exit(attempt.pop_all())
                return wiring
        if wanted != "auto":
            raise InvalidConfig(f'{reason}; the pod network "loopback" needs nothing')
        forget_network(config.data_dir)
    plan = stack.enter_context(claimed_plan(config, seed, "loopback"))
    return PodNetwork(plan, api, config.dual_stack, fallback_reason=reason)


def _address_note(config: ClusterConfig, plan: AddressPlan) -> str:
    kind = "reserved" if plan.pods_from.startswith("240.") else "private"
    if config.pod_network in ("private", "reserved") and config.pod_network != kind:
        return f"{config.data_dir} keeps its {kind} addresses; use an empty data directory"
    if config.prefer_private is None or kind == "private":
        return ""
    mention = config.prefer_private.reserved_mention
    override = "in chaos run, --pod-network private overrides that"
    reason = f"the input names {mention}; {override}" if mention else NO_PRIVATE_BLOCK
    return f"pods have addresses in 240.0.0.0/8, which are not private, because {reason}"


async def _build(wiring: PodNetwork, config: ClusterConfig, stack: AsyncExitStack) -> None:
    plan = wiring.plan
    wiring.fabric = fabric = stack.enter_context(
        closing(ClusterNetwork(plan.node_address(0), dual_stack=config.dual_stack))
    )
    own = (
        f"address add {each} dev lo"
        for each in (*stacked(fabric.address, config.dual_stack), plan.dns_address)
    )
    await fabric.run(fabric.number, "ip -batch -", ("link set lo up", *own))
    balancers = on_loopback(plan.services)
    for number, spec in enumerate(config.nodes, 1):
        if spec.runtime != "simulated":
            node = NodeNetwork(fabric, plan.node_address(number), plan.pod_cidr(number), balancers)
            await wiring.nodes.setdefault(spec.name, node).open()
    await try_nftables(next(iter(wiring.nodes.values())))
    # The whole block, so that no connection to an unassigned address leaves the machine.
    fabric.route(plan.block, fabric.number)
    fabric.route_services(plan.services, [node.number for node in wiring.nodes.values()])
    api_socket = stack.enter_context(fabric.socket(fabric.number, socket.SOCK_STREAM))
    wiring.api = (fabric.address, _API_PORT)
    api_socket.bind(wiring.api)
    api_socket.listen(1024)
    wiring.listener = await stack.enter_async_context(await SocketListener.from_socket(api_socket))
