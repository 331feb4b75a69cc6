"""Syncs a node's nftables with its routes: one transaction per sync, with only the changes."""

from itertools import chain

from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.api import stacked
from kube_actors.net.namespaces import NodeNetwork, NoNetwork, family_of
from kube_actors.proxy import rules
from kube_actors.proxy.routing import Frontend, Route


class Nftables:
    """Writes one node's Service routes to nftables.

    The first sync replaces any rules that an earlier run of the proxy left behind.
    """

    def __init__(self, network: NodeNetwork) -> None:
        self._network = network
        self._routes: rules.Routes | None = None

    async def apply(self, routes: rules.Routes) -> None:
        """Update the node's nftables rules to match ``routes``.

        Raises OSError. The proxy must then be restarted to bring the rules back in sync.
        """
        old = self._routes or {}
        families = set(map(family_of, self._network.pod_cidrs))
        frontends = [f for f in rules.changed(old, routes) if family_of(f.address) in families]

        def script() -> list[str]:
            own = stacked(self._network.address, self._network.fabric.dual_stack)
            first = (
                map(rules.empty, self._network.pod_cidrs, own, strict=False)
                if self._routes is None
                else []
            )
            changes = (rules.change(each, old.get(each), routes.get(each)) for each in frontends)
            return list(map("\n".join, chain(first, changes)))

        if frontends or self._routes is None:
            await self._network.nft(await run_in_thread_or_inline(script))
        self._routes = routes
        # UDP flows never close, so a client would not move to the new route by itself.
        for each in frontends:
            kept = set(routes[each].backends) if each in routes else set()
            if each.protocol == "UDP" and (
                each not in old or not kept.issuperset(old[each].backends)
            ):
                await self._network.forget_flows(f"-p udp -d {each.address} --dport {each.port}")


async def try_nftables(node: NodeNetwork) -> None:
    """Probe kernel support by loading sample rules into an unused network namespace.

    Otherwise a kernel that lacks a feature would start a cluster without Services or network
    policies. Raises NoNetwork or OSError.
    """
    commands = ["add table inet faults"]
    for cidr in node.pod_cidrs:
        address = cidr.partition("/")[0]
        route = Route("", "", ((address, 1), (address, 2)), affinity_s=1)
        commands += (
            *rules.empty(cidr, address),
            *rules.change(Frontend(address, 1, "TCP"), None, route),
        )
    number = await node.fabric.namespace_aside()
    try:
        await node.fabric.nft(number, commands)
    except OSError as error:
        raise NoNetwork(
            "the kernel rejects a node's rules; they need nf_tables with the families ip, "
            f"ip6 and inet, and its nat, ct, numgen and reject ({str(error)[:100]})"
        ) from None
    finally:
        node.fabric.drop(number)
