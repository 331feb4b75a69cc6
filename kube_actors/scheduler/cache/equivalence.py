"""Equivalence cache: lets pods of one template reuse each node's filter and score results.

These results depend only on the node and on what the pod requires of it. So they hold for every pod
with the same requirements, until that node changes.
"""

from collections import OrderedDict
from collections.abc import Iterable
from typing import NamedTuple

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.pods.requirements import NodeRequirements

ENTRIES_MAX = 64


@frozen
class FilterFailure:
    """The reasons why a filter plugin rejected a node for a pod.

    ``resolvable`` is true if preempting pods on that node could help.
    """

    filter: str
    reasons: tuple[str, ...]
    resolvable: bool = False


class NodeResult(NamedTuple):
    """One node's filter result and scores.

    ``points`` is the weighted sum of the scores that need no normalization across nodes.
    ``preferred`` is the weight of the matching preferred node affinity terms,
    ``intolerable_taints`` the number of untolerated PreferNoSchedule taints.
    """

    failure: FilterFailure | None
    points: int = 0
    preferred: int = 0
    intolerable_taints: int = 0


class NodeResults:
    """The cached filter and score results of all nodes, for pods with the same requirements.

    The lists are indexed by the node's position in the cache (its slot). ``fits`` marks the
    feasible nodes. ``unevaluated`` holds the nodes that have changed or were never evaluated.
    ``intolerable_taints`` counts the nodes with untolerated PreferNoSchedule taints.
    """

    __slots__ = ("by_slot", "fits", "intolerable_taints", "points", "unevaluated")

    def __init__(self, slots: Iterable[int], size: int) -> None:
        self.by_slot: list[NodeResult | None] = [None] * size
        self.fits = [False] * size
        self.points = [0] * size
        self.intolerable_taints = 0
        self.unevaluated = dict.fromkeys(slots)

    def put(self, slot: int, result: NodeResult) -> None:
        """Store a node's result."""
        self.unevaluated.pop(slot, None)
        before = self.by_slot[slot]
        self.intolerable_taints += (result.intolerable_taints > 0) - (
            before is not None and before.intolerable_taints > 0
        )
        self.by_slot[slot] = result
        self.fits[slot] = result.failure is None
        self.points[slot] = result.points

    def grow(self, more: int) -> None:
        """Make room in the result lists for additional nodes; ``more`` is their number."""
        self.by_slot.extend([None] * more)
        self.fits.extend([False] * more)
        self.points.extend([0] * more)


class EquivalenceCache:
    """An LRU cache of per-node plugin results, shared by pods with the same requirements.

    There is one entry for each combination of scheduling profile and pod requirements.
    """

    def __init__(self) -> None:
        self._entries: OrderedDict[tuple[str, NodeRequirements], NodeResults] = OrderedDict()
        self._slots = 0

    def of(self, profile: str, requirements: NodeRequirements) -> NodeResults:
        """Return the per-node results for a profile and a pod's requirements, creating them if new.

        The caller reads the entry and fills in what is missing, before the cluster snapshot
        changes.
        """
        key = (profile, requirements)
        known = self._entries.get(key)
        if known is not None:
            self._entries.move_to_end(key)
            return known
        known = self._entries[key] = NodeResults(range(self._slots), self._slots)
        if len(self._entries) > ENTRIES_MAX:
            self._entries.popitem(last=False)
        return known

    def invalidate(self, slot: int) -> None:
        """Invalidate the cached results of a node that has changed."""
        more = slot + 1 - self._slots
        for known in self._entries.values():
            if more > 0:
                known.grow(more)
            known.unevaluated[slot] = None
        self._slots += max(0, more)
