"""``extraPortMappings``: opens ports of the machine, and relays them to ports of a node."""

import errno
import socket
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

from anyio.abc import TaskGroup

from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.stand_ins.kind.command_line import Failed
from kube_actors.host import close_on_fork
from kube_actors.proxy import forward_port


class PortMapping(NamedTuple):
    """An address of the machine, and the port of a node that it leads to."""

    address: str
    host_port: int
    protocol: str
    node: str
    node_port: int


@contextmanager
def bound_ports(mappings: Sequence[PortMapping]) -> Iterator[dict[socket.socket, PortMapping]]:
    """Yield each mapping by its socket, which no other program can share. Raises Failed."""
    with ExitStack() as stack:
        sockets = {}
        for mapping in mappings:
            try:
                sockets[_bind(mapping, stack)] = mapping
            except OSError as error:
                remedy = "change its hostPort or listenAddress"
                if error.errno == errno.EACCES:
                    remedy += ", or lower the sysctl net.ipv4.ip_unprivileged_port_start"
                raise Failed(
                    f"extraPortMappings: cannot listen on {mapping.protocol} port "
                    f"{mapping.host_port} of {mapping.address}: {error.strerror}; {remedy}"
                ) from None
        yield sockets


def _bind(mapping: PortMapping, stack: ExitStack) -> socket.socket:
    family = socket.AF_INET6 if ":" in mapping.address else socket.AF_INET
    kind = socket.SOCK_STREAM if mapping.protocol == "TCP" else socket.SOCK_DGRAM
    made = stack.enter_context(close_on_fork(socket.socket(family, kind)))
    made.setblocking(False)
    if family == socket.AF_INET6:  # Otherwise "::" would include every IPv4 address.
        made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    if kind == socket.SOCK_STREAM:  # The connections of a deleted cluster may be in TIME_WAIT.
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    made.bind((mapping.address, mapping.host_port))
    if kind == socket.SOCK_STREAM:
        made.listen()
    return made


async def start_relays(
    cluster: Cluster, sockets: dict[socket.socket, PortMapping], tasks: TaskGroup
) -> None:
    """Relay each socket to its node, for as long as ``tasks`` run."""
    for bound, mapping in sockets.items():
        addresses = (await cluster.client.get("nodes", mapping.node))["status"]["addresses"]
        address = next(each["address"] for each in addresses if each["type"] == "InternalIP")
        tasks.start_soon(forward_port, cluster.actor, bound, (address, mapping.node_port))
