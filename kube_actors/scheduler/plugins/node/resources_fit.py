"""NodeResourcesFit plugin: filters by free resources and scores by the configured strategy."""

from collections.abc import Callable
from itertools import pairwise

from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.plugins.profile import Scoring, Strategy
from kube_actors.scheduler.pods.requirements import NodeRequirements

TOO_MANY_PODS = "Too many pods"


def filter_node(requirements: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a node with insufficient resources, listing each of them.

    Preemption could help unless a request exceeds the node's whole allocatable amount.
    """
    allocatable, requested = node.info.allocatable, node.requested
    short = []
    if len(node.pods) + 1 > allocatable.get("pods", 0):
        short.append(TOO_MANY_PODS)
    for name, value in requirements.checked.items():
        if value and value > allocatable.get(name, 0) - requested.get(name, 0):
            short.append(f"Insufficient {name}")
    if not short:
        return None
    is_unresolvable = any(v > allocatable.get(n, 0) for n, v in requirements.checked.items())
    return FilterFailure("NodeResourcesFit", tuple(short), resolvable=not is_unresolvable)


def score(requirements: NodeRequirements, node: NodeState, scoring: Scoring) -> int:
    """Score from 0 to 100 how full the node would be with the pod, by the configured strategy."""
    scorer = _SCORERS[scoring.strategy]
    total = weights = 0
    for name, weight in scoring.resources:
        capacity = node.info.allocatable.get(name, 0)
        if not capacity:
            continue
        if name == "cpu":
            used = node.cpu + requirements.cpu
        elif name == "memory":
            used = node.memory + requirements.memory
        elif name in requirements.requests:
            used = node.requested.get(name, 0) + requirements.requests[name]
        else:
            continue
        total += weight * scorer(used, capacity, scoring)
        weights += weight
    return total // weights if weights else 0


def _least_allocated(used: int, capacity: int, scoring: Scoring) -> int:
    return (capacity - used) * 100 // capacity if used <= capacity else 0


def _most_allocated(used: int, capacity: int, scoring: Scoring) -> int:
    return min(used, capacity) * 100 // capacity


def _requested_to_capacity_ratio(used: int, capacity: int, scoring: Scoring) -> int:
    percent = min(100, used * 100 // capacity)
    shape = scoring.shape
    if percent <= shape[0][0]:
        return shape[0][1] * 10
    for (left, low), (right, high) in pairwise(shape):
        if percent <= right:
            return low * 10 + (high - low) * 10 * (percent - left) // (right - left)
    return shape[-1][1] * 10


_SCORERS: dict[Strategy, Callable[[int, int, Scoring], int]] = {
    Strategy.LEAST_ALLOCATED: _least_allocated,
    Strategy.MOST_ALLOCATED: _most_allocated,
    Strategy.REQUESTED_TO_CAPACITY_RATIO: _requested_to_capacity_ratio,
}
