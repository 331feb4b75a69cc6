"""Whether a block of pods' addresses is one node's at a time."""

from kube_actors.simulation.cluster.history import Change, History
from kube_actors.simulation.cluster.promises import Breaches

NODES = "core/nodes"


def blocks_exclusive(history: History, breaches: Breaches, change: Change) -> None:
    """``blocks-exclusive``."""
    holders: dict[str, str] = {}
    for name, node in history.of(NODES).items() if change.resource == NODES else ():
        for block in node["spec"].get("podCIDRs", ()):
            if holders.setdefault(block, name) != name:
                text = f"{block} is given to {holders[block]} and to {name}"
                breaches.found("blocks-exclusive", f"at revision {change.revision} {text}")
