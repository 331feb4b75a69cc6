"""Lets pods reach chosen ports of the machine's loopback, under a fixed name."""

import socket
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Final

from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.host import close_on_fork
from kube_actors.net.namespaces import ClusterNetwork

HOST_NAMES: Final = ("host.kube-actors.internal", "host.docker.internal")
"""The machine's names in pods. Suites that were written for kind use the second."""
HOST_NUMBER: Final = 4094
"""The machine's place in the nodes' range of the namespace network, which no node reaches."""


def check_host_access(config: ClusterConfig) -> None:
    """Raise InvalidConfig if no pod, or not every real pod, could use ``allow_host_ports``."""
    real = [node for node in config.nodes if node.runtime != "simulated"]
    if not real:
        problem = "no node runs real pods, and simulated pods have no way to the machine"
    elif any(node.runtime == "cri" for node in real):
        problem = "the network of a cri node is its engine's, so use the address of its bridge"
    elif _lack_own_files(config):
        problem = "pods without namespaces get no host names, and reach the machine at 127.0.0.1"
    else:
        return
    raise InvalidConfig(f"allow_host_ports (--allow-host-port) cannot be used: {problem}")


def _lack_own_files(config: ClusterConfig) -> bool:
    from kube_actors.node.runtimes.process import namespaces_unavailable

    nodes = [node for node in config.nodes if node.runtime == "process"]
    return any(node.isolation == "none" or namespaces_unavailable() for node in nodes)


@contextmanager
def host_listeners(
    fabric: ClusterNetwork, address: str, ports: Sequence[int]
) -> Iterator[dict[int, socket.socket]]:
    """Yield a listening socket at ``address`` in the router's namespace for each port."""
    with ExitStack() as stack:
        listeners = {}
        for port in dict.fromkeys(ports):
            made = stack.enter_context(fabric.socket(fabric.number, socket.SOCK_STREAM))
            made.bind((address, port))
            made.listen(1024)
            listeners[port] = close_on_fork(made)
        yield listeners
