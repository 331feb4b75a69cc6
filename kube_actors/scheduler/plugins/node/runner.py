"""Runs the node-local filter and score plugins on one node."""

from collections.abc import Callable

from kube_actors.scheduler.cache import Answer, Misfit, NodeState, Snapshot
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
from kube_actors.scheduler.pods import Needs

FILTERS: tuple[Callable[[Needs, NodeState], Misfit | None], ...] = (
    unschedulable.refuse,
    taint_toleration.refuse,
    affinity.refuse,
    ports.refuse,
    resources_fit.refuse,
)


def refuse(needs: Needs, node: NodeState) -> Misfit | None:
    """Return the first filter failure, or None if the node passes all filters."""
    for check in FILTERS:
        misfit = check(needs, node)
        if misfit is not None:
            return misfit
    return None


def ask(needs: Needs, node: NodeState, profile: Profile, snapshot: Snapshot) -> Answer:
    """Filter a node and, if it passes, score it."""
    misfit = refuse(needs, node)
    if misfit is not None:
        return Answer(misfit)
    fit = resources_fit.score(needs, node, profile.scoring)
    balance = balanced_allocation.score(needs, node)
    images = image_locality.score(needs, node, snapshot.image_holders, len(snapshot.nodes))
    points = (
        profile.weight("NodeResourcesFit") * fit
        + profile.weight("NodeResourcesBalancedAllocation") * balance
        + profile.weight("ImageLocality") * images
    )
    return Answer(
        None,
        points,
        affinity.preferred(needs, node) if needs.preferred_terms else 0,
        taint_toleration.shunned(needs, node) if node.info.taints else 0,
    )
