"""Preemption: selects victims so that a higher-priority pod can run, as kube-scheduler does.

Only lower-priority pods can be victims, and only on nodes whose filter failure is resolvable. As
many as possible are reprieved: first those whose eviction violates a disruption budget, and within
each group by descending priority. The best node has the fewest budget violations, then the lowest
victim priorities, then the fewest victims, then the most recently started ones.
"""

from collections.abc import Mapping, Sequence
from functools import reduce

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cycle import Unschedulable, failed_scheduling_message, filter_failure_of
from kube_actors.scheduler.plugins.profile import DEFAULT_PROFILE, Profile
from kube_actors.scheduler.pods.pod import PodInfo

NOT_HELPFUL = "Preemption is not helpful for scheduling"
NO_VICTIMS = "No preemption victims found for incoming pod"
NEVER = "not eligible due to preemptionPolicy=Never."
VICTIMS_TERMINATING = "not eligible due to a terminating pod on the nominated node."
PODS_MAX = 2000
"""After examining this many pods, settle for any candidate so that other pods get scheduled."""


@frozen
class Preemption:
    """The decision to evict one or more pods (``victims``) from a node, to make room for a pod.

    ``candidates`` lists every node on which preemption would work, so that extenders can choose
    another.
    """

    node_name: str
    victims: tuple[PodInfo, ...]
    candidates: Sequence["Candidate"] = attrs.field(default=(), eq=False, repr=False)


@frozen
class NoPreemption:
    """The result when preemption cannot help a pod now; ``message`` says why.

    If ``keep`` is true, the pod keeps its nominated node.
    """

    message: str
    keep: bool = False


@frozen
class Candidate:
    """A node on which preemption would make room, and the pods to evict there (``victims``).

    ``violations`` counts the victims whose eviction would violate a PodDisruptionBudget.
    """

    node_name: str
    victims: tuple[PodInfo, ...]
    violations: int

    def better_than(self, other: "Candidate") -> bool:
        """Check whether preempting on this node is preferable, by kube-scheduler's criteria."""
        if self._costs() != other._costs():
            return self._costs() < other._costs()
        # Victims that started later lose less work.
        return self._earliest_start_time() > other._earliest_start_time()

    def _costs(self) -> tuple[int, int, int, int]:
        priorities = [victim.priority for victim in self.victims]
        # Shifted, so that a victim of negative priority costs something as well.
        total = sum(priority + (1 << 31) for priority in priorities)
        return self.violations, max(priorities), total, len(priorities)

    def _earliest_start_time(self) -> str:
        top = max(victim.priority for victim in self.victims)
        return min(victim.started for victim in self.victims if victim.priority == top)


def preempt(
    pod: PodInfo,
    snapshot: Snapshot,
    refused: Unschedulable,
    *,
    start: int = 0,
    profile: Profile = DEFAULT_PROFILE,
) -> Preemption | NoPreemption:
    """Choose a node and the pods to evict from it so that ``pod`` fits, or return why none helps.

    ``refused`` is the result of the failed scheduling attempt, and ``start`` is the position among
    the nodes at which the search begins. In a large cluster only a share of the nodes is searched,
    as set in the profile, and fewer if they have many pods.
    """
    failures = refused.failures
    refusal = _not_eligible(pod, snapshot, failures)
    if refusal:
        return NoPreemption(refusal, keep=refusal == VICTIMS_TERMINATING)
    cache_key = ("preemption", refused.equivalence_key)
    known: NoPreemption | None = snapshot.cached_result(cache_key)
    if known is not None:
        return known
    names = [name for name, failure in failures.items() if failure.resolvable]
    reasons: list[tuple[str, ...]] = [(NOT_HELPFUL,)] * (len(failures) - len(names))
    least = snapshot.least_priority
    if least is None or least >= pod.priority:
        reasons += [(NO_VICTIMS,)] * len(names)
        names = []
    wanted = max(profile.candidates_min, len(names) * profile.candidates_percent // 100)
    candidates: list[Candidate] = []
    non_violating = pods = 0
    start %= max(1, len(names))
    for name in names[start:] + names[:start]:
        node = snapshot.nodes[name]
        pods += len(node.pods)
        found = _select_victims_on_node(pod, snapshot, node)
        if not isinstance(found, Candidate):
            reasons.append(found)
            continue
        candidates.append(found)
        non_violating += not found.violations
        if (non_violating and len(candidates) >= wanted) or pods >= PODS_MAX:
            break
    if candidates:
        return pick_best_candidate(candidates)
    no_preemption = NoPreemption(failed_scheduling_message(reasons, len(failures)))
    snapshot.cache_result(cache_key, no_preemption)
    return no_preemption


def pick_best_candidate(candidates: Sequence[Candidate]) -> Preemption:
    """Return the best of at least one candidate; the first wins a tie."""
    best = reduce(lambda kept, other: other if other.better_than(kept) else kept, candidates)
    return Preemption(best.node_name, best.victims, candidates)


def _select_victims_on_node(
    pod: PodInfo, snapshot: Snapshot, node: NodeState
) -> Candidate | tuple[str, ...]:
    """Return the victims on this node, or the reasons why preemption would not help."""
    lower = [other for other in node.pods.values() if other.priority < pod.priority]
    if not lower:
        return (NO_VICTIMS,)
    lower.sort(key=_importance)
    with snapshot.simulate_changes(node) as change:
        for other in lower:
            change(other, -1)
        failure = filter_failure_of(pod, snapshot, node)
        if failure is not None:
            return failure.reasons
        violating = snapshot.budgets.violated_by(lower)
        protected = {other.uid for other in violating}
        victims: list[PodInfo] = []
        for other in (*violating, *(each for each in lower if each.uid not in protected)):
            change(other, 1)
            if filter_failure_of(pod, snapshot, node) is not None:
                change(other, -1)
                victims.append(other)
    if not victims:
        # An extender rejected the node, for a reason unrelated to its pods.
        return (NO_VICTIMS,)
    violations = sum(1 for victim in victims if victim.uid in protected)
    return Candidate(node.info.name, tuple(sorted(victims, key=_importance)), violations)


def _importance(pod: PodInfo) -> tuple[int, str, str]:
    return -pod.priority, pod.started or "~", pod.uid


def _not_eligible(pod: PodInfo, snapshot: Snapshot, failures: Mapping[str, FilterFailure]) -> str:
    if pod.preemption_policy == "Never":
        return NEVER
    nominated = snapshot.nomination(pod.uid) or pod.nominated_node
    node = snapshot.nodes.get(nominated)
    is_unresolvable = nominated in failures and not failures[nominated].resolvable
    if (
        node is not None
        and not is_unresolvable
        and _has_terminating_victim(pod, list(node.pods.values()))
    ):
        return VICTIMS_TERMINATING
    return ""


def _has_terminating_victim(pod: PodInfo, others: Sequence[PodInfo]) -> bool:
    return any(o.deleting and o.preempted and o.priority < pod.priority for o in others)
