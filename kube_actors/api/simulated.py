"""Distinguishes the simulated addresses of pods, nodes and load balancers from real ones.

A simulated address exists only in API objects, but the user's office, VPN or VPC may use the same
address for a real host. So whether an address is simulated depends on the object that it comes
from, not on its range. The functions are pure. The module also defines the prefix of the
annotations that script simulated behaviour.
"""

from collections.abc import Container, Mapping
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Any

from kube_actors.api.addresses import CNI_LABEL, ipv6_counterpart

SIMULATE_PREFIX = "simulate.kube-actors.dev/"
"""The prefix of every annotation that scripts simulated behaviour."""
VOLUME_KINDS = ("network", "zonal", "shared", "local")
"""The kinds of volume that can stand in for those of a StorageClass."""
RUNTIME_LABEL = "kube-actors.dev/runtime"
"""The label in which a kubelet names its container runtime."""
KWOK_NODE = ("kwok.x-k8s.io/node", "fake")
"""The annotation of a Node that has no kubelet and is played by KWOK's stages."""

_LOCAL = tuple(
    map(ip_network, ("127.0.0.0/8", "::1", "240.0.0.0/8", ipv6_counterpart("240.0.0.0/8")))
)
"""Loopback, and the reserved block from which network namespaces take their addresses."""
_INGRESS_V4, _INGRESS_V6 = IPv4Address("241.0.0.0"), IPv6Address("2001:db8::")


def is_remote(address: str) -> bool:
    """Return whether a string is an IP address to which traffic may leave this machine.

    A private address always counts. Only ``outbound.is_in_namespaces`` knows whether it belongs to
    the namespace network of a running cluster.
    """
    if address.startswith("127."):
        return False
    try:
        parsed = ip_address(address)
    except ValueError:
        return False
    return not any(parsed in block for block in _LOCAL)


def is_simulated_pod(address: str, node_labels: Container[str]) -> bool:
    """Return whether a pod's address is made up, given the labels of the pod's node.

    A pod that really runs has an address on this machine, or one from a CRI engine's network.
    """
    return is_remote(address) and CNI_LABEL not in node_labels


def is_simulated_node(address: str, metadata: Mapping[str, Any]) -> bool:
    """Check whether a node's address is simulated, so that it exists only in the API.

    That applies to non-local addresses of nodes run by this library's kubelet or by KWOK. The
    address of a Node that the user created by hand counts as real.
    """
    ours = RUNTIME_LABEL in (metadata.get("labels") or ())
    return is_remote(address) and (ours or KWOK_NODE in (metadata.get("annotations") or {}).items())


def simulated_ingress(cluster_ip: str) -> str:
    """Return the address of the simulated load balancer in front of a cluster IP.

    Users may try to connect to it, so it is in a block that no real network uses: 240.0.0.0/4 is
    reserved (RFC 1112), and 2001:db8::/32 is for documentation (RFC 3849).
    """
    parsed = ip_address(cluster_ip)
    return str((_INGRESS_V4 if parsed.version == 4 else _INGRESS_V6) + (int(parsed) & 0xFFFFFF))
