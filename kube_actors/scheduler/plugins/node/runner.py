"""Runs the node-local filter and score plugins on one node."""

from collections.abc import Callable

from kube_actors.scheduler.cache.equivalence import FilterFailure, NodeResult
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.node import (
    affinity,
    balanced_allocation,
    image_locality,
    ports,
    resources_fit,
    taint_toleration,
    unschedulable,
)
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.pods.requirements import NodeRequirements

FILTERS: tuple[Callable[[NodeRequirements, NodeState], FilterFailure | None], ...] = (
    unschedulable.filter_node,
    taint_toleration.filter_node,
    affinity.filter_node,
    ports.filter_node,
    resources_fit.filter_node,
)


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Return the first filter failure, or None if the node passes all filters."""
    for check in FILTERS:
        failure = check(requirements, node)
        if failure is not None:
            return failure
    return None


def filter_and_score(
    requirements: NodeRequirements, node: NodeState, profile: Profile, snapshot: Snapshot
) -> NodeResult:
    """Filter a node and, if it passes, score it."""
    failure = filter_node(requirements, node)
    if failure is not None:
        return NodeResult(failure)
    fit = resources_fit.score(requirements, node, profile.scoring)
    balance = balanced_allocation.score(requirements, node)
    images = image_locality.score(
        requirements, node, snapshot.image_node_counts, len(snapshot.nodes)
    )
    points = (
        profile.weight("NodeResourcesFit") * fit
        + profile.weight("NodeResourcesBalancedAllocation") * balance
        + profile.weight("ImageLocality") * images
    )
    return NodeResult(
        None,
        points,
        affinity.preferred(requirements, node) if requirements.preferred_terms else 0,
        taint_toleration.intolerable_taints(requirements, node) if node.info.taints else 0,
    )
