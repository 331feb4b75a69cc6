"""Which actor addresses a node may claim and reach, in a process of its own or in a shared one.

A node runs other people's programs, so it must not reach the store or pose as another machine.
"""

from typing import Final

NODE_ACTORS: Final = ("node", "kubelet", "proxy", "power", "routes", "sandbox", "client")
"""The first parts of a node's addresses. The node's name is the second part."""

FAULT_REPLIES: Final = "fault-replies/"
"""The address prefix from which masters call the fault agents. Its mailboxes are never read."""


def node_of(address: str) -> str:
    """Return the name of the only node that may claim an address, or "" if no node may."""
    kind, _, rest = address.partition("/")
    return rest.partition("/")[0] if kind in NODE_ACTORS else ""


def node_may_reach(target: str) -> bool:
    """Check whether a node may send to an address on another machine.

    A node may send to API servers, and may reply to a master that injects faults.
    """
    return target.startswith(("apiserver/", FAULT_REPLIES))
