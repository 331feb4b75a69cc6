"""Counts the packets that each pod sends to each address, in the nftables of its node."""

import json
from collections import Counter
from collections.abc import Iterable

from kube_actors.network.cluster_network import family_of, table
from kube_actors.network.node import NodeNetwork

_TYPES = {"ip": "ipv4_addr", "ip6": "ipv6_addr"}


async def start_counting(nodes: Iterable[NodeNetwork]) -> None:
    """Count from zero. Raises OSError."""
    for node in nodes:
        ip = family_of(node.address)
        # At this hook, a Service's address has been replaced by that of a pod.
        rule = f'iifname "pod*" add @pairs {{ {ip} saddr . {ip} daddr counter }}'
        pairs = f"type {_TYPES[ip]} . {_TYPES[ip]}; size 65535; flags dynamic;"
        chains = {"sent": ("type filter hook forward priority 50", rule)}
        await node.nft(table(f"{ip} counts", chains, f"set {ip} counts pairs {{ {pairs} }}"))


async def stop_counting(nodes: Iterable[NodeNetwork]) -> Counter[tuple[str, str]]:
    """Return the packets since ``start_counting``, by source and destination. Raises OSError."""
    counts = Counter[tuple[str, str]]()
    for node in nodes:
        name = f"{family_of(node.address)} counts"
        listing = json.loads(await node.fabric.run(node.number, f"nft -j list set {name} pairs"))
        for item in listing["nftables"]:
            for element in item.get("set", {}).get("elem", ()):
                source, destination = element["elem"]["val"]["concat"]
                counts[source, destination] += element["elem"]["counter"]["packets"]
        await node.nft([f"delete table {name}"])
    return counts
