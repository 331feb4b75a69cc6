"""NodeUnschedulable plugin: a cordoned node accepts only pods that tolerate its taint."""

from kube_actors.api import UNSCHEDULABLE, Taint, repelled
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements

_TAINT = (Taint(UNSCHEDULABLE, "", "NoSchedule"),)
CORDONED = FilterFailure("NodeUnschedulable", ("node(s) were unschedulable",))


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a cordoned node, unless the pod tolerates the unschedulable taint."""
    if node.info.unschedulable and repelled(requirements.tolerations, _TAINT):
        return CORDONED
    return None
