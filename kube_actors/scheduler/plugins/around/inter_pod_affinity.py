"""InterPodAffinity: whom a pod wants near or far, and who wants it near or far."""

from collections.abc import Iterator

import attrs

from kube_actors.scheduler.picture import Misfit, Question, Snapshot, Span, Tally
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.plugins.rule import Rule
from kube_actors.scheduler.pods import PodInfo

ALONE = Misfit("InterPodAffinity", ("node(s) didn't match pod affinity rules",))
AVOIDED = Misfit(
    "InterPodAffinity", ("node(s) didn't match pod anti-affinity rules",), resolvable=True
)
REPELLED = Misfit(
    "InterPodAffinity",
    ("node(s) didn't satisfy existing pods anti-affinity rules",),
    resolvable=True,
)


@attrs.frozen
class Near:
    """The domain must hold a friend; ``first`` of its kind, a pod may begin in any domain."""

    tally: Tally
    first: bool

    def keep(self, slots: list[int]) -> list[int]:
        """Keep the nodes where friends are."""
        domains, counts = self.tally.region.domains, self.tally.counts
        if self.first:
            return [slot for slot in slots if domains[slot]]
        return [slot for slot in slots if counts[domains[slot]]]

    def refuse(self, slot: int) -> Misfit | None:
        """Say that nobody is near."""
        return None if self.keep([slot]) else ALONE

    def allowed(self, nodes: int) -> None:
        """Friends are seldom so many that looking at all nodes would be long."""


@attrs.frozen
class Apart:
    """The domain must not hold any of those counted."""

    tally: Tally
    misfit: Misfit

    def keep(self, slots: list[int]) -> list[int]:
        """Keep the nodes where none of them are."""
        domains, counts = self.tally.region.domains, self.tally.counts
        return [slot for slot in slots if not counts[domains[slot]]]

    def refuse(self, slot: int) -> Misfit | None:
        """Say who is in the way."""
        return None if self.keep([slot]) else self.misfit

    def allowed(self, nodes: int) -> Iterator[int] | None:
        """Give the nodes where none of them are, where each is a domain."""
        return self.tally.below(0) if len(self.tally.region) == nodes else None


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Make ready for this moment: the pod's own affinity, its anti-affinity, then the others'."""
    company, census = pod.company, snapshot.census
    found: list[Rule] = []
    if company.affinity:
        # A friend is who matches all terms at once.
        scopes = tuple(term.scope for term in company.affinity)
        near = [census.tally(Question(scopes, Span(t.topology_key))) for t in company.affinity]
        first = not any(tally.pods for tally in near) and snapshot.means(scopes, company)
        found += [Near(tally, first) for tally in near]
    for term in company.anti_affinity:
        tally = census.tally(Question((term.scope,), Span(term.topology_key)))
        if tally.pods:
            found.append(Apart(tally, AVOIDED))
    for carried in census.speaking_of(company):
        if carried.required == "apart":
            found.append(Apart(carried.tally, REPELLED))
    return found


def scores(
    pod: PodInfo, snapshot: Snapshot, slots: list[int], profile: Profile
) -> list[int] | None:
    """Score from 0 to 100, times the plugin's weight, by what the pod and those placed prefer.

    None when nobody has a wish.
    """
    if not (profile.heeds_others or pod.company.preferred):
        return None
    wishes = [
        (snapshot.census.tally(Question((term.scope,), Span(term.topology_key))), term.weight)
        for term in pod.company.preferred
    ]
    for carried in snapshot.census.speaking_of(pod.company):
        if carried.required == "near":
            wishes.append((carried.tally, profile.hard_pod_affinity_weight))
        elif carried.required == "":
            wishes.append((carried.tally, carried.term.weight))
    wishes = [(tally, weight) for tally, weight in wishes if tally.pods and weight]
    if not wishes:
        return None
    totals = [0] * len(slots)
    for tally, weight in wishes:
        domains, counts = tally.region.domains, tally.counts
        totals = [
            total + weight * counts[domains[slot]]
            for total, slot in zip(totals, slots, strict=True)
        ]
    most, least = max(totals), min(totals)
    if most == least:
        return None
    weight = profile.weight("InterPodAffinity")
    return [weight * (100 * (total - least) // (most - least)) for total in totals]
