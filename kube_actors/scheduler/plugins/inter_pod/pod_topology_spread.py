"""PodTopologySpread plugin: spreads matching pods evenly over the domains of a topology key.

Hard constraints filter nodes, soft ones score them (KEP-895, with KEP-3022's ``minDomains`` and
KEP-3094's node inclusion policies). A pod without constraints gets the profile's default ones,
applied to the pods of its owner or Services.
"""

import math
from collections.abc import Iterator, Sequence
from operator import add

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.cache.domains import DomainCounter, TopologySpec
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.topology_counts import CountQuery
from kube_actors.scheduler.plugins.profile import HOSTNAME, ZONE, Profile
from kube_actors.scheduler.pods.affinity import PodSelector, SpreadConstraint
from kube_actors.scheduler.pods.pod import PodInfo

_UNMATCHED = "node(s) didn't match pod topology spread constraints"
SKEWED = FilterFailure("PodTopologySpread", (_UNMATCHED,), resolvable=True)
SYSTEM_SKEWS = {HOSTNAME: 3, ZONE: 5}
COUNT_BITS = 32
COUNT_MAX = (1 << COUNT_BITS) - 1
UNLABELLED = FilterFailure("PodTopologySpread", (f"{_UNMATCHED} (missing required label)",))


@frozen
class SpreadFilter:
    """The node filter for one ``DoNotSchedule`` topology spread constraint.

    A node passes if the number of matching pods already in its topology domain does not exceed
    ``most``.
    """

    counter: DomainCounter
    most: int

    def feasible_slots(self, slots: list[int]) -> list[int]:
        """Filter the node indexes in ``slots`` to those on which the pod stays within
        ``maxSkew``.
        """
        domains, counts, most = self.counter.topology.domains, self.counter.counts, self.most
        return [slot for slot in slots if (at := domains[slot]) and counts[at] <= most]

    def filter_node(self, slot: int) -> FilterFailure | None:
        """Return the failure for a node that lacks the label or whose domain is full."""
        domain = self.counter.topology.domains[slot]
        if not domain:
            return UNLABELLED
        return SKEWED if self.counter.counts[domain] > self.most else None

    def allowed(self, nodes: int) -> Iterator[int] | None:
        """Return the nodes that pass this filter, if they can be listed without a scan, else None.

        They can if every node is a topology domain of its own. ``nodes`` is the number of nodes.
        """
        return self.counter.below(self.most) if len(self.counter.topology) == nodes else None


def _counters(
    pod: PodInfo, constraints: Sequence[SpreadConstraint], snapshot: Snapshot
) -> list[DomainCounter]:
    requirements = pod.requirements
    selects_nodes = requirements.node_selector or requirements.required_terms is not None
    # A node that lacks one of the keys is infeasible, so it does not count for the other keys.
    keys = tuple(c.topology_key for c in constraints)
    return [
        snapshot.topology_counts.counter(
            CountQuery(
                (c.scope,),
                TopologySpec(
                    c.topology_key,
                    keys if len(keys) > 1 else (),
                    requirements if c.honor_affinity and selects_nodes else None,
                    requirements.tolerations if c.honor_taints else None,
                ),
                terminating=False,
            )
        )
        for c in constraints
    ]


def rules(pod: PodInfo, snapshot: Snapshot) -> list[SpreadFilter]:
    """Build the filters for the pod's hard constraints on the current snapshot."""
    hard = [c for c in snapshot.services.spread(pod.constraints) if c.hard]
    found = []
    for constraint, counter in zip(hard, _counters(pod, hard, snapshot), strict=True):
        least = counter.least if len(counter.topology) >= constraint.min_domains else 0
        own = constraint.scope.selector.matches(pod.constraints.labels)
        most = constraint.max_skew + least - (1 if own else 0)
        found.append(SpreadFilter(counter, most))
    return found


def scores(
    pod: PodInfo, snapshot: Snapshot, slots: list[int], profile: Profile
) -> list[int] | None:
    """Score the nodes by topology spread, from 0 to 100 times the plugin's weight.

    The fewer matching pods a node's domain has, the higher its score. A node without the topology
    label scores worst. Returns None if no soft constraint applies to the pod.
    """
    constraints = pod.constraints
    listed = bool(constraints.spread) or profile.default_spread is not None
    if listed:
        soft = [c for c in snapshot.services.spread(constraints) if not c.hard]
        counters = _counters(pod, soft, snapshot)
        counters_and_skews = list(zip(counters, [c.max_skew for c in soft], strict=True))
    else:
        siblings = snapshot.services.siblings(constraints)
        counters_and_skews = _system_default_counters(siblings, snapshot) if siblings else []
    if not counters_and_skews:
        return None
    # Many nodes have equal counts: pack each node's counts into one integer and compute the score
    # once per distinct value.
    packed_counts = [0] * len(slots)
    weights, outside = [], [False] * len(slots)
    for position, (counter, skew) in enumerate(counters_and_skews):
        here = list(map(counter.topology.domains.__getitem__, slots))
        counts = (
            [n << COUNT_BITS * position for n in counter.counts] if position else counter.counts
        )
        packed_counts = list(map(add, packed_counts, map(counts.__getitem__, here), strict=False))
        # The more domains, the less a single pod is worth.
        many = len(here) if counter.topology.spec.key == HOSTNAME else len(set(here))
        weights.append((math.log(many + 2), skew - 1))
        if listed and 0 in here:
            outside = [out or not domain for out, domain in zip(outside, here, strict=True)]
    raw_scores = {packed: _raw_score(packed, weights) for packed in set(packed_counts)}
    all_labelled = not any(outside)
    known = (
        set(packed_counts)
        if all_labelled
        else {k for k, o in zip(packed_counts, outside, strict=True) if not o}
    )
    values = [raw_scores[packed] for packed in known]
    most, least = max(values, default=0), min(values, default=0)
    weight = profile.weight("PodTopologySpread")
    scaled = {
        packed: weight * (100 * (most + least - value) // most if most else 100)
        for packed, value in raw_scores.items()
    }
    scores = list(map(scaled.__getitem__, packed_counts))
    if all_labelled:
        return scores
    return [0 if out else score for score, out in zip(scores, outside, strict=True)]


def _raw_score(packed: int, weights: list[tuple[float, int]]) -> int:
    total = 0.0
    for weight, more in weights:
        total += (packed & COUNT_MAX) * weight + more
        packed >>= COUNT_BITS
    return round(total)


def _system_default_counters(
    siblings: PodSelector, snapshot: Snapshot
) -> list[tuple[DomainCounter, int]]:
    return [
        (
            snapshot.topology_counts.counter(
                CountQuery((siblings,), TopologySpec(key), terminating=False)
            ),
            skew,
        )
        for key, skew in SYSTEM_SKEWS.items()
    ]
