"""The scheduling cycle for one pod: filter the nodes, score the feasible ones, pick the best.

Pure: it takes a pod, a snapshot, a rotating start index and a random source, and returns a
``Placement``, or an ``Unschedulable`` with kube-scheduler's FailedScheduling message.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import compress, islice
from operator import add
from random import Random

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.cache.equivalence import FilterFailure, NodeResults
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.dynamic_resources import pre_filter_devices, rules_of_devices
from kube_actors.scheduler.plugins.inter_pod import (
    INTER_POD_PLUGINS,
    inter_pod_rules,
    inter_pod_scores,
)
from kube_actors.scheduler.plugins.node.affinity import NOT_NAMED_BY_AFFINITY
from kube_actors.scheduler.plugins.node.runner import filter_and_score, filter_node
from kube_actors.scheduler.plugins.profile import DEFAULT_PROFILE, Profile
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.plugins.volumes import pre_filter_volumes, rules_of_volumes
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.pods.volumes import NO_VOLUMES

MIN_FEASIBLE_NODES = 100
NO_NODES = "no nodes"
NO_REASON_GIVEN = FilterFailure("Extender", ())
NODE_NAME_MISMATCH = FilterFailure("NodeName", ("node(s) didn't match the requested node name",))


@frozen
class Placement:
    """The node chosen for a pod, and how many nodes were evaluated and found feasible.

    ``slots`` has the cache indexes of the feasible nodes and ``scores`` their scores, so that
    extenders can choose another node.
    """

    node_name: str
    evaluated: int
    feasible: int
    slots: Sequence[int] = attrs.field(default=(), eq=False, repr=False)
    scores: Sequence[int] = attrs.field(default=(), eq=False, repr=False)


@frozen
class Unschedulable:
    """Result for a pod that fits no node; ``failures`` has the filter failure per node name.

    Pods with an equal ``equivalence_key`` are rejected for the same reasons.
    """

    message: str
    failures: Mapping[str, FilterFailure]
    equivalence_key: Hashable = None

    @property
    def plugins(self) -> frozenset[str]:
        """The names of the plugins that rejected a node."""
        return frozenset(failure.filter for failure in self.failures.values())


def num_feasible_nodes_to_find(nodes: int, percentage: int = 0) -> int:
    """Return how many feasible nodes to find before scoring: a percentage, but at least 100.

    0 selects kube-scheduler's adaptive percentage: 50 % minus one point per 125 nodes, at least 5
    %.
    """
    if nodes <= MIN_FEASIBLE_NODES:
        return nodes
    percentage = percentage or max(5, 50 - nodes // 125)
    return max(MIN_FEASIBLE_NODES, nodes * percentage // 100)


def schedule(
    pod: PodInfo,
    snapshot: Snapshot,
    *,
    start: int,
    random: Random,
    profile: Profile = DEFAULT_PROFILE,
) -> Placement | Unschedulable:
    """Choose the best node for a pod, or return why no node fits.

    ``start`` is the position in the node list at which the search begins. The caller advances it
    from pod to pod, so that all nodes get evaluated.
    """
    if not snapshot.order:
        return Unschedulable("no nodes available to schedule pods", {}, NO_NODES)
    requirements = pod.requirements
    pre_filter_failure = pre_filter(pod, snapshot)
    if pre_filter_failure is not None:
        return _reject_all_nodes(pod, snapshot, pre_filter_failure)
    rules = _rules(pod, snapshot)
    nominated = snapshot.slots_reserved_ahead_of(pod)
    cache_key = (profile.name, _equivalence_key(pod, snapshot, bool(rules)), bool(nominated))
    refused: Unschedulable | None = snapshot.cached_result(cache_key)
    # A user's plugin may read anything, so its earlier results prove nothing.
    if refused is not None and not profile.custom:
        return refused
    slots = _candidates(pod, snapshot)
    # Do not cache results for a pod pinned to specific nodes: no other pod would reuse them.
    checks_all_nodes = slots is snapshot.order
    answers = (
        snapshot.equivalence_cache.of(profile.name, requirements)
        if checks_all_nodes
        else NodeResults(slots, len(snapshot.slots))
    )
    wanted = num_feasible_nodes_to_find(len(snapshot.order), profile.percentage_of_nodes_to_score)
    feasible: list[int] = []
    evaluated = 0
    # Nominated pods make rules run on hypothetical state, so their allowed set is not fixed.
    known = (
        (rule.allowed(len(slots)) for rule in rules) if checks_all_nodes and not nominated else ()
    )
    shortlist = next((allowed for allowed in known if allowed is not None), None)
    batches = (
        _batches(slots, start if checks_all_nodes else 0, wanted)
        if shortlist is None
        else _split_into_batches(shortlist, wanted)
    )
    for batch in batches:
        evaluated += len(batch)
        for slot in _unevaluated(answers, batch, snapshot):
            answers.put(
                slot, filter_and_score(requirements, _node(snapshot, slot), profile, snapshot)
            )
        kept = list(compress(batch, map(answers.fits.__getitem__, batch)))
        for rule in rules:
            kept = rule.feasible_slots(kept)
        if nominated:
            kept = [s for s in kept if s not in nominated or _fits(pod, snapshot, s)]
        feasible += kept
        if len(feasible) >= wanted:
            break
    if not feasible:
        refused = _unschedulable_result(pod, snapshot, answers, rules)
        snapshot.cache_result(cache_key, refused)
        return refused
    chosen, totals = feasible[0], [0]
    if len(feasible) > 1:
        totals = _total_scores(pod, snapshot, feasible, answers, profile)
        best = max(totals)
        # Break ties randomly: take the first best node after a random index.
        random_start = random.randrange(len(totals))
        chosen = feasible[totals.index(best, random_start if best in totals[random_start:] else 0)]
    return Placement(_node(snapshot, chosen).info.name, evaluated, len(feasible), feasible, totals)


def pre_filter(pod: PodInfo, snapshot: Snapshot) -> FilterFailure | None:
    """Return the failure that rules out every node for a pod (as PreFilter does), or None."""
    return pre_filter_devices(pod, snapshot) or (
        pre_filter_volumes(pod, snapshot) if pod.volumes.claims else None
    )


def still_fits(pod: PodInfo, snapshot: Snapshot, node_name: str) -> bool:
    """Check whether a pod still fits a node that was chosen before the snapshot changed."""
    node = snapshot.nodes.get(node_name)
    return node is not None and not (
        pre_filter(pod, snapshot) or filter_failure_of(pod, snapshot, node)
    )


def _equivalence_key(pod: PodInfo, snapshot: Snapshot, with_constraints: bool) -> Hashable:
    """Return the pod's equivalence key: on one snapshot, equal keys are rejected alike."""
    return (
        pod.requirements,
        pod.node_name,
        pod.priority,
        pod.constraints if with_constraints else None,
        pod.uid
        if pod.volumes is not NO_VOLUMES or pod.devices or snapshot.nomination(pod.uid)
        else "",
    )


def _rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    custom = snapshot.custom.filters(pod) if snapshot.custom else ()
    return [
        *rules_of_volumes(pod, snapshot),
        *inter_pod_rules(pod, snapshot),
        *rules_of_devices(pod, snapshot),
        *(PerNodeFilter(snapshot.slots, check) for check in custom),
    ]


def _batches(slots: list[int], start: int, length: int) -> Iterator[list[int]]:
    """Yield the nodes in batches, beginning at ``start`` and wrapping around."""
    for begin in range(start, len(slots), length):
        yield slots[begin : begin + length]
    for begin in range(0, start, length):
        yield slots[begin : min(start, begin + length)]


def _split_into_batches(slots: Iterator[int], length: int) -> Iterator[list[int]]:
    while batch := list(islice(slots, length)):
        yield batch


def _unevaluated(answers: NodeResults, batch: list[int], snapshot: Snapshot) -> list[int]:
    unevaluated = answers.unevaluated
    if len(unevaluated) < len(batch):
        # Few nodes changed since the last equivalent pod: evaluate all of them, in any batch.
        # A node that was removed has changed too, and left its slot empty.
        return [slot for slot in unevaluated if snapshot.slots[slot] is not None]
    return [slot for slot in batch if slot in unevaluated]


def _candidates(pod: PodInfo, snapshot: Snapshot) -> list[int]:
    """Return the slots to evaluate: all nodes in order, or only those the pod names."""
    names = (pod.node_name,) if pod.node_name else pod.requirements.names
    if names is None:
        return snapshot.order
    return [snapshot.nodes[name].slot for name in names if name in snapshot.nodes]


def _node(snapshot: Snapshot, slot: int) -> NodeState:
    found = snapshot.slots[slot]
    assert found is not None
    return found


def _fits(pod: PodInfo, snapshot: Snapshot, slot: int) -> bool:
    return filter_failure_of(pod, snapshot, _node(snapshot, slot)) is None


def _total_scores(
    pod: PodInfo, snapshot: Snapshot, slots: list[int], answers: NodeResults, profile: Profile
) -> list[int]:
    totals = list(map(answers.points.__getitem__, slots))
    weighed = inter_pod_scores(pod, snapshot, slots, profile)
    if pod.requirements.preferred_terms:
        preferred = [answer.preferred if (answer := answers.by_slot[s]) else 0 for s in slots]
        if most := max(preferred):
            weight = profile.weight("NodeAffinity")
            weighed.append([weight * (100 * each // most) for each in preferred])
    if answers.intolerable_taints:
        intolerable_taints = [
            answer.intolerable_taints if (answer := answers.by_slot[s]) else 0 for s in slots
        ]
        if most := max(intolerable_taints):
            weight = profile.weight("TaintToleration")
            weighed.append([weight * (100 - 100 * each // most) for each in intolerable_taints])
    if snapshot.custom:
        weighed += snapshot.custom.scores(pod, [_node(snapshot, slot) for slot in slots])
    for scores in weighed:
        totals = list(map(add, totals, scores, strict=False))
    return totals


def filter_failure_of(pod: PodInfo, snapshot: Snapshot, node: NodeState) -> FilterFailure | None:
    """Run the filters on one node, both with and without the pods nominated to it."""
    nominated_pods = list(snapshot.nominated_pods_ahead_of(pod, node.info.name))
    if nominated_pods:
        with snapshot.simulate_changes(node) as change:
            for other in nominated_pods:
                change(other, 1)
            failure = _run_filters(pod, snapshot, node)
        if failure is not None:
            return failure
    return _run_filters(pod, snapshot, node)


def _run_filters(pod: PodInfo, snapshot: Snapshot, node: NodeState) -> FilterFailure | None:
    name, names = node.info.name, pod.requirements.names
    if pod.node_name and pod.node_name != name:
        return NODE_NAME_MISMATCH
    if names is not None and name not in names:
        return NOT_NAMED_BY_AFFINITY
    failure = filter_node(pod.requirements, node)
    if failure is None:
        for rule in _rules(pod, snapshot):
            failure = rule.filter_node(node.slot)
            if failure is not None:
                break
    return failure


def _reject_all_nodes(pod: PodInfo, snapshot: Snapshot, failure: FilterFailure) -> Unschedulable:
    """Reject all nodes at once; like kube-scheduler, give the reason without a node count."""
    failures = dict.fromkeys(snapshot.nodes, failure)
    message = f"0/{len(failures)} nodes are available: {', '.join(failure.reasons)}."
    return Unschedulable(message, failures, pod.uid)


def _unschedulable_result(
    pod: PodInfo, snapshot: Snapshot, answers: NodeResults, rules: Sequence[Rule]
) -> Unschedulable:
    """Build the ``Unschedulable`` result from every node's filter failure."""
    elsewhere = NODE_NAME_MISMATCH if pod.node_name else NOT_NAMED_BY_AFFINITY
    candidates = dict.fromkeys(_candidates(pod, snapshot))
    failures: dict[str, FilterFailure] = {}
    for name, node in snapshot.nodes.items():
        slot = node.slot
        result = None if slot in answers.unevaluated else answers.by_slot[slot]
        failure: FilterFailure | None = elsewhere
        if slot in candidates:
            failure = result.failure if result else filter_node(pod.requirements, node)
        for rule in rules:
            failure = failure or rule.filter_node(slot)
        failure = failure or filter_failure_of(pod, snapshot, node)
        assert failure is not None, f"{pod.key} fits {name} after all"
        failures[name] = failure
    reasons = (failure.reasons for failure in failures.values())
    is_inter_pod = any(failure.filter in INTER_POD_PLUGINS for failure in failures.values())
    equivalence_key = _equivalence_key(pod, snapshot, is_inter_pod)
    return Unschedulable(
        failed_scheduling_message(reasons, len(failures)), failures, equivalence_key
    )


def rejected_by_extenders(
    pod: PodInfo, snapshot: Snapshot, others: Mapping[str, FilterFailure]
) -> Unschedulable:
    """Build the ``Unschedulable`` result for a pod when extenders rejected every feasible node.

    ``others`` has the extenders' reasons by node name. The caller must first have checked, by
    calling ``pre_filter``, that the pod's volume and resource claims do not rule out every node.
    """
    failures = {
        name: others.get(name) or filter_failure_of(pod, snapshot, node) or NO_REASON_GIVEN
        for name, node in snapshot.nodes.items()
    }
    message = failed_scheduling_message(
        (failure.reasons for failure in failures.values()), len(failures)
    )
    return Unschedulable(message, failures, (pod.uid, *others.items()))


def failed_scheduling_message(refusals: Iterable[tuple[str, ...]], nodes: int) -> str:
    """Build the FailedScheduling message "0/N nodes are available: ..." from per-node reasons.

    Each reason is prefixed with its count. The parts are sorted as strings, as in kube-scheduler.
    """
    counts: Counter[str] = Counter()
    for reasons, times in Counter(refusals).items():
        for reason in reasons:
            counts[reason] += times
    parts = sorted(f"{count} {reason}" for reason, count in counts.items())
    return f"0/{nodes} nodes are available:" + (f" {', '.join(parts)}." if parts else "")
