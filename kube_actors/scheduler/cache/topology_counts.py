"""Counts, for affinity and spread rules, the matching pods in each topology domain.

The counts for a rule are computed when it is first queried, and updated incrementally from then on.
Pods of one template are matched once, as a group. For each (anti-)affinity term of a pod that is
already on a node, the pods that have the term are counted for as long as there are any.
"""

from collections import OrderedDict
from collections.abc import Iterable, Iterator

from kube_actors._base.frozen import define, frozen
from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.cache.domains import Region, Span, Tally
from kube_actors.scheduler.cache.node import NodeInfo
from kube_actors.scheduler.cache.selector_index import Shelf, index_keys_of_pod, index_keys_of_scope
from kube_actors.scheduler.pods import InterPodConstraints, Namespaces, PodInfo, PodTerm, Scope

TALLIES_MAX = 1024


@frozen(cache_hash=True)
class CountQuery:
    """Describes which pods to count per topology domain.

    A pod is counted if it matches every selector in ``scopes``. Terminating pods are counted only
    if ``leaving`` is true. ``span`` defines how nodes are grouped into domains.
    """

    scopes: tuple[Scope, ...]
    span: Span
    leaving: bool = True


class _Group:
    """A group of pods that affinity and spread rules treat alike, so that it is matched only once.

    They have the same template, and either all or none are terminating. ``places`` counts them per
    node index.
    """

    __slots__ = ("company", "leaving", "places", "tallies")

    def __init__(self, company: InterPodConstraints, leaving: bool) -> None:
        self.company = company
        self.leaving = leaving
        self.places: dict[int, int] = {}
        self.tallies: dict[Tally, None] = {}


@define(eq=False)
class Carried:
    """An affinity or anti-affinity term that pods already on nodes have, and where those pods are.

    ``tally`` counts the pods with this term in each topology domain. ``required`` is "near" for
    required affinity, "apart" for required anti-affinity, and "" for a preferred term.
    """

    term: PodTerm
    required: str
    tally: Tally
    groups: int = 0


class TopologyCounts:
    """Keeps, for each affinity or spread rule in use, the matching pods per topology domain.

    The scheduler's snapshot reports every change of a node or pod to it. ``namespaces`` is the
    snapshot's own mapping of namespace names to labels.
    """

    def __init__(self, namespaces: Namespaces) -> None:
        self._namespaces = namespaces
        self._nodes: dict[int, NodeInfo] = {}
        self._regions: dict[Span, Region] = {}
        self._groups: dict[tuple[InterPodConstraints, bool], _Group] = {}
        self._shelved: dict[Shelf, dict[_Group, None]] = {}
        self._tallies: OrderedDict[CountQuery, Tally] = OrderedDict()
        self._queries_by_index: dict[Shelf, dict[CountQuery, None]] = {}
        self._carried: dict[tuple[str, PodTerm], Carried] = {}
        self._speaking: dict[Shelf, dict[Carried, None]] = {}

    def set_node(self, slot: int, info: NodeInfo | None, pods: Iterable[PodInfo] = ()) -> None:
        """Add, update or (with None) remove a node; ``pods`` are those counted on it."""
        if info is None:
            self._nodes.pop(slot, None)
        else:
            self._nodes[slot] = info
        moved = []
        for region in self._regions.values():
            domain = None if info is None else region.span.domain_of(info)
            if not region.has(slot, domain):
                moved.append((region, domain))
        if not moved:
            return
        counted = list(pods)
        for pod in counted:
            self.count(pod, slot, -1)
        for region, domain in moved:
            region.place(slot, domain)
        for pod in counted:
            self.count(pod, slot, 1)

    def count(self, pod: PodInfo, slot: int, change: int) -> None:
        """Update the per-domain counts for a pod added to (1) or removed from (-1) a node."""
        key = (pod.company, pod.deleting)
        group = self._groups.get(key)
        if group is None:
            group = self._groups[key] = self._new_group(*key)
        left = group.places.get(slot, 0) + change
        if left:
            group.places[slot] = left
        else:
            del group.places[slot]
        for tally in group.tallies:
            tally.add(slot, change)
        if not group.places:
            del self._groups[key]
            self._forget_group(group)

    def tally(self, question: CountQuery) -> Tally:
        """Return the number of pods in each topology domain that match the query ``question``.

        The result is cached, and is updated as pods change until it is evicted from that LRU cache.
        """
        known = self._tallies.get(question)
        if known is not None:
            self._tallies.move_to_end(question)
            return known
        tally = Tally(self._region(question.span))
        for shelf in index_keys_of_scope(question.scopes[0]):
            self._queries_by_index.setdefault(shelf, {})[question] = None
            for group in self._shelved.get(shelf, ()):
                if self._means(question, group):
                    group.tallies[tally] = None
                    for slot, pods in group.places.items():
                        tally.add(slot, pods)
        self._tallies[question] = tally
        if len(self._tallies) > TALLIES_MAX:
            self._forget_question(*self._tallies.popitem(last=False))
        return tally

    def terms_selecting(self, pod: InterPodConstraints) -> Iterator[Carried]:
        """Yield the (anti-)affinity terms of pods already on nodes that select this pod."""
        if self._speaking:
            for shelf in index_keys_of_pod(pod):
                for carried in self._speaking.get(shelf, ()):
                    if carried.term.scope.means(pod, self._namespaces):
                        yield carried

    def forget_scopes(self) -> None:
        """Drop the cached pod counts, because changed namespace labels affect what rules select."""
        while self._tallies:
            self._forget_question(*self._tallies.popitem())

    def _region(self, span: Span) -> Region:
        region = self._regions.get(span)
        if region is None:
            region = self._regions[span] = Region(span)
            for slot, info in self._nodes.items():
                region.place(slot, span.domain_of(info))
        return region

    def _means(self, question: CountQuery, group: _Group) -> bool:
        if group.leaving and not question.leaving:
            return False
        return all(scope.means(group.company, self._namespaces) for scope in question.scopes)

    def _new_group(self, company: InterPodConstraints, leaving: bool) -> _Group:
        group = _Group(company, leaving)
        for shelf in index_keys_of_pod(company):
            self._shelved.setdefault(shelf, {})[group] = None
            for question in self._queries_by_index.get(shelf, ()):
                if self._means(question, group):
                    group.tallies[self._tallies[question]] = None
        for key in _terms(company):
            carried = self._carried.get(key)
            if carried is None:
                required, term = key
                tally = Tally(self._region(Span(term.topology_key)))
                carried = self._carried[key] = Carried(term, required, tally)
                for shelf in index_keys_of_scope(term.scope):
                    self._speaking.setdefault(shelf, {})[carried] = None
            carried.groups += 1
            group.tallies[carried.tally] = None
        return group

    def _forget_group(self, group: _Group) -> None:
        for shelf in index_keys_of_pod(group.company):
            remove_member(self._shelved, shelf, group)
        for key in _terms(group.company):
            carried = self._carried[key]
            carried.groups -= 1
            if not carried.groups:
                del self._carried[key]
                for shelf in index_keys_of_scope(carried.term.scope):
                    remove_member(self._speaking, shelf, carried)
                self._release(carried.tally)

    def _forget_question(self, question: CountQuery, tally: Tally) -> None:
        for shelf in index_keys_of_scope(question.scopes[0]):
            remove_member(self._queries_by_index, shelf, question)
            for group in self._shelved.get(shelf, ()):
                group.tallies.pop(tally, None)
        self._release(tally)

    def _release(self, tally: Tally) -> None:
        region = tally.region
        del region.tallies[tally]
        if not region.tallies:
            del self._regions[region.span]


def _terms(company: InterPodConstraints) -> dict[tuple[str, PodTerm], None]:
    """Return a pod's distinct affinity and anti-affinity terms, each with its kind."""
    return dict.fromkeys(
        [
            *(("apart", term) for term in company.anti_affinity),
            *(("near", term) for term in company.affinity),
            *(("", term) for term in company.preferred),
        ]
    )
