"""InterPodAffinity plugin: the affinity and anti-affinity of a pod and of placed pods."""

from collections.abc import Iterator

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.cache.domains import DomainCounter, TopologySpec
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.topology_counts import CountQuery
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.plugins.rule import Rule
from kube_actors.scheduler.pods.pod import PodInfo

AFFINITY_MISMATCH = FilterFailure("InterPodAffinity", ("node(s) didn't match pod affinity rules",))
ANTI_AFFINITY_MISMATCH = FilterFailure(
    "InterPodAffinity", ("node(s) didn't match pod anti-affinity rules",), resolvable=True
)
EXISTING_ANTI_AFFINITY_MISMATCH = FilterFailure(
    "InterPodAffinity",
    ("node(s) didn't satisfy existing pods anti-affinity rules",),
    resolvable=True,
)


@frozen
class AffinityFilter:
    """The filter for a required affinity term: the node's domain must contain a matching pod.

    ``first`` is true if no pod matches yet and the pod matches its own terms. It may then go to any
    topology domain.
    """

    counter: DomainCounter
    first: bool

    def feasible_slots(self, slots: list[int]) -> list[int]:
        """Filter the node indexes in ``slots`` to those that satisfy the pod affinity term."""
        domains, counts = self.counter.topology.domains, self.counter.counts
        if self.first:
            return [slot for slot in slots if domains[slot]]
        return [slot for slot in slots if counts[domains[slot]]]

    def filter_node(self, slot: int) -> FilterFailure | None:
        """Return the failure if the node does not satisfy the affinity term."""
        return None if self.feasible_slots([slot]) else AFFINITY_MISMATCH

    def allowed(self, nodes: int) -> None:
        """Return None, meaning that this filter offers no shortlist of nodes to check.

        Matching pods are rarely so many that scanning all nodes is slow.
        """


@frozen
class AntiAffinityFilter:
    """The filter for a required anti-affinity term: it rejects nodes near a conflicting pod.

    ``counter`` counts the conflicting pods per topology domain, and ``failure`` is the failure to
    report.
    """

    counter: DomainCounter
    failure: FilterFailure

    def feasible_slots(self, slots: list[int]) -> list[int]:
        """Filter the node indexes in ``slots`` to those with no conflicting pod in their domain."""
        domains, counts = self.counter.topology.domains, self.counter.counts
        return [slot for slot in slots if not counts[domains[slot]]]

    def filter_node(self, slot: int) -> FilterFailure | None:
        """Return the filter failure if the node's topology domain has a conflicting pod, else
        None.
        """
        return None if self.feasible_slots([slot]) else self.failure

    def allowed(self, nodes: int) -> Iterator[int] | None:
        """Return the nodes that pass this filter, if they can be listed without a scan, else None.

        They can if every node is a topology domain of its own. ``nodes`` is the number of nodes.
        """
        return self.counter.below(0) if len(self.counter.topology) == nodes else None


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Build the node filters for required inter-pod affinity and anti-affinity.

    They cover the pod's own terms first, then the anti-affinity of the pods already on nodes.
    """
    constraints, topology_counts = pod.constraints, snapshot.topology_counts
    found: list[Rule] = []
    if constraints.affinity:
        # A pod counts only if it matches all terms.
        scopes = tuple(term.scope for term in constraints.affinity)
        near = [
            topology_counts.counter(CountQuery(scopes, TopologySpec(t.topology_key)))
            for t in constraints.affinity
        ]
        first = not any(counter.pods for counter in near) and snapshot.matches(scopes, constraints)
        found += [AffinityFilter(counter, first) for counter in near]
    for term in constraints.anti_affinity:
        counter = topology_counts.counter(
            CountQuery((term.scope,), TopologySpec(term.topology_key))
        )
        if counter.pods:
            found.append(AntiAffinityFilter(counter, ANTI_AFFINITY_MISMATCH))
    for existing in topology_counts.terms_selecting(constraints):
        if existing.required == "apart":
            found.append(AntiAffinityFilter(existing.counter, EXISTING_ANTI_AFFINITY_MISMATCH))
    return found


def scores(
    pod: PodInfo, snapshot: Snapshot, slots: list[int], profile: Profile
) -> list[int] | None:
    """Score the nodes by inter-pod affinity, from 0 to 100 times the plugin's weight.

    Both the pod's own terms and those of the pods already on nodes count. Returns None if no term
    distinguishes the nodes.
    """
    if not (profile.scores_existing_pod_terms or pod.constraints.preferred):
        return None
    weighted_counters = [
        (
            snapshot.topology_counts.counter(
                CountQuery((term.scope,), TopologySpec(term.topology_key))
            ),
            term.weight,
        )
        for term in pod.constraints.preferred
    ]
    for existing in snapshot.topology_counts.terms_selecting(pod.constraints):
        if existing.required == "near":
            weighted_counters.append((existing.counter, profile.hard_pod_affinity_weight))
        elif existing.required == "":
            weighted_counters.append((existing.counter, existing.term.weight))
    weighted_counters = [
        (counter, weight) for counter, weight in weighted_counters if counter.pods and weight
    ]
    if not weighted_counters:
        return None
    totals = [0] * len(slots)
    for counter, weight in weighted_counters:
        domains, counts = counter.topology.domains, counter.counts
        totals = [
            total + weight * counts[domains[slot]]
            for total, slot in zip(totals, slots, strict=True)
        ]
    most, least = max(totals), min(totals)
    if most == least:
        return None
    weight = profile.weight("InterPodAffinity")
    return [weight * (100 * (total - least) // (most - least)) for total in totals]
