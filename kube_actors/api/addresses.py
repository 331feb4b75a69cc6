"""Families of addresses, and how a cluster comes by its IPv6 ones.

Each address and block of a node or a pod has a twin: the same 32 bits below one unique local prefix
(RFC 4193). So nothing is allocated, released or recovered twice.
"""

from ipaddress import IPv4Address, IPv6Address

CNI_LABEL = "kube-actors.dev/cni"
"""Of a Node whose pods have their addresses from an engine's network, not from its ``podCIDR``."""
_PREFIX = IPv6Address("fd00:6b61::")


def ip_family(address: str) -> str:
    """Return ``IPv4`` or ``IPv6`` for a valid address or block."""
    return "IPv6" if ":" in address else "IPv4"


def twin(address: str) -> str:
    """Return the IPv6 address or block of one of IPv4, and any other as it is.

    Raises ValueError.
    """
    if ":" in address:
        return address
    host, slash, length = address.partition("/")
    return f"{_PREFIX + int(IPv4Address(host))}{slash and f'/{96 + int(length)}'}"


def untwinned(address: str) -> str:
    """Return the IPv4 address or block that one of IPv6 ends with; raises ValueError."""
    if ":" not in address:
        return address
    host, slash, length = address.partition("/")
    return f"{IPv4Address(IPv6Address(host).packed[-4:])}{slash and f'/{int(length) - 96}'}"


def with_port(host: str, port: int | str) -> str:
    """Write both as URLs and nftables do."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def stacked(address: str, dual_stack: bool) -> tuple[str, ...]:
    """Return an address or block, and behind it its twin if there are both families."""
    return (address, twin(address)) if dual_stack and address else (address,)
