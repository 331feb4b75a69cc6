"""TaintToleration plugin: filters by NoSchedule and NoExecute, scores by PreferNoSchedule."""

from kube_actors.api import repelled
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements

TAINTED = FilterFailure("TaintToleration", ("node(s) had untolerated taint(s)",))


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a node with a taint that the pod does not tolerate."""
    taints = node.info.taints
    return TAINTED if taints and repelled(requirements.tolerations, taints) else None


def intolerable_taints(requirements: NodeRequirements, node: NodeState) -> int:
    """Count the PreferNoSchedule taints that the pod does not tolerate."""
    return sum(
        1
        for taint in node.info.taints
        if taint.effect == "PreferNoSchedule"
        and not any(each.tolerates(taint) for each in requirements.tolerations)
    )
