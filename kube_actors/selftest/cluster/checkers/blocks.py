"""Checks that a pod CIDR belongs to one node at a time."""

from collections.abc import Iterator

from kube_actors.selftest.cluster.checkers.objects import NODES
from kube_actors.selftest.cluster.history import Change, History


def blocks_exclusive(history: History, change: Change) -> Iterator[str]:
    """Checks ``blocks-exclusive``: no change gives two nodes one pod CIDR."""
    if change.resource != NODES:
        return
    holders: dict[str, str] = {}
    for name, node in history.of(NODES).items():
        for cidr in node["spec"].get("podCIDRs", ()):
            if holders.setdefault(cidr, name) != name:
                text = f"{cidr} is given to {holders[cidr]} and to {name}"
                yield f"at revision {change.revision} {text}"
