"""Counts, for affinity and spread rules, the matching pods in each topology domain.

The counts for a rule are computed when it is first queried, and updated incrementally from then on.
Pods of one template are matched once, as a group. For each (anti-)affinity term of a pod that is
already on a node, the pods that have the term are counted for as long as there are any.
"""

from collections import OrderedDict
from collections.abc import Iterable, Iterator

from kube_actors._base.frozen import define, frozen
from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.cache.domains import DomainCounter, TopologyDomains, TopologySpec
from kube_actors.scheduler.cache.node import NodeInfo
from kube_actors.scheduler.cache.selector_index import (
    IndexKey,
    index_keys_of_pod,
    index_keys_of_scope,
)
from kube_actors.scheduler.pods.affinity import (
    InterPodConstraints,
    Namespaces,
    PodSelector,
    PodTerm,
)
from kube_actors.scheduler.pods.pod import PodInfo

COUNTERS_MAX = 1024


@frozen(cache_hash=True)
class CountQuery:
    """Describes which pods to count per topology domain.

    A pod is counted if it matches every selector in ``scopes``. Terminating pods are counted only
    if ``terminating`` is true. ``spec`` defines how nodes are grouped into domains.
    """

    scopes: tuple[PodSelector, ...]
    spec: TopologySpec
    terminating: bool = True


class _PodGroup:
    """A group of pods that affinity and spread rules treat alike, so that it is matched only once.

    They have the same template, and either all or none are terminating. ``pods_by_slot`` counts
    them per node index.
    """

    __slots__ = ("constraints", "counters", "pods_by_slot", "terminating")

    def __init__(self, constraints: InterPodConstraints, terminating: bool) -> None:
        self.constraints = constraints
        self.terminating = terminating
        self.pods_by_slot: dict[int, int] = {}
        self.counters: dict[DomainCounter, None] = {}


@define(eq=False)
class ExistingPodTerm:
    """An affinity or anti-affinity term that pods already on nodes have, and where those pods are.

    ``counter`` counts the pods with this term in each topology domain. ``required`` is "near" for
    required affinity, "apart" for required anti-affinity, and "" for a preferred term.
    """

    term: PodTerm
    required: str
    counter: DomainCounter
    groups: int = 0


class TopologyCounts:
    """Keeps, for each affinity or spread rule in use, the matching pods per topology domain.

    The scheduler's snapshot reports every change of a node or pod to it. ``namespaces`` is the
    snapshot's own mapping of namespace names to labels.
    """

    def __init__(self, namespaces: Namespaces) -> None:
        self._namespaces = namespaces
        self._nodes: dict[int, NodeInfo] = {}
        self._topologies: dict[TopologySpec, TopologyDomains] = {}
        self._groups: dict[tuple[InterPodConstraints, bool], _PodGroup] = {}
        self._groups_by_index: dict[IndexKey, dict[_PodGroup, None]] = {}
        self._counters: OrderedDict[CountQuery, DomainCounter] = OrderedDict()
        self._queries_by_index: dict[IndexKey, dict[CountQuery, None]] = {}
        self._existing_terms: dict[tuple[str, PodTerm], ExistingPodTerm] = {}
        self._terms_by_index: dict[IndexKey, dict[ExistingPodTerm, None]] = {}

    def set_node(self, slot: int, info: NodeInfo | None, pods: Iterable[PodInfo] = ()) -> None:
        """Add, update or (with None) remove a node; ``pods`` are those counted on it."""
        if info is None:
            self._nodes.pop(slot, None)
        else:
            self._nodes[slot] = info
        moved = []
        for topology in self._topologies.values():
            domain = None if info is None else topology.spec.domain_of(info)
            if not topology.has(slot, domain):
                moved.append((topology, domain))
        if not moved:
            return
        counted = list(pods)
        for pod in counted:
            self.count(pod, slot, -1)
        for topology, domain in moved:
            topology.place(slot, domain)
        for pod in counted:
            self.count(pod, slot, 1)

    def count(self, pod: PodInfo, slot: int, change: int) -> None:
        """Update the per-domain counts for a pod added to (1) or removed from (-1) a node."""
        key = (pod.constraints, pod.deleting)
        group = self._groups.get(key)
        if group is None:
            group = self._groups[key] = self._new_group(*key)
        left = group.pods_by_slot.get(slot, 0) + change
        if left:
            group.pods_by_slot[slot] = left
        else:
            del group.pods_by_slot[slot]
        for counter in group.counters:
            counter.add(slot, change)
        if not group.pods_by_slot:
            del self._groups[key]
            self._forget_group(group)

    def counter(self, query: CountQuery) -> DomainCounter:
        """Return the number of pods in each topology domain that match ``query``.

        The result is cached, and is updated as pods change until it is evicted from that LRU cache.
        """
        known = self._counters.get(query)
        if known is not None:
            self._counters.move_to_end(query)
            return known
        counter = DomainCounter(self._topology(query.spec))
        for index_key in index_keys_of_scope(query.scopes[0]):
            self._queries_by_index.setdefault(index_key, {})[query] = None
            for group in self._groups_by_index.get(index_key, ()):
                if self._matches(query, group):
                    group.counters[counter] = None
                    for slot, pods in group.pods_by_slot.items():
                        counter.add(slot, pods)
        self._counters[query] = counter
        if len(self._counters) > COUNTERS_MAX:
            self._forget_query(*self._counters.popitem(last=False))
        return counter

    def terms_selecting(self, pod: InterPodConstraints) -> Iterator[ExistingPodTerm]:
        """Yield the (anti-)affinity terms of pods already on nodes that select this pod."""
        if self._terms_by_index:
            for index_key in index_keys_of_pod(pod):
                for existing in self._terms_by_index.get(index_key, ()):
                    if existing.term.scope.matches(pod, self._namespaces):
                        yield existing

    def forget_scopes(self) -> None:
        """Drop the cached pod counts, because changed namespace labels affect what rules select."""
        while self._counters:
            self._forget_query(*self._counters.popitem())

    def _topology(self, spec: TopologySpec) -> TopologyDomains:
        topology = self._topologies.get(spec)
        if topology is None:
            topology = self._topologies[spec] = TopologyDomains(spec)
            for slot, info in self._nodes.items():
                topology.place(slot, spec.domain_of(info))
        return topology

    def _matches(self, query: CountQuery, group: _PodGroup) -> bool:
        if group.terminating and not query.terminating:
            return False
        return all(scope.matches(group.constraints, self._namespaces) for scope in query.scopes)

    def _new_group(self, constraints: InterPodConstraints, terminating: bool) -> _PodGroup:
        group = _PodGroup(constraints, terminating)
        for index_key in index_keys_of_pod(constraints):
            self._groups_by_index.setdefault(index_key, {})[group] = None
            for query in self._queries_by_index.get(index_key, ()):
                if self._matches(query, group):
                    group.counters[self._counters[query]] = None
        for key in _terms(constraints):
            existing = self._existing_terms.get(key)
            if existing is None:
                required, term = key
                counter = DomainCounter(self._topology(TopologySpec(term.topology_key)))
                existing = self._existing_terms[key] = ExistingPodTerm(term, required, counter)
                for index_key in index_keys_of_scope(term.scope):
                    self._terms_by_index.setdefault(index_key, {})[existing] = None
            existing.groups += 1
            group.counters[existing.counter] = None
        return group

    def _forget_group(self, group: _PodGroup) -> None:
        for index_key in index_keys_of_pod(group.constraints):
            remove_member(self._groups_by_index, index_key, group)
        for key in _terms(group.constraints):
            existing = self._existing_terms[key]
            existing.groups -= 1
            if not existing.groups:
                del self._existing_terms[key]
                for index_key in index_keys_of_scope(existing.term.scope):
                    remove_member(self._terms_by_index, index_key, existing)
                self._release(existing.counter)

    def _forget_query(self, query: CountQuery, counter: DomainCounter) -> None:
        for index_key in index_keys_of_scope(query.scopes[0]):
            remove_member(self._queries_by_index, index_key, query)
            for group in self._groups_by_index.get(index_key, ()):
                group.counters.pop(counter, None)
        self._release(counter)

    def _release(self, counter: DomainCounter) -> None:
        topology = counter.topology
        del topology.counters[counter]
        if not topology.counters:
            del self._topologies[topology.spec]


def _terms(constraints: InterPodConstraints) -> dict[tuple[str, PodTerm], None]:
    """Return a pod's distinct affinity and anti-affinity terms, each with its kind."""
    return dict.fromkeys(
        [
            *(("apart", term) for term in constraints.anti_affinity),
            *(("near", term) for term in constraints.affinity),
            *(("", term) for term in constraints.preferred),
        ]
    )
