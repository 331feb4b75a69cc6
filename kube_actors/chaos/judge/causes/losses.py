"""Finds when each pod was out of service, and which fault was responsible. Pure."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from kube_actors.chaos.plan import READY, REQUEST_S, ROLLOUTS, TERMINATING, PodState, count_ready
from kube_actors.chaos.record import Hit, PodTimeline, Record

ORDINARY_OPERATIONS: Final = (*ROLLOUTS, "drain", "scale-down")
"""The faults that a team causes on purpose. They delete pods with their grace period."""
LAG_S: Final = 1.0
_NOTICE_S: Final = 10.0
"""A pod's status may show the effect of a fault this long after the fault has ended."""
_CUTTING: Final = ("process", "network", "pod", "http")
"""The groups of faults that can keep requests from a pod whose status is still ready."""


class Loss(NamedTuple):
    """A period in which a pod was out of service. ``end_s`` is infinite if it never came back.

    ``by`` is the responsible fault. It is None if the pod failed by itself, or the cluster removed
    it.
    """

    pod: PodState
    begin_s: float
    end_s: float
    by: Hit | None


def pods_at(
    timelines: Mapping[str, PodTimeline], workloads: Iterable[str], time_s: float
) -> list[PodState]:
    """Return the states of the pods that ``workloads`` had just before ``time_s``."""
    found: list[PodState] = []
    for changes in filter(None, map(timelines.get, workloads)):
        earlier = (pods for at_s, pods in reversed(changes) if at_s < time_s)
        found += next(earlier, changes[0][1])
    return found


def victims(
    timelines: Mapping[str, PodTimeline], workloads: Iterable[str], hit: Hit
) -> list[PodState]:
    """Return the pods of ``workloads`` that a fault hit, directly or via their node or owner."""
    return [
        pod
        for name in workloads
        for pod in pods_at(timelines, (name,), hit.begin_s)
        if not {name, pod.name, pod.node}.isdisjoint(hit.targets)
    ]


def find_losses(record: Record, workloads: Iterable[str]) -> list[Loss]:
    """Return the periods in which the workloads' pods were cut off by a fault, or not ready."""
    found: list[Loss] = []
    for name in workloads:
        for hit in filter(_cuts_off_at_once, record.hits):
            ready = (pod for pod in victims(record.pods, (name,), hit) if pod.state == READY)
            found += (Loss(pod, hit.begin_s, hit.end_s, hit) for pod in ready)
        found += _status_losses(record, name)
    return sorted(found, key=lambda loss: loss.begin_s)


def _cuts_off_at_once(hit: Hit) -> bool:
    return hit.fault.spec.group in _CUTTING and not hit.has_two_sides


def _status_losses(record: Record, workload: str) -> Iterator[Loss]:
    timeline = record.pods.get(workload, ())
    for index, ((_, before), (time_s, after)) in enumerate(pairwise(timeline)):
        states = {pod.name: pod.state for pod in after}
        for pod in before:
            if pod.state == READY and states.get(pod.name) != READY:
                is_deleted = states.get(pod.name, TERMINATING) == TERMINATING
                by = _fault_behind(record, workload, pod, time_s, is_deleted=is_deleted)
                yield Loss(pod, time_s, _ready_again_s(timeline[index + 1 :], pod.name), by)


def _ready_again_s(timeline: PodTimeline, name: str) -> float:
    returns = (
        time_s for time_s, pods in timeline for p in pods if (p.name, p.state) == (name, READY)
    )
    return next(returns, math.inf)


def starts_of(record: Record, workload: str) -> Iterator[tuple[str, float]]:
    """Yield the name of each pod that became ready during a run, and the time at which it did."""
    for (_, before), (time_s, after) in pairwise(record.pods[workload]):
        was_ready = {pod.name for pod in before if pod.state == READY}
        yield from ((p.name, time_s) for p in after if p.state == READY and p.name not in was_ready)


def _fault_behind(
    record: Record, workload: str, pod: PodState, time_s: float, *, is_deleted: bool
) -> Hit | None:
    """Return the latest fault that explains why a pod stopped being ready at the given time."""
    for hit in reversed(record.hits):
        is_aimed = not {workload, pod.name, pod.node}.isdisjoint(hit.targets)
        if hit.begin_s > time_s + 1e-6 or not is_aimed:
            continue
        if hit.fault.name in ORDINARY_OPERATIONS:
            # A rollout is injected at an instant, but deletes its old pods one after the other.
            is_old = pod.name in (each.name for each in victims(record.pods, (workload,), hit))
            is_due = is_old if hit.fault.name in ROLLOUTS else time_s <= hit.end_s + LAG_S
            if is_deleted and is_due:
                return hit
        elif time_s <= hit.end_s + _NOTICE_S and (pod.node in hit.targets or not hit.has_two_sides):
            return hit
    return None


def losses_of_all_pods(
    record: Record, workloads: Sequence[str], losses: Sequence[Loss], outage_s: float
) -> list[Loss]:
    """Return the downtime of each pod of ``workloads`` during an outage in which all were down.

    Only pods that served before the outage at ``outage_s`` count. The list is empty if any of these
    pods stayed in service, because pod losses then do not explain the outage.
    """
    # A request that is sent just before a fault may time out during the fault.
    latest_s = outage_s + REQUEST_S
    since_s = min(outage_s, *(_short_since_s(record, name, outage_s) for name in workloads))
    serving = {p.name for p in pods_at(record.pods, workloads, since_s - LAG_S) if p.state == READY}
    for name in workloads:
        changes = (pods for at_s, pods in record.pods[name] if since_s <= at_s < outage_s - LAG_S)
        serving |= {pod.name for pods in changes for pod in pods if pod.state == READY}
    current = [each for each in losses if is_during(each, outage_s - LAG_S, latest_s)]
    # For each pod, prefer a loss that a fault explains, and then the earliest loss.
    ranked = sorted(current, key=lambda loss: (loss.by is None, loss.begin_s), reverse=True)
    by_pod = {loss.pod.name: loss for loss in ranked if loss.pod.name in serving}
    if by_pod.keys() != serving:
        return []
    return sorted(by_pod.values(), key=lambda loss: loss.begin_s)


def is_during(loss: Loss, begin_s: float, end_s: float) -> bool:
    """Check whether a pod's downtime, ``loss``, overlaps the period ``begin_s`` to ``end_s``."""
    return loss.begin_s <= end_s and loss.end_s >= begin_s


def _short_since_s(record: Record, workload: str, time_s: float) -> float:
    """Return when the workload's shortage of ready pods at ``time_s`` began.

    Returns infinity if the workload had enough ready pods at that time.
    """
    since_s, replicas = math.inf, record.application.workloads[workload].replicas
    for at_s, pods in (change for change in record.pods[workload] if change[0] <= time_s):
        since_s = min(since_s, at_s) if count_ready(pods) < replicas else math.inf
    return since_s


def movers(record: Record, workload: str, fault: Hit) -> list[Hit]:
    """Return the faults before ``fault`` that moved a workload's pods to other nodes."""

    def nodes(time_s: float) -> list[str]:
        pods = pods_at(record.pods, (workload,), time_s)
        return sorted(pod.node for pod in pods if pod.state != TERMINATING)

    earlier = [
        hit
        for hit in record.hits
        if hit.begin_s < fault.begin_s and victims(record.pods, (workload,), hit)
    ]
    ends_s = [*(hit.begin_s for hit in earlier[1:]), fault.begin_s]
    pairs = zip(earlier, ends_s, strict=False)
    return [hit for hit, end_s in pairs if nodes(hit.begin_s) != nodes(end_s)]
