"""Pod networking with one network namespace per node and per pod, with or without root.

Veth pairs connect pods to their node and nodes to a router namespace, so every packet passes its
node's nftables, the host's network is untouched, and everything disappears with its last process.
This process stays outside, and reaches pods through ``outbound``. The package also intercepts
packets for faults, and routes CRI pods to Services.
"""

from typing import TYPE_CHECKING

from kube_actors._base.compat_hooks import export_moved_names
from kube_actors._base.lazy import lazy_exports
from kube_actors.network.cluster_network import ClusterNetwork, family_of, socket_family, table
from kube_actors.network.node import HostPort, NodeNetwork
from kube_actors.network.packet_counts import count_connections, start_counting, stop_counting
from kube_actors.network.tools import NoNetwork, describe_host_network
from kube_actors.network.veth_link import link_to_host

if TYPE_CHECKING:
    from kube_actors.network.interception import Interceptor, PacketRule, forward_delayed
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {"kube_actors.network.interception": ["Interceptor", "PacketRule", "forward_delayed"]},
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

export_moved_names(globals())
