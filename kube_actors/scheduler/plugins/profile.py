"""How a scheduler is configured: one profile, as in kube-scheduler's ``profiles``.

Defaults are those of ``KubeSchedulerConfiguration`` v1. Plugins go by the names that they have
there; what is not known is refused when a profile is made.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

import attrs

HOSTNAME = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"

WEIGHTS: Mapping[str, int] = {
    "TaintToleration": 3,
    "NodeAffinity": 2,
    "PodTopologySpread": 2,
    "InterPodAffinity": 2,
    "NodeResourcesFit": 1,
    "NodeResourcesBalancedAllocation": 1,
    "ImageLocality": 1,
}


class Strategy(StrEnum):
    """Which nodes ``NodeResourcesFit`` prefers."""

    LEAST_ALLOCATED = "LeastAllocated"
    MOST_ALLOCATED = "MostAllocated"
    REQUESTED_TO_CAPACITY_RATIO = "RequestedToCapacityRatio"


@attrs.frozen
class Scoring:
    """``resources`` are weights by name.

    ``shape`` is for the ratio: (utilization in percent, score from 0 to 10), ascending.
    """

    strategy: Strategy = Strategy.LEAST_ALLOCATED
    resources: tuple[tuple[str, int], ...] = (("cpu", 1), ("memory", 1))
    shape: tuple[tuple[int, int], ...] = ((0, 0), (100, 10))

    def __attrs_post_init__(self) -> None:
        used = [utilization for utilization, _ in self.shape]
        if not used or used != sorted(set(used)) or used[0] < 0 or used[-1] > 100:
            raise ValueError("shape: utilizations must ascend from at least 0 to at most 100")
        if any(not 0 <= score <= 10 for _, score in self.shape):
            raise ValueError("shape: scores must be between 0 and 10")
        if any(not 1 <= weight <= 100 for _, weight in self.resources):
            raise ValueError("resources: weights must be between 1 and 100")


@attrs.frozen
class Profile:
    """``name`` is the ``schedulerName`` of its pods.

    ``weights`` replaces those of single plugins; 0 leaves a plugin out of scoring.
    ``default_spread`` are the TopologySpreadConstraints of pods that have none, among their
    siblings; None is a little by host and zone. ``percentage_of_nodes_to_score`` 0 adapts to the
    cluster's size. ``added_affinity`` is a NodeAffinity that holds for all its pods, beside their
    own. Nodes need not have extended resources that are ``ignored``, by name or by what is before
    the slash. Without ``heeds_others`` what placed pods prefer counts only for a pod that prefers
    something itself. Preemption looks for ``candidates_percent`` of the nodes where it could
    help, or the ``_min``.
    """

    name: str = "default-scheduler"
    weights: Mapping[str, int] = attrs.field(factory=dict)
    scoring: Scoring = attrs.field(factory=Scoring)
    default_spread: tuple[Mapping[str, Any], ...] | None = None
    hard_pod_affinity_weight: int = 1
    percentage_of_nodes_to_score: int = 0
    preempts: bool = True
    added_affinity: Mapping[str, Any] = attrs.field(factory=dict)
    ignored: frozenset[str] = frozenset()
    heeds_others: bool = True
    candidates_min: int = 100
    candidates_percent: int = 10

    def __attrs_post_init__(self) -> None:
        for plugin, weight in self.weights.items():
            if plugin not in WEIGHTS:
                raise ValueError(f"{plugin}: no plugin of this name scores nodes")
            if not 0 <= weight <= 100:
                raise ValueError(f"{plugin}: the weight must be between 0 and 100")
        if not 0 <= self.hard_pod_affinity_weight <= 100:
            raise ValueError("hard_pod_affinity_weight must be between 0 and 100")
        if not 0 <= self.percentage_of_nodes_to_score <= 100:
            raise ValueError("percentage_of_nodes_to_score must be between 0 and 100")

    def weight(self, plugin: str) -> int:
        """Return how much a plugin's score counts."""
        return self.weights.get(plugin, WEIGHTS[plugin])


DEFAULT_PROFILE = Profile()
