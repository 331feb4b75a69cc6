"""Counts the packets that each pod sends to each address, in the nftables of its node."""

import json
from collections import Counter
from collections.abc import Iterable

from kube_actors.net.namespaces.cluster_network import family_of, table
from kube_actors.net.namespaces.node import NodeNetwork

_TYPES = {"ip": "ipv4_addr", "ip6": "ipv6_addr"}
_MATCHES = {"pairs": "", "opened": "tcp flags & (syn | ack) == syn"}
"""The packets that each set counts."""


async def start_counting(nodes: Iterable[NodeNetwork]) -> None:
    """Count from zero. Raises OSError."""
    for node in nodes:
        ip = family_of(node.address)
        # At this hook, a Service's address has been replaced by that of a pod.
        rules = [
            f'iifname "pod*" {match} add @{name} {{ {ip} saddr . {ip} daddr counter }}'
            for name, match in _MATCHES.items()
        ]
        pairs = f"type {_TYPES[ip]} . {_TYPES[ip]}; size 65535; flags dynamic;"
        sets = [f"set {ip} counts {name} {{ {pairs} }}" for name in _MATCHES]
        chains = {"sent": ("type filter hook forward priority 50", *rules)}
        await node.nft(table(f"{ip} counts", chains, *sets))


async def count_connections(nodes: Iterable[NodeNetwork]) -> Counter[tuple[str, str]]:
    """Return the TCP connections that pods have dialled since ``start_counting``.

    They are keyed by source and destination. Raises OSError.
    """
    counts = Counter[tuple[str, str]]()
    for node in nodes:
        counts += await _read_set(node, "opened")
    return counts


async def stop_counting(nodes: Iterable[NodeNetwork]) -> Counter[tuple[str, str]]:
    """Return the packets since ``start_counting``, by source and destination. Raises OSError."""
    counts = Counter[tuple[str, str]]()
    for node in nodes:
        counts += await _read_set(node, "pairs")
        await node.nft([f"delete table {family_of(node.address)} counts"])
    return counts


async def _read_set(node: NodeNetwork, name: str) -> Counter[tuple[str, str]]:
    command = f"nft -j list set {family_of(node.address)} counts {name}"
    counts = Counter[tuple[str, str]]()
    for item in json.loads(await node.fabric.run(node.number, command))["nftables"]:
        for element in item.get("set", {}).get("elem", ()):
            source, destination = element["elem"]["val"]["concat"]
            counts[source, destination] += element["elem"]["counter"]["packets"]
    return counts
