"""Finds the faults that an outage needed, among those of a run. Pure."""

import math
from collections.abc import Sequence
from typing import Final

from kube_actors.chaos.plan import READY, TERMINATING, PodState, count_ready
from kube_actors.chaos.record import Hit
from kube_actors.chaos.report.result import Result
from kube_actors.faults import Partition

_LAG_S: Final = 1.0
_CLUSTER_TARGETS: Final = ("node/", "master/", "store/")


def victims(result: Result, workloads: tuple[str, ...], hit: Hit) -> list[PodState]:
    """Return the pods of the workloads that a fault hit, itself or through their node or owner."""
    return [
        pod
        for name in workloads
        for pod in result.pods_at((name,), hit.begin_s)
        if not {name, pod.name, pod.node}.isdisjoint(hit.targets)
    ]


def needed_faults(
    result: Result, workloads: tuple[str, ...], begin_s: float, end_s: float, *, was_held: bool
) -> list[Hit]:
    """Return the faults that were active in a period, or whose damage had not been repaired.

    With ``was_held``, replacements could not start, which faults elsewhere may have caused.
    """
    earlier = [hit for hit in result.hits if hit.begin_s <= end_s]
    direct = [hit for hit in earlier if victims(result, workloads, hit)]
    since_s = min([begin_s, *(_short_since_s(result, name, begin_s) for name in workloads)])
    found = [hit for hit in direct if _over_s(result, workloads, hit) >= since_s - _LAG_S]
    active = [hit for hit in earlier if hit.end_s >= begin_s - _LAG_S]
    if not found:
        last = sorted(direct, key=lambda hit: hit.end_s)[-1:]
        is_recent = last and not (last[0].fault.spec.lasting or active)
        found = last if is_recent else active or sorted(earlier, key=lambda hit: hit.end_s)[-1:]
    if was_held:
        elsewhere = (h for h in active if any(t.startswith(_CLUSTER_TARGETS) for t in h.targets))
        found = [*found, *elsewhere]
    return [hit for hit in earlier if hit in found]


def movers(result: Result, workloads: tuple[str, ...], fault: Hit) -> list[Hit]:
    """Return the faults before ``fault`` after which the workloads' pods were on other nodes."""

    def nodes(time_s: float) -> list[str]:
        pods = result.pods_at(workloads, time_s)
        return sorted(pod.node for pod in pods if pod.state != TERMINATING)

    earlier = [
        hit
        for hit in result.hits
        if hit.begin_s < fault.begin_s and victims(result, workloads, hit)
    ]
    ends_s = [*(hit.begin_s for hit in earlier[1:]), fault.begin_s]
    pairs = zip(earlier, ends_s, strict=False)
    return [hit for hit, end_s in pairs if nodes(hit.begin_s) != nodes(end_s)]


def _short_since_s(result: Result, workload: str, time_s: float) -> float:
    """Return since when a workload had lacked a ready pod, at a time; infinity if it did not."""
    since_s, replicas = math.inf, result.application.workloads[workload].replicas
    for at_s, pods in (change for change in result.pods[workload] if change[0] <= time_s):
        since_s = min(since_s, at_s) if count_ready(pods) < replicas else math.inf
    return since_s


def _over_s(result: Result, workloads: tuple[str, ...], hit: Hit) -> float:
    """Return when a fault ended. A rollout ends when its last old pod begins to stop."""
    if hit.fault.name != "rollout-restart":
        return hit.end_s
    old = {pod.name for pod in victims(result, workloads, hit)}
    times = sorted({at_s for name in workloads for at_s, _ in result.pods[name]})
    for at_s in (at_s for at_s in times if at_s >= hit.begin_s):
        pods = result.pods_at(workloads, math.nextafter(at_s, math.inf))
        old &= {pod.name for pod in pods if pod.state == READY}
        if not old:
            return at_s
    return result.end_s


def label(result: Result, workloads: tuple[str, ...], hits: Sequence[Hit]) -> str:
    """Name some faults briefly, in their order: the row already says whose pods they hit."""
    zones = result.application.zones

    def one(hit: Hit) -> str:
        name, targets = hit.fault.name, set(hit.targets)
        if zones.keys().isdisjoint(targets) and victims(result, workloads, hit):
            return name
        zone = zones.get(hit.targets[0]) if len(targets) > 1 else ""
        if zone and targets == {node for node in zones if zones[node] == zone}:
            return f"{name} zone {zone}"
        # Each selector of a partition is a side, and a comma would make two of them one.
        separator = " " if isinstance(hit.fault, Partition) else ","
        text = f"{name} {separator.join(getattr(hit.fault, 'targets', ()))}".strip()
        peers = getattr(hit.fault, "peers", ())
        return f"{text} peers={','.join(peers)}" if peers else text

    labels = [one(hit) for hit in result.hits if hit in hits]
    counts = {text: labels.count(text) for text in labels}
    return " + ".join(f"{text} ×{n}" if n > 1 else text for text, n in counts.items()) or "no fault"
