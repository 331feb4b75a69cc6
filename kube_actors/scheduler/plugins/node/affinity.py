"""NodeAffinity plugin: filters by node selector and required terms, scores by preferred terms."""

from kube_actors.api.selectors import allows
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements

UNMATCHED = FilterFailure("NodeAffinity", ("node(s) didn't match Pod's node affinity/selector",))
# kube-scheduler does not look at nodes that the terms do not name, and words it differently.
NOT_NAMED_BY_AFFINITY = FilterFailure(
    "NodeAffinity", ("node(s) didn't satisfy plugin(s) [NodeAffinity]",)
)


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a node that the selector or the required terms exclude."""
    if not requirements.node_selector and requirements.required_terms is None:
        return None
    info = node.info
    if allows(requirements.node_selector, requirements.required_terms, info.labels, info.name):
        return None
    return UNMATCHED


def preferred(requirements: NodeRequirements, node: NodeState) -> int:
    """Sum the weights of the preferred terms that match."""
    info = node.info
    return sum(t.weight for t in requirements.preferred_terms if t.matches(info.labels, info.name))
