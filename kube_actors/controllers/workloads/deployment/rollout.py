"""Rollout arithmetic: computes the size of each ReplicaSet of a Deployment.

The functions are pure and keep two invariants: at most ``replicas + max_surge`` pods are requested,
and no scale-down leaves fewer than ``replicas - max_unavailable`` pods available. The rules are
Kubernetes' (pkg/controller/deployment/rolling.go, sync.go, util/deployment_util.go).
"""

from collections.abc import Sequence
from math import floor
from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.controllers.objects.int_or_percent import scaled_value


@frozen
class Size:
    """One ReplicaSet's desired and available replicas, and its creation order.

    ``max_replicas`` is the Deployment's replicas plus surge at the last scaling (0 if unknown).
    """

    name: str
    replicas: int
    available: int = 0
    created: tuple[float, str] = (0.0, "")
    max_replicas: int = 0


@frozen
class Strategy:
    """A Deployment's desired replicas and strategy, with percentages resolved to pod counts."""

    replicas: int
    rolling: bool
    max_surge: int
    max_unavailable: int

    @property
    def total_max(self) -> int:
        """The maximum total replicas of the old and new ReplicaSets."""
        return self.replicas + self.max_surge


def strategy_of(spec: dict[str, Any]) -> Strategy:
    """Parse a Deployment's strategy, resolving percentages to pod counts.

    ``maxSurge`` rounds up and ``maxUnavailable`` down. If both come to 0, one pod may be
    unavailable.
    """
    replicas = spec.get("replicas", 1)
    strategy = spec.get("strategy") or {}
    if strategy.get("type", "RollingUpdate") != "RollingUpdate":
        return Strategy(replicas, False, 0, 0)
    rolling = strategy.get("rollingUpdate") or {}
    surge = scaled_value(rolling.get("maxSurge", "25%"), replicas, round_up=True)
    unavailable = scaled_value(rolling.get("maxUnavailable", "25%"), replicas, round_up=False)
    if surge == 0 and unavailable == 0:
        unavailable = 1
    return Strategy(replicas, True, surge, min(unavailable, replicas))


def total(sizes: Sequence[Size]) -> int:
    """Return the sum of the ReplicaSets' desired replicas."""
    return sum(size.replicas for size in sizes)


def new_size(strategy: Strategy, new: Size | None, old: Sequence[Size]) -> int:
    """Return the replica count to which a rollout may scale the new ReplicaSet within maxSurge."""
    current = 0 if new is None else new.replicas
    if not strategy.rolling or current > strategy.replicas:
        return strategy.replicas
    room = strategy.total_max - total(old) - current
    if room <= 0:
        return current
    return current + min(room, strategy.replicas - current)


def scale_down_old(strategy: Strategy, new: Size, old: Sequence[Size]) -> dict[str, int]:
    """Return reduced sizes for old ReplicaSets, removing unavailable replicas first."""
    if total(old) == 0:
        return {}
    available_min = strategy.replicas - strategy.max_unavailable
    new_unavailable = new.replicas - new.available
    spare = total(old) + new.replicas - available_min - new_unavailable
    if spare <= 0:
        return {}
    changed: dict[str, int] = {}
    kept: list[Size] = []
    for size in sorted(old, key=lambda size: size.created):
        unhealthy = min(spare, max(0, size.replicas - size.available))
        if unhealthy:
            spare -= unhealthy
            size = evolve(size, replicas=size.replicas - unhealthy)
            changed[size.name] = size.replicas
        kept.append(size)
    available = new.available + sum(size.available for size in kept)
    healthy_spare = available - available_min
    for size in kept:
        if healthy_spare <= 0:
            break
        fewer = min(size.replicas, healthy_spare)
        if fewer:
            healthy_spare -= fewer
            changed[size.name] = size.replicas - fewer
    return changed


def proportional(strategy: Strategy, active: Sequence[Size], reported: int) -> dict[str, int]:
    """Return each active ReplicaSet's new size after its Deployment was scaled.

    The change is distributed in proportion to their sizes. ``reported`` is the Deployment's
    ``status.replicas``; it stands in for the previous total if a ReplicaSet has not recorded one.
    """
    allowed = strategy.total_max if strategy.replicas > 0 else 0
    to_add = allowed - total(active)
    if to_add == 0:
        return {size.name: size.replicas for size in active}
    # Growing favours the larger then newer set, shrinking the larger then older.
    if to_add > 0:
        ordered = sorted(active, key=lambda size: size.created, reverse=True)
    else:
        ordered = sorted(active, key=lambda size: size.created)
    ordered.sort(key=lambda size: -size.replicas)
    added = 0
    result: dict[str, int] = {}
    for size in ordered:
        share = _share(strategy, size, reported)
        left = to_add - added
        share = 0 if left == 0 else min(share, left) if to_add > 0 else max(share, left)
        result[size.name] = size.replicas + share
        added += share
    first = ordered[0].name
    result[first] = max(0, result[first] + to_add - added)
    return result


def _share(strategy: Strategy, size: Size, reported: int) -> int:
    if strategy.replicas == 0:
        return -size.replicas
    before = size.max_replicas or reported
    if before <= 0:
        return 0
    # Go rounds halves away from zero; sizes are never negative here.
    return floor(size.replicas * strategy.total_max / before + 0.5) - size.replicas
