"""NodeResourcesFit plugin: filters by free resources and scores by the configured strategy."""

from collections.abc import Callable
from itertools import pairwise

from kube_actors.scheduler.cache import FilterFailure, NodeState
from kube_actors.scheduler.plugins.profile import Scoring, Strategy
from kube_actors.scheduler.pods import NodeRequirements

TOO_MANY_PODS = "Too many pods"


def refuse(needs: NodeRequirements, node: NodeState) -> FilterFailure | None:
    """Reject a node with insufficient resources, listing each of them.

    Preemption could help unless a request exceeds the node's whole allocatable amount.
    """
    allocatable, requested = node.info.allocatable, node.requested
    short = []
    if len(node.pods) + 1 > allocatable.get("pods", 0):
        short.append(TOO_MANY_PODS)
    for name, value in needs.checked.items():
        if value and value > allocatable.get(name, 0) - requested.get(name, 0):
            short.append(f"Insufficient {name}")
    if not short:
        return None
    hopeless = any(v > allocatable.get(n, 0) for n, v in needs.checked.items())
    return FilterFailure("NodeResourcesFit", tuple(short), resolvable=not hopeless)


def score(needs: NodeRequirements, node: NodeState, scoring: Scoring) -> int:
    """Score from 0 to 100 how full the node would be with the pod, by the configured strategy."""
    rate = _RATES[scoring.strategy]
    total = weights = 0
    for name, weight in scoring.resources:
        capacity = node.info.allocatable.get(name, 0)
        if not capacity:
            continue
        if name == "cpu":
            used = node.cpu + needs.cpu
        elif name == "memory":
            used = node.memory + needs.memory
        elif name in needs.requests:
            used = node.requested.get(name, 0) + needs.requests[name]
        else:
            continue
        total += weight * rate(used, capacity, scoring)
        weights += weight
    return total // weights if weights else 0


def _least(used: int, capacity: int, scoring: Scoring) -> int:
    return (capacity - used) * 100 // capacity if used <= capacity else 0


def _most(used: int, capacity: int, scoring: Scoring) -> int:
    return min(used, capacity) * 100 // capacity


def _ratio(used: int, capacity: int, scoring: Scoring) -> int:
    percent = min(100, used * 100 // capacity)
    shape = scoring.shape
    if percent <= shape[0][0]:
        return shape[0][1] * 10
    for (left, low), (right, high) in pairwise(shape):
        if percent <= right:
            return low * 10 + (high - low) * 10 * (percent - left) // (right - left)
    return shape[-1][1] * 10


_RATES: dict[Strategy, Callable[[int, int, Scoring], int]] = {
    Strategy.LEAST_ALLOCATED: _least,
    Strategy.MOST_ALLOCATED: _most,
    Strategy.REQUESTED_TO_CAPACITY_RATIO: _ratio,
}
