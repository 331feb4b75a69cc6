"""The connections that components open to pods, webhooks and other servers, and their HTTP client.

The ``connect_*`` functions take their socket from the namespace that has the address, and refuse
the made-up address of a simulated pod, node or Service.
"""

from kube_actors.net.outbound.guard import SimulatedAddress, guard_addresses
from kube_actors.net.outbound.http import (
    HttpConnection,
    MalformedResponse,
    StaleConnection,
    is_plaintext,
    unverified_tls,
)
from kube_actors.net.outbound.routes import (
    HOMES,
    ROUTES,
    connect_socket,
    connect_tcp,
    connect_udp,
    connect_within,
    connection_error_reason,
    is_in_namespaces,
)

__all__ = [
    "HOMES",
    "HttpConnection",
    "MalformedResponse",
    "ROUTES",
    "SimulatedAddress",
    "StaleConnection",
    "connect_socket",
    "connect_tcp",
    "connect_udp",
    "connect_within",
    "connection_error_reason",
    "guard_addresses",
    "is_in_namespaces",
    "is_plaintext",
    "unverified_tls",
]
