"""Scheduling profile, as in kube-scheduler's ``profiles``.

Defaults and plugin names are those of ``KubeSchedulerConfiguration`` v1. Unknown plugins are
rejected when a profile is created.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.plugins.custom import SchedulerPlugin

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
    """Scoring strategy of ``NodeResourcesFit``."""

    LEAST_ALLOCATED = "LeastAllocated"
    MOST_ALLOCATED = "MostAllocated"
    REQUESTED_TO_CAPACITY_RATIO = "RequestedToCapacityRatio"


@frozen
class Scoring:
    """Scoring settings of ``NodeResourcesFit``; ``resources`` are (name, weight) pairs.

    ``shape`` is for RequestedToCapacityRatio: ascending (utilization in percent, score from 0 to
    10).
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


@frozen
class Profile:
    """A scheduling profile: the plugin settings for one ``schedulerName``.

    Attributes:
        name: The ``schedulerName`` of its pods.
        weights: Overrides of score plugin weights; 0 disables a plugin's score.
        default_spread: TopologySpreadConstraints for pods without any, applied to the pods of the
            same owner or Services. None spreads softly by host and zone.
        percentage_of_nodes_to_score: 0 adapts to the cluster's size.
        added_affinity: A NodeAffinity applied to all its pods in addition to their own.
        ignored: Extended resources that nodes need not have, by name or by group (the part before
            the slash).
        scores_existing_pod_terms: If false, the preferences of placed pods count only for a pod
            that has preferred terms itself.
        candidates_min: Minimum number of candidate nodes that preemption looks for.
        candidates_percent: The same, as a percentage of the nodes where preemption could help.
        custom: The user's own plugins that are enabled in this profile.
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
    scores_existing_pod_terms: bool = True
    candidates_min: int = 100
    candidates_percent: int = 10
    custom: tuple[SchedulerPlugin, ...] = ()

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
        """Return the weight of a score plugin."""
        return self.weights.get(plugin, WEIGHTS[plugin])


DEFAULT_PROFILE = Profile()
