"""Pod networking with one network namespace per node and per pod, with or without root.

Pods connect to their node by a veth pair, and nodes to the ``ClusterNetwork``, where the API and
DNS listen. Everything is routed, so every packet passes its node's nftables. The host's network is
untouched, and everything disappears with its last process. This process stays outside:
``connect_tcp`` gets its socket from inside a namespace when the address is there. ``tether`` links
the namespaces of a CRI engine. The ``connect_*`` functions never connect to the fake address of a
simulated pod, node or Service. ``HttpConnection`` is the HTTP client built on them.
"""

from typing import TYPE_CHECKING

from kube_actors._compat_hooks import old_names
from kube_actors.network.cluster_network import ClusterNetwork, family_of, socket_family, table
from kube_actors.network.delays import forward_delayed
from kube_actors.network.guard import SimulatedAddress, guard_addresses
from kube_actors.network.http import HttpConnection, MalformedResponse, StaleConnection
from kube_actors.network.node import HostPort, NodeNetwork
from kube_actors.network.routes import (
    connect_tcp,
    connect_udp,
    connect_within,
    connection_error_reason,
)
from kube_actors.network.tools import NoNetwork
from kube_actors.network.veth_link import tether

__all__ = [
    "socket_family",
    "forward_delayed",
    "family_of",
    "ClusterNetwork",
    "HostPort",
    "HttpConnection",
    "MalformedResponse",
    "StaleConnection",
    "NoNetwork",
    "NodeNetwork",
    "SimulatedAddress",
    "guard_addresses",
    "connect_tcp",
    "connect_udp",
    "connect_within",
    "connection_error_reason",
    "table",
    "tether",
]

if not TYPE_CHECKING:
    __getattr__ = old_names(__name__)
