"""NodeUnschedulable plugin: a cordoned node accepts only pods that tolerate its taint."""

from kube_actors.api import UNSCHEDULABLE, Taint, repelled
from kube_actors.scheduler.cache import Misfit, NodeState
from kube_actors.scheduler.pods import Needs

_TAINT = (Taint(UNSCHEDULABLE, "", "NoSchedule"),)
CORDONED = Misfit("NodeUnschedulable", ("node(s) were unschedulable",))


def refuse(needs: Needs, node: NodeState) -> Misfit | None:
    """Reject a cordoned node, unless the pod tolerates the unschedulable taint."""
    if node.info.unschedulable and repelled(needs.tolerations, _TAINT):
        return CORDONED
    return None
