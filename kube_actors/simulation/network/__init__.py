"""TCP, UDP and Unix sockets of simulated hosts, in memory.

Sockets have the non-blocking BSD calls and are driven by timers, so they need no task and work on
any event loop. A ``Fabric`` decides names, routes, latency and loss. ``connect`` and ``listen``
give anyio streams.
"""

from kube_actors.simulation.network.datagram import DatagramSocket
from kube_actors.simulation.network.endpoints import (
    ANY_PORT,
    ERROR,
    READABLE,
    WRITABLE,
    Cancellable,
    Endpoint,
    Interface,
    LookupTimeout,
    Middlebox,
    OutsideAddress,
    OutsideName,
    Socket,
    is_loopback,
)
from kube_actors.simulation.network.hosts import (
    CURRENT_PROGRAM,
    Fabric,
    Host,
    LocalProgram,
    Network,
)
from kube_actors.simulation.network.streams import Listener, Stream, connect, listen, look_up
from kube_actors.simulation.network.tcp import StreamSocket
from kube_actors.simulation.network.unix import UnixSocket

__all__ = [
    "ANY_PORT",
    "Cancellable",
    "connect",
    "CURRENT_PROGRAM",
    "DatagramSocket",
    "Endpoint",
    "ERROR",
    "Fabric",
    "Host",
    "Interface",
    "is_loopback",
    "listen",
    "Listener",
    "LocalProgram",
    "look_up",
    "LookupTimeout",
    "Middlebox",
    "Network",
    "OutsideAddress",
    "OutsideName",
    "READABLE",
    "Socket",
    "Stream",
    "StreamSocket",
    "UnixSocket",
    "WRITABLE",
]
