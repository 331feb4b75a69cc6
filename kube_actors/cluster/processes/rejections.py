"""Describe why other processes reject this one's connections."""

from kube_actors.actor import TcpNetwork


def refusals(network: TcpNetwork) -> list[str]:
    """Return messages on which peers reject this process and why, with the remedy if known."""
    found = {name: text for name, text in network.refusals.items() if name not in network.connected}
    messages = [f"{name} refuses this process: {text}" for name, text in sorted(found.items())]
    if any("may not have" in text for text in found.values()):
        messages.append(
            "was it removed from the group, or is it missing in their --join? `kube-actors store "
            "members` lists the members; a removed master rejoins with `kube-actors store "
            "add NAME`, the number that it prints, and an empty --data-dir"
        )
    return messages
