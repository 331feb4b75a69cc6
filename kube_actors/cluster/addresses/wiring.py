"""What a cluster has for its pods' traffic, on loopback addresses or in a network of its own."""

import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from functools import partial
from ipaddress import IPv4Address
from itertools import permutations

import anyio
from anyio.abc import SocketListener, TaskGroup
from attrs import Factory, define

from kube_actors.actor import Actor, Child, Supervisor
from kube_actors.client import Client, objects_of
from kube_actors.cluster.addresses.claiming import claimed_plan
from kube_actors.cluster.addresses.dns import dns_sockets, insist, run_cluster_dns
from kube_actors.cluster.addresses.plan import AddressPlan
from kube_actors.cluster.config import ClusterConfig, InvalidConfig
from kube_actors.cluster.faults import Faults
from kube_actors.dns import DnsSockets
from kube_actors.network import Fabric, NodeNetwork
from kube_actors.proxy import run_load_balancer
from kube_actors.proxy.policies import USER, Peer, run_network_policies

_API_PORT = 6443
_NO_POLICIES = 'NetworkPolicies are not enforced here: that takes the pod network "namespaces"'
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
class Wiring:
    """``api`` is where pods find the API, at the ``listener`` if there is a ``fabric``."""

    plan: AddressPlan
    api: tuple[str, int]
    dns: DnsSockets | None = None
    fabric: Fabric | None = None
    listener: SocketListener | None = None
    nodes: dict[str, NodeNetwork] = Factory(dict)

    @property
    def unenforced(self) -> dict[str, str]:
        """What the API is to warn of, where there is traffic at all."""
        return {"networkpolicies": _NO_POLICIES} if self.plan.real and not self.fabric else {}

    def start(self, tasks: TaskGroup, root: Supervisor, client: Client, faults: Faults) -> None:
        """Start who answers names, lets this machine in and keeps pods apart."""
        if self.dns is not None:
            tasks.start_soon(run_cluster_dns, root, client, self.dns)
        if self.plan.real:
            nodes = [each.address for each in self.nodes.values()]
            balancer = partial(run_load_balancer, apiservers=client.door.apiservers, nodes=nodes)
            root.start(Child("load-balancer", balancer))
        if self.fabric is not None:
            tasks.start_soon(self._start_policies, root, client)
            root.start(Child("links", partial(self._follow, self.fabric, faults)))

    async def _start_policies(self, root: Supervisor, client: Client) -> None:
        for each in objects_of(_RIGHTS):
            await insist(client, each)
        # Every policy that restricts egress lets DNS through by these.
        dns = Peer(IPv4Address(self.plan.dns_address), "kube-system", {"k8s-app": "kube-dns"})
        known = partial(run_network_policies, nodes=list(self.nodes.values()), others=(dns,))
        root.start(Child("network-policies", partial(known, apiservers=client.door.apiservers)))

    async def _follow(self, fabric: Fabric, faults: Faults, actor: Actor) -> None:
        while True:
            changed = anyio.Event()
            faults.links_changed = changed.set
            pairs = permutations(self.nodes.items(), 2)
            losses = {
                (a.link, b.link): faults.loss(f"node/{m}", f"node/{n}") for (m, a), (n, b) in pairs
            }
            await fabric.disturb({links: loss for links, loss in losses.items() if loss})
            await changed.wait()


@asynccontextmanager
async def wired(config: ClusterConfig, seed: int, api: tuple[str, int]) -> AsyncIterator[Wiring]:
    """Hold it for as long as the cluster lives. Raises InvalidConfig, NoFreeBlock."""
    async with AsyncExitStack() as stack:
        wiring = Wiring(stack.enter_context(claimed_plan(config, seed)), api)
        try:
            if config.pod_network == "namespaces":
                await _build(wiring, config, stack)
        except OSError as error:
            raise InvalidConfig(f'{error}; the pod network "loopback" needs nothing') from None
        wiring.dns = stack.enter_context(dns_sockets(wiring.plan, wiring.fabric, wanted=config.dns))
        yield wiring


async def _build(wiring: Wiring, config: ClusterConfig, stack: AsyncExitStack) -> None:
    plan = wiring.plan
    wiring.fabric = fabric = stack.enter_context(closing(Fabric(plan.node_address(0))))
    own = (f"address add {each}/32 dev lo" for each in (fabric.address, plan.dns_address))
    await fabric.run(fabric.number, "ip -batch -", ("link set lo up", *own))
    for number, spec in enumerate(config.nodes, 1):
        if spec.runtime != "simulated":
            node = NodeNetwork(fabric, plan.node_address(number), plan.pod_cidr(number))
            await wiring.nodes.setdefault(spec.name, node).open()
    fabric.route(plan.nodes, fabric.number)
    fabric.route(plan.services, next(iter(wiring.nodes.values())).number)
    door = stack.enter_context(fabric.socket(fabric.number, socket.SOCK_STREAM))
    wiring.api = (fabric.address, _API_PORT)
    door.bind(wiring.api)
    door.listen(1024)
    wiring.listener = await stack.enter_async_context(await SocketListener.from_socket(door))
