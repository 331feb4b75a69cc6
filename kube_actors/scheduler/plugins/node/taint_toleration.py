"""TaintToleration plugin: filters by NoSchedule and NoExecute, scores by PreferNoSchedule."""

from kube_actors.api import repelled
from kube_actors.scheduler.cache import Misfit, NodeState
from kube_actors.scheduler.pods import Needs

TAINTED = Misfit("TaintToleration", ("node(s) had untolerated taint(s)",))


def refuse(needs: Needs, node: NodeState) -> Misfit | None:
    """Reject a node with a taint that the pod does not tolerate."""
    taints = node.info.taints
    return TAINTED if taints and repelled(needs.tolerations, taints) else None


def shunned(needs: Needs, node: NodeState) -> int:
    """Count the PreferNoSchedule taints that the pod does not tolerate."""
    return sum(
        1
        for taint in node.info.taints
        if taint.effect == "PreferNoSchedule"
        and not any(each.tolerates(taint) for each in needs.tolerations)
    )
