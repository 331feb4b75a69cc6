"""IP families, and the mapping from IPv4 to IPv6 addresses in a dual-stack cluster.

Each IPv4 address and CIDR of a node or pod has an IPv6 counterpart (``ipv6_counterpart``): the same
32 bits under one unique local prefix (RFC 4193). So IPv6 addresses need no allocation, release or
recovery of their own.
"""

from ipaddress import IPv4Address, IPv6Address, ip_address

CNI_LABEL = "kube-actors.dev/cni"
"""Label of a Node whose pods get addresses from a container engine's network, not ``podCIDR``."""
_PREFIX = IPv6Address("fd00:6b61::")


def ip_family(address: str) -> str:
    """Return ``IPv4`` or ``IPv6`` for a valid address or CIDR."""
    return "IPv6" if ":" in address else "IPv4"


def ipv6_counterpart(address: str) -> str:
    """Return the IPv6 counterpart of an IPv4 address or CIDR; IPv6 input is returned unchanged.

    Raises ValueError.
    """
    if ":" in address:
        return address
    host, slash, length = address.partition("/")
    return f"{_PREFIX + int(IPv4Address(host))}{slash and f'/{96 + int(length)}'}"


def untwinned(address: str) -> str:
    """Convert an IPv6 address or CIDR back to IPv4; this is the inverse of ``ipv6_counterpart``.

    The IPv4 address is the last 32 bits. IPv4 input is returned unchanged. Raises ValueError.
    """
    if ":" not in address:
        return address
    host, slash, length = address.partition("/")
    return f"{IPv4Address(IPv6Address(host).packed[-4:])}{slash and f'/{int(length) - 96}'}"


def with_port(host: str, port: int | str) -> str:
    """Format ``host:port`` as URLs and nftables do, with an IPv6 host in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def stacked(address: str, dual_stack: bool) -> tuple[str, ...]:
    """Return an IPv4 address or CIDR in a tuple, with its IPv6 counterpart if ``dual_stack``."""
    return (address, ipv6_counterpart(address)) if dual_stack and address else (address,)


def is_ip_address(text: str) -> bool:
    """Check whether a text is an IPv4 or IPv6 address."""
    try:
        ip_address(text)
    except ValueError:
        return False
    return True
