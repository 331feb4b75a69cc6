"""Describe why other processes reject this one's connections."""

from collections.abc import Mapping, Sequence
from typing import Protocol


class Network(Protocol):
    """The part of a network's interface that reports on its peers."""

    @property
    def connected(self) -> Sequence[str]:
        """The processes that this one is connected to, by name."""

    @property
    def refusals(self) -> Mapping[str, str]:
        """The reasons why peers reject this process, by peer name."""


def refusals(network: Network) -> list[str]:
    """Return messages on which peers reject this process and why, with the remedy if known."""
    found = {name: text for name, text in network.refusals.items() if name not in network.connected}
    said = [f"{name} refuses this process: {text}" for name, text in sorted(found.items())]
    if any("may not have" in text for text in found.values()):
        said.append(
            "was it removed from the group, or is it missing in their --join? `kube-actors store "
            "members` lists the members; a removed master rejoins with `kube-actors store "
            "add NAME`, the number that it prints, and an empty --data-dir"
        )
    return said
