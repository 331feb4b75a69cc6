"""Runs the node-local filter and score plugins on one node."""

from collections.abc import Callable

from kube_actors.scheduler.cache import FilterFailure, NodeResult, NodeState, Snapshot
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
from kube_actors.scheduler.pods import NodeRequirements

FILTERS: tuple[Callable[[NodeRequirements, NodeState], FilterFailure | None], ...] = (
    unschedulable.refuse,
    taint_toleration.refuse,
    affinity.refuse,
    ports.refuse,
    resources_fit.refuse,
)


def refuse(needs: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Return the first filter failure, or None if the node passes all filters."""
    for check in FILTERS:
        misfit = check(needs, node)
        if misfit is not None:
            return misfit
    return None


def ask(
    needs: NodeRequirements, node: NodeState, profile: Profile, snapshot: Snapshot
) -> NodeResult:
    """Filter a node and, if it passes, score it."""
    misfit = refuse(needs, node)
    if misfit is not None:
        return NodeResult(misfit)
    fit = resources_fit.score(needs, node, profile.scoring)
    balance = balanced_allocation.score(needs, node)
    images = image_locality.score(needs, node, snapshot.image_holders, len(snapshot.nodes))
    points = (
        profile.weight("NodeResourcesFit") * fit
        + profile.weight("NodeResourcesBalancedAllocation") * balance
        + profile.weight("ImageLocality") * images
    )
    return NodeResult(
        None,
        points,
        affinity.preferred(needs, node) if needs.preferred_terms else 0,
        taint_toleration.shunned(needs, node) if node.info.taints else 0,
    )
