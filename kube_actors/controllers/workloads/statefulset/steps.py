"""Selects the StatefulSet pods to create, delete or replace next.

With ``OrderedReady`` each pod waits until all before it are available, and pods are deleted in
reverse order; ``Parallel`` does not wait. Scaling happens before updating. An update replaces pods
from the highest ordinal down to the partition, one at a time or up to ``maxUnavailable`` at once
(pkg/controller/statefulset/stateful_set_control.go).
"""

from collections.abc import Mapping

from kube_actors.controllers.loop import Effect, independent
from kube_actors.controllers.objects.pods import PodRecord
from kube_actors.controllers.workloads.statefulset.claims import missing_claims, must_wait
from kube_actors.controllers.workloads.statefulset.plan import (
    DesiredState,
    StatefulState,
    ordinal_of,
    revision_of,
)
from kube_actors.controllers.workloads.statefulset.pods import creation, deletion, named


def next_steps(state: StatefulState, plan: DesiredState) -> list[Effect]:
    """Return the next effects: create missing pods, then delete surplus ones, then update."""
    by_ordinal = {ordinal_of(pod.name): pod for pod in state.pods}
    fills: list[list[Effect]] = []
    for ordinal in range(plan.first, plan.end):
        pod = by_ordinal.get(ordinal)
        fills.append(_fill(state, plan, ordinal, pod))
        if plan.ordered and not plan.well(pod):
            return [effect for fill in fills for effect in fill]
    effects = _slow_start(fills)
    condemned = [
        by_ordinal[ordinal]
        for ordinal in sorted(by_ordinal, reverse=True)
        if not plan.first <= ordinal < plan.end
    ]
    if plan.ordered and condemned:
        return [*effects, *_remove_last(plan, condemned)]
    effects += _slow_start([[] if pod.deleting else [deletion(plan, pod)] for pod in condemned])
    return effects + _update(plan, by_ordinal)


def _slow_start(steps: list[list[Effect]]) -> list[Effect]:
    """Batch per-pod effects in groups of 1, 2, 4 …; a failure stops only the later batches."""
    sizes = (1 << power for power in range(len(steps).bit_length()))
    return [effect for size in sizes for effect in independent(*steps[size - 1 : 2 * size - 1])]


def _fill(
    state: StatefulState, plan: DesiredState, ordinal: int, pod: PodRecord | None
) -> list[Effect]:
    if pod is None:
        name = f"{plan.owner.name}-{ordinal}"
        return [] if must_wait(state, plan, name) else creation(state, plan, ordinal)
    if pod.finished:
        return [] if pod.deleting else [deletion(plan, pod)]
    claims = missing_claims(state, plan, pod.name) if pod.phase == "Pending" else []
    return [*claims, *named(pod)]


def _remove_last(plan: DesiredState, condemned: list[PodRecord]) -> list[Effect]:
    """Delete the highest surplus pod, unless both it and a lower one are unavailable."""
    last, *others = condemned
    if last.deleting:
        return []
    if not plan.well(last) and not all(plan.well(pod) for pod in others):
        return []
    return [deletion(plan, last)]


def _update(plan: DesiredState, by_ordinal: Mapping[int, PodRecord]) -> list[Effect]:
    """Delete outdated pods from the highest ordinal down, within ``maxUnavailable``.

    With ``Parallel``, outdated pods that are already unavailable go first, outside that limit.
    """
    if plan.rolling is None:
        return []
    if "maxUnavailable" not in plan.rolling:
        return _update_next(plan, by_ordinal)
    everyone = [by_ordinal.get(ordinal) for ordinal in range(plan.first, plan.end)]
    budget = plan.unavailable_max - sum(1 for pod in everyone if not plan.well(pod))
    old = [
        pod
        for ordinal in range(plan.end - 1, plan.partition - 1, -1)
        if (pod := by_ordinal.get(ordinal)) is not None
        and revision_of(pod) != plan.update
        and not pod.deleting
        and not pod.finished
    ]
    ill = [] if plan.ordered else [pod for pod in old if not plan.well(pod)]
    serving = [pod for pod in old if pod not in ill]
    return [deletion(plan, pod) for pod in (*ill, *serving[: max(0, budget)])]


def _update_next(plan: DesiredState, by_ordinal: Mapping[int, PodRecord]) -> list[Effect]:
    """Delete the highest outdated pod, once all pods above it are available.

    This is Kubernetes' rule while the gate MaxUnavailableStatefulSet is off, even for ``Parallel``.
    """
    for ordinal in range(plan.end - 1, plan.partition - 1, -1):
        pod = by_ordinal.get(ordinal)
        if pod is not None and pod.active and revision_of(pod) != plan.update:
            return [deletion(plan, pod)]
        if not plan.well(pod):
            break
    return []
