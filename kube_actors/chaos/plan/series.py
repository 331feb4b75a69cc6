"""Decides the order and duration of faults that are injected in turn into one application. Pure."""

from collections import Counter
from collections.abc import Collection
from typing import Final

from kube_actors.chaos.plan.application import (
    TERMINATING,
    Application,
    Objects,
    pods_by_workload,
    replica_counts,
    state_of,
)
from kube_actors.faults import Fault, Schedule, parse_selectors

_SHORT_S: Final = 15.0
_MEDIUM_S: Final = 50.0
_LONG_S: Final = 130.0
"""A node kill counts as long from this duration on.

By then the dead node has been noticed, and the programs' own timeouts have expired.
"""
_ROUTINE: Final = ("rollout-restart", "pod-kill")
_KEEPS_PODS: Final = ("container-exit", "partition", "pause", "kill", "clock-skew")


def urgency(schedule: Schedule, *, checks_data: bool) -> tuple[int, int]:
    """Return a sort key that puts short faults, and faults that are likely to lose data, first.

    Faults that move pods come last, because the application must be reinstalled before the next
    node fault. If no data is checked, routine faults (rollouts and pod deletions) come first of
    all.
    """
    entry, *later = schedule.entries
    name, for_s = entry.fault.name, entry.for_s or 0
    if name in _ROUTINE and not checks_data:
        return -1, _ROUTINE.index(name)
    sides: tuple[str, ...] = getattr(entry.fault, "targets", ())
    if name not in _KEEPS_PODS or (name == "kill" and for_s > _SHORT_S):
        return 5, {"kill": 1, "drain": 2}.get(name, 3)
    if sides == ("node/*",):
        return 0, 0
    if for_s <= _SHORT_S:
        return 2, 0
    is_split = len(sides) > 1
    if is_split and later:  # A crash during a partition.
        return 1, 0
    if for_s <= _MEDIUM_S:
        return (1, 0) if is_split and not getattr(entry.fault, "one_way", False) else (3, 0)
    # Some systems give up on their primary only after a minute or more.
    return (1, 1) if is_split and sides[0].startswith("member 1 of ") else (4, not is_split)


def placement_of(app: Application) -> Counter[tuple[str, str]]:
    """Return the number of the application's pods for each pair of workload and node."""
    workloads = app.workloads.items()
    return Counter((name, state_of(pod).node) for name, each in workloads for pod in each.pods)


def needs_first_placement(schedule: Schedule) -> bool:
    """Check whether a fault targets specific nodes, and so relies on the initial pod placement."""
    sides = (side for entry in schedule.entries for side in getattr(entry.fault, "targets", ()))
    selectors = (selector for side in sides for selector in parse_selectors(side))
    return any(each.pattern.startswith("node/") and each.text != "node/*" for each in selectors)


def is_spent(fault: Fault, nodes: Collection[str], lasted_s: float, objects: Objects) -> bool:
    """Check whether a drain or node kill can end early, because no pod is left to move or start.

    ``nodes`` are the nodes that the fault hit.
    """
    if fault.name == "kill" and lasted_s < _LONG_S:
        return False
    counts = replica_counts(objects)
    for name, pods in pods_by_workload(objects).items():
        staying = [state for state in map(state_of, pods) if state.state != TERMINATING]
        hit = sum(state.node in nodes for state in staying)
        # Only a ReplicaSet replaces a pod of a dead node.
        if hit and name.startswith(("deployment/", "replicaset/")):
            return False
        ready, desired = counts.get(name, (0, 0))
        if ready < (desired - hit if fault.name == "kill" else desired):
            return False
    return True
