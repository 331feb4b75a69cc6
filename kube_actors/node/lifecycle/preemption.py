"""Selects the pods that the kubelet evicts to admit a critical pod (pkg/kubelet/preemption). Pure.

BestEffort pods go first. Burstable pods are evicted only if that is not enough, and Guaranteed pods
only if both together are not enough. Within a QoS class, the pod that leaves the smallest shortfall
is evicted first.
"""

from collections.abc import Iterable, Mapping, Sequence

from kube_actors._base.frozen import frozen

SYSTEM_CRITICAL_PRIORITY = 2_000_000_000
"""The priority of ``system-cluster-critical``."""
_CLASSES = ("Guaranteed", "Burstable", "BestEffort")

Amounts = Mapping[str, int]


@frozen
class PreemptionCandidate:
    """A preemption candidate: its UID, QoS class and resource requests."""

    uid: str
    qos_class: str
    requests: Amounts


def pods_to_preempt(
    shortfall: Amounts, pods: Sequence[PreemptionCandidate]
) -> list[PreemptionCandidate]:
    """Choose which of ``pods`` to evict to free the resources in ``shortfall``.

    The result is empty if even evicting all of them would free too little.
    """
    if _remaining_shortfall(shortfall, pods):
        return []
    chosen: list[PreemptionCandidate] = []
    for rank, qos_class in enumerate(_CLASSES):
        lower = [each for each in pods if each.qos_class in _CLASSES[rank + 1 :]]
        candidates = [each for each in pods if each.qos_class == qos_class]
        while left := _remaining_shortfall(shortfall, (*chosen, *lower)):
            chosen.append(_closest(left, candidates))
            candidates.remove(chosen[-1])
    return chosen


def _remaining_shortfall(shortfall: Amounts, gone: Iterable[PreemptionCandidate]) -> dict[str, int]:
    given = [each.requests for each in gone]
    left = {name: need - sum(g.get(name, 0) for g in given) for name, need in shortfall.items()}
    return {name: need for name, need in left.items() if need > 0}


def _closest(shortfall: Amounts, candidates: Iterable[PreemptionCandidate]) -> PreemptionCandidate:
    def distance(pod: PreemptionCandidate) -> tuple[float, int, int]:
        left = _remaining_shortfall(shortfall, (pod,))
        squares = sum((need / shortfall[name]) ** 2 for name, need in left.items())
        return squares, pod.requests.get("memory", 0), pod.requests.get("cpu", 0)

    return min(candidates, key=distance)
