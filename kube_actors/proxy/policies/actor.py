"""NetworkPolicy actor: watches policies, pods and namespaces, and updates each node's nftables."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import anyio

from kube_actors.actor import Actor, Address
from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.api import Object
from kube_actors.client import Client, Informer
from kube_actors.net.namespaces import NodeNetwork
from kube_actors.proxy.policies.rules import Peer, Policies, peer_of

USER = "system:network-policies"


def _labels(namespace: Object) -> tuple[str, Mapping[str, str]]:
    return namespace["metadata"]["name"], namespace["metadata"].get("labels") or {}


async def run_network_policies(
    actor: Actor,
    apiservers: Sequence[Address],
    nodes: Sequence[NodeNetwork],
    others: Sequence[Peer],
) -> None:
    """Enforce NetworkPolicies through each node's nftables; never returns.

    ``others`` are peers that are not pods but that policies select as if they were, such as the
    cluster's DNS server.
    """
    client = Client(actor, apiservers, user=USER, groups=("system:authenticated",))
    policies: Informer[Object] = Informer(client, "networkpolicies", project=dict)
    pods = Informer(client, "pods", project=peer_of)
    namespaces = Informer(client, "namespaces", project=_labels)
    views: tuple[Informer[Any], ...] = (policies, pods, namespaces)
    given: dict[NodeNetwork, list[str]] = {}
    news = anyio.Event()

    def on_change(old: object, new: object) -> None:
        if old != new:
            news.set()

    async with anyio.create_task_group() as tasks:
        for view in views:
            view.subscribe(on_change)
            tasks.start_soon(view.run)
            await view.wait_synced()
        while True:
            news = anyio.Event()
            peers = [each for each in (*pods.values(), *others) if each.address]
            now = Policies(policies.values(), peers, dict(namespaces.values()))
            for node in nodes:
                if (
                    rules := await run_in_thread_or_inline(partial(now.rules, *node.pod_cidrs))
                ) != given.get(node):
                    await node.nft(rules)
                    given[node] = rules
            await news.wait()
