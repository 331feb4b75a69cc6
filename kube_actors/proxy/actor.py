"""The kube-proxy actor of a node, which also allocates the IP addresses of the node's pods.

It handles the kubelet's ``AssignAddress`` requests from the node's pod CIDR. It also watches
Services and EndpointSlices, and keeps one listening socket (a "frontend") open for each Service
address and port. On simulated nodes, whose addresses are not real, ``bind`` is false: the actor
then only assigns addresses and watches nothing. After a restart it first recovers the earlier
assignments, so that no address is assigned twice.
"""

import socket
from collections.abc import Sequence
from functools import partial

import anyio
import attrs
from anyio.abc import TaskGroup

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor, ActorError, Address, Delivery, Metrics, ReadMetrics
from kube_actors.api import StatusError, stacked
from kube_actors.client import (
    REQUEST_MEANINGS,
    AddressAssigned,
    AssignAddress,
    Client,
    EventRecorder,
    NoAddress,
    ReleaseAddress,
)
from kube_actors.net.namespaces import NodeNetwork, socket_family
from kube_actors.proxy.addresses import AddressesExhausted, PodAddresses
from kube_actors.proxy.frontends import Frontends, report_bind_failure
from kube_actors.proxy.health import HealthPorts
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.nftables import Nftables
from kube_actors.proxy.table import RoutingTable

USER = "system:kube-proxy"
GROUPS = ("system:authenticated",)
NODE_GROUPS = ("system:nodes", "system:authenticated")
_SYNC = "kubeproxy_sync_proxy_rules_duration_seconds"
MEANINGS = {
    _SYNC: "Time taken to sync the proxy's listeners and rules after a Service change.",
    **REQUEST_MEANINGS,
}
SYNC_SECONDS = tuple(0.001 * 2**power for power in range(15))


@frozen
class ProxyConfig:
    """The settings of one node's Service proxy.

    Node ports are opened at ``node_address``, or not at all if that is "". A failed bind is retried
    every ``rebind_s`` seconds. If the node has a network namespace of its own (``network``), the
    proxy opens no Service sockets, and the kernel forwards the traffic by nftables rules.
    """

    node: str
    pod_cidr: str
    apiservers: Sequence[Address]
    node_address: str = ""
    bind: bool = True
    rebind_s: float = 5.0
    limits: Limits = attrs.field(factory=Limits)
    network: NodeNetwork | None = None


async def run_proxy(actor: Actor, config: ProxyConfig) -> None:
    """Run one node's proxy, which assigns pod IPs and forwards Service traffic; never returns.

    The actor may be suspended while it is idle.
    """
    await _Proxy(actor, config).run()


class _Proxy:
    def __init__(self, actor: Actor, config: ProxyConfig) -> None:
        self._actor = actor
        self._config = config
        self._addresses = PodAddresses(config.pod_cidr)
        self._metrics = Metrics(MEANINGS)

    def _client(self, user: str, groups: tuple[str, ...]) -> Client:
        apiservers = self._config.apiservers
        return Client(self._actor, apiservers, user=user, groups=groups, metrics=self._metrics)

    async def run(self) -> None:
        await self._recover()
        if self._config.bind:
            self._actor.spawn(self._serve_services)
        while True:
            self._answer(await self._actor.receive())

    async def _recover(self) -> None:
        """Recover the previous proxy's assignments, so that no address is assigned twice.

        The pods are listed with the node's identity, because kube-proxy may not read pods.
        """
        node = self._config.node
        client = self._client(f"system:node:{node}", NODE_GROUPS)
        while True:
            try:
                pods = await client.list("pods", field_selector=f"spec.nodeName={node}")
            except StatusError, ActorError:
                await anyio.sleep(self._actor.random.uniform(0.05, 0.2))
                continue
            for pod in pods.get("items") or ():
                address = (pod.get("status") or {}).get("podIP")
                if address and pod["status"].get("phase") not in ("Succeeded", "Failed"):
                    self._addresses.remember(pod["metadata"]["uid"], address)
            self._addresses.skip()
            return

    def _answer(self, delivery: Delivery) -> None:
        match delivery.message:
            case AssignAddress(pod_uid=uid):
                try:
                    delivery.reply(AddressAssigned(ip=self._addresses.assign(uid)))
                except AddressesExhausted as error:
                    delivery.fail(NoAddress(cidr=error.cidr))
            case ReleaseAddress(pod_uid=uid):
                self._addresses.release(uid)
            case ReadMetrics():
                delivery.reply(self._metrics.message())

    async def _serve_services(self) -> None:
        config, client = self._config, self._client(USER, GROUPS)
        kernel = Nftables(config.network) if config.network else None
        table = RoutingTable(client, config.node, config.node_address, apart=bool(kernel))
        events = EventRecorder(client, "kube-proxy", self._actor.clock)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(events.run)
            await table.start(tasks)
            frontends = Frontends(
                tasks,
                self._actor.random,
                self._actor.clock.monotonic,
                partial(report_bind_failure, events),
                self._config.limits,
            )
            tasks.start_soon(self._rebind, frontends)
            health = self._health_ports(tasks)
            while True:
                for each in health:
                    each.apply(table.health())
                began_s = self._actor.clock.monotonic()
                if kernel is None:
                    frontends.apply(table.routes())
                else:
                    await kernel.apply(table.routes())
                took_s = self._actor.clock.monotonic() - began_s
                self._metrics.histogram(_SYNC, (), SYNC_SECONDS).observe(took_s)
                await table.changed()

    def _health_ports(self, tasks: TaskGroup) -> list[HealthPorts]:
        address, network = self._config.node_address, self._config.network
        if network is None:
            return [HealthPorts(tasks, address, socket.socket)] if address else []
        make = partial(network.fabric.socket, network.number, socket.SOCK_STREAM)
        return [
            HealthPorts(tasks, each, partial(make, socket_family(each)))
            for each in stacked(address, network.fabric.dual_stack)
        ]

    async def _rebind(self, frontends: Frontends) -> None:
        while True:
            await frontends.wait_for_failure()
            await anyio.sleep(self._config.rebind_s)
            frontends.retry_failed()
