"""A network of the cluster's own, with and without root: a namespace for each node and each pod.

Pods hang on their node by a veth pair, nodes on the ``Fabric``, where the API and DNS listen. All
is routed, so every packet passes its node's nftables. The machine's network is not touched, and
all ends with its last process. This process stays outside: ``connect_tcp`` takes its socket from
inside when the address is in there. ``tether`` is for the namespaces of a CRI engine.
The ``connect_*`` functions never dial the made-up address of a simulated pod, node or Service.
``HttpConnection`` is the HTTP client on top of them.
"""

from kube_actors.network.delays import carry_late
from kube_actors.network.guard import SimulatedAddress, guard_addresses
from kube_actors.network.http import HttpConnection, MalformedResponse, StaleConnection
from kube_actors.network.node import HostPort, NodeNetwork
from kube_actors.network.node_network import Fabric, family_of, socket_family, table
from kube_actors.network.routes import connect_tcp, connect_udp, connect_within, reason_of
from kube_actors.network.tools import NoNetwork
from kube_actors.network.veth_link import tether

__all__ = [
    "socket_family",
    "carry_late",
    "family_of",
    "Fabric",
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
    "reason_of",
    "table",
    "tether",
]
