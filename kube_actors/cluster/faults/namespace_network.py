"""The actor that keeps the namespace network's packet rules in step with the active faults."""

from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack

import anyio
from anyio.abc import TaskGroup, TaskStatus

from kube_actors.actor import Actor
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.injector import Injector
from kube_actors.cluster.faults.machines import cached, owners
from kube_actors.cluster.faults.packets import CLIENT, Endpoint, RealLinks
from kube_actors.faults import Delay, Partition
from kube_actors.host import links_changed, real_time_only
from kube_actors.net.namespaces import (
    ClusterNetwork,
    Interceptor,
    NodeNetwork,
    PacketRule,
    forward_delayed,
)

_Namespace = tuple[int, str]
"""A namespace's number, which is reused, and the links that lead to it, which are not."""
_RULES_S_MAX = 30.0
_DNAT_INBOUND_MATCH = 'iifname "eth0" ct status dnat ct direction original'


class RealNetworkFaults:
    """Applies network faults to the traffic of real pods and their nodes."""

    def __init__(
        self,
        faults: Injector,
        fabric: ClusterNetwork,
        nodes: Mapping[str, NodeNetwork],
        api_port: int,
        dns_address: str,
    ) -> None:
        self._faults, self._cluster_network, self._nodes = faults, fabric, nodes
        self._api_port = api_port
        self._on_router = (Endpoint(dns_address, owners("dns")), Endpoint(fabric.address, CLIENT))
        self._changed, self._applied = anyio.Event(), anyio.Event()
        self._interceptors: dict[_Namespace, tuple[Interceptor, anyio.CancelScope]] = {}
        self._applied_state: tuple[list[int], frozenset[str]] = ([], frozenset())
        faults.links_changed, faults.await_links = self._wake, self._await_rules
        for node in nodes.values():
            node.on_attach, node.on_detach = self._pod_attached, self._wake

    def _wake(self) -> None:
        self._changed.set()

    def _active(self) -> list[FaultHandle]:
        return [handle for handle in self._faults.active if handle.fault.spec.group == "network"]

    async def _pod_attached(self, name: str) -> None:
        """Hold a new pod back until the faults that cover it are in place."""
        if not self._active():
            return
        for entry in cached(self._faults.machines, "pods"):
            if f"{entry.namespace}/{entry.name}" == name:
                self._faults.pod_started(entry.decode())
        await self._await_rules()

    async def _await_rules(self) -> None:
        self._wake()
        with anyio.move_on_after(_RULES_S_MAX):
            await self._applied.wait()

    async def run(self, actor: Actor) -> None:
        """Update the rules after each change of the faults or the pods, until cancelled."""
        links = RealLinks(actor.random)
        async with anyio.create_task_group() as tasks, AsyncExitStack() as holds:
            for key in self._interceptors.keys() & self._namespaces():
                await tasks.start(self._intercept, key)  # An earlier run has left rules there.
            while True:
                applied = self._applied
                self._changed, self._applied = anyio.Event(), anyio.Event()
                links.update(self._active())
                if self._active() or self._interceptors:
                    for key, rules in self._rules(links):
                        await self._apply(tasks, key, rules)
                    for key in self._interceptors.keys() - self._namespaces():
                        self._interceptors.pop(key)[1].cancel()
                await self._update_skipped_time(holds)
                applied.set()
                await self._changed.wait()

    async def _update_skipped_time(self, holds: AsyncExitStack) -> None:
        """Say what the links do now, since the kernel retransmits on the machine's clock."""
        active, off = self._active(), self._faults.powered_off
        if (state := ([handle.id for handle in active], off)) == self._applied_state:
            return
        self._applied_state = state
        await holds.aclose()
        if not all(isinstance(handle.fault, Partition | Delay) for handle in active):
            holds.enter_context(real_time_only("a network fault makes TCP retransmit at random"))
        links_changed(is_cut=bool(off) or any(h.effect.link and h.effect.link.cut for h in active))

    def _namespaces(self) -> set[_Namespace]:
        nodes = self._nodes.values()
        pods = ((pod.number, node.link + pod.link) for node in nodes for pod in node.pods)
        return {
            (self._cluster_network.number, ""),
            *((node.number, node.link) for node in nodes),
            *pods,
        }

    async def _apply(self, tasks: TaskGroup, key: _Namespace, rules: list[PacketRule]) -> None:
        await anyio.lowlevel.checkpoint()
        rules = rules if any(rule.impairment for rule in rules) else []
        if not (rules or key in self._interceptors):
            return
        try:
            # The number of a dropped namespace goes to the next one, which must not get its rules.
            async with self._cluster_network.keeping_namespaces:
                if key not in self._namespaces():
                    return
                if key not in self._interceptors:
                    await tasks.start(self._intercept, key)
                await self._interceptors[key][0].apply(rules, self._interfaces(key[0]))
        except OSError as error:
            for handle in self._active():
                handle.warn(f"it may not reach the pods' traffic: {error}")

    def _interfaces(self, number: int) -> dict[str, str]:
        """Return a namespace's interface for each address below it."""
        found = {}
        for node in self._nodes.values():
            if number == node.number:
                return {pod.address: pod.link for pod in node.pods}
            if number == self._cluster_network.number:
                found[node.address] = node.link
                found.update((pod.address, node.link) for pod in node.pods)
        return found

    async def _intercept(self, key: _Namespace, *, task_status: TaskStatus[None]) -> None:
        known = self._interceptors.get(key)
        interceptor = known[0] if known else Interceptor(self._cluster_network, key[0])
        try:
            with anyio.CancelScope() as scope:
                self._interceptors[key] = (interceptor, scope)
                await forward_delayed(interceptor, task_status=task_status)
        except OSError:
            self._interceptors.pop(key, None)
            raise

    def _rules(self, links: RealLinks) -> Iterator[tuple[_Namespace, list[PacketRule]]]:
        """Yield the rules of every namespace."""
        pods = {name: node.pods for name, node in self._nodes.items()}
        hosted = {
            name: [
                Endpoint(node.address, frozenset({f"node/{name}"})),
                *(
                    Endpoint(pod.address, frozenset({f"node/{name}", f"pod/{pod.name}"}))
                    for pod in pods[name]
                ),
            ]
            for name, node in self._nodes.items()
        }
        everyone = [endpoint for endpoints in hosted.values() for endpoint in endpoints]
        responses: list[PacketRule] = []
        for name, node in self._nodes.items():
            rules: list[PacketRule] = []
            host, *guests = hosted[name]
            for sender in hosted[name]:
                api = self._api_for(links, sender)
                rules += links.rules(sender, (api, *self._on_router, *everyone))
                responses += links.rules(api, (sender,))
            # What comes in through a node port or host port travels on as if from this node.
            remote = [endpoint for endpoint in everyone if not host.names <= endpoint.names]
            forwarder = host._replace(address="")
            rules += links.rules(forwarder, remote, 'iifname "eth0"')
            rules += links.rules(forwarder, guests, _DNAT_INBOUND_MATCH)
            yield (node.number, node.link), rules
            for pod, sender in zip(pods[name], guests, strict=True):
                yield (pod.number, node.link + pod.link), list(links.rules(sender, (host,)))
        for sender in self._on_router:
            responses += links.rules(sender, everyone)
        yield (self._cluster_network.number, ""), responses

    def _api_for(self, links: RealLinks, client: Endpoint) -> Endpoint:
        off = self._faults.powered_off
        masters = {
            name: name not in off for name in self._faults.machines if name.startswith("master/")
        }
        names = links.serving_master(client.names, masters)
        return Endpoint(self._cluster_network.address, names, self._api_port)
