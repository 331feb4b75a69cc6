"""NodePorts plugin: a host port can be used once per node, address and protocol."""

from kube_actors.api import ports_collide
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements

PORT_CONFLICT = FilterFailure(
    "NodePorts", ("node(s) didn't have free ports for the requested pod ports",), resolvable=True
)


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a node on which one of the pod's host ports is in use."""
    for wanted in requirements.host_ports:
        if any(ports_collide(wanted, taken) for taken in node.ports):
            return PORT_CONFLICT
    return None
