"""Pod networking with one network namespace per node and per pod, with or without root.

Veth pairs connect pods to their node and nodes to a router namespace, so every packet passes its
node's nftables, the host's network is untouched, and everything disappears with its last process.
This process stays outside, and reaches pods through ``outbound``. The package also intercepts
packets for faults, and routes CRI pods to Services.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.net.namespaces.cluster_network import (
    ClusterNetwork,
    family_of,
    socket_family,
    table,
)
from kube_actors.net.namespaces.node import HostPort, NodeNetwork
from kube_actors.net.namespaces.packet_counts import (
    count_connections,
    start_counting,
    stop_counting,
)
from kube_actors.net.namespaces.tools import NoNetwork, describe_host_network
from kube_actors.net.namespaces.veth_link import link_to_host

if TYPE_CHECKING:
    from kube_actors.net.namespaces.interception import Interceptor, PacketRule, forward_delayed
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.net.namespaces.interception": [
                "Interceptor",
                "PacketRule",
                "forward_delayed",
            ]
        },
    )

__all__ = [
    "count_connections",
    "start_counting",
    "stop_counting",
    "Interceptor",
    "PacketRule",
    "socket_family",
    "forward_delayed",
    "describe_host_network",
    "family_of",
    "ClusterNetwork",
    "HostPort",
    "NoNetwork",
    "NodeNetwork",
    "table",
    "link_to_host",
]
