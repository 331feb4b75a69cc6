"""The scheduler cache's snapshot: nodes and their bound, assumed and nominated pods.

An assumed pod counts on its node from the decision on, before the API server confirms the binding,
so that the next decision cannot use the same capacity. Confirmation replaces it; a failed binding
removes it. A nominated pod waits for capacity that preemption frees on a node, which pods of lower
priority must not take first.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Protocol
from zlib import crc32

from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.cache.budgets import Budget, Budgets
from kube_actors.scheduler.cache.equivalence import EquivalenceCache, FilterFailure
from kube_actors.scheduler.cache.node import NodeInfo, NodeState
from kube_actors.scheduler.cache.services import Services
from kube_actors.scheduler.cache.storage import Storage
from kube_actors.scheduler.cache.topology_counts import TopologyCounts
from kube_actors.scheduler.devices.inventory import Inventory
from kube_actors.scheduler.pods.affinity import InterPodConstraints, PodSelector
from kube_actors.scheduler.pods.pod import PodInfo


class CustomRules(Protocol):
    """The users' own filter and score plugins, as the scheduling cycle calls them."""

    def filters(self, pod: PodInfo) -> list[Callable[[NodeState], FilterFailure | None]]:
        """Return the functions that accept or reject a node for this pod."""

    def scores(self, pod: PodInfo, nodes: Sequence[NodeState]) -> list[list[int]]:
        """Return each plugin's weighted scores for the nodes."""


class Snapshot:
    """One scheduler's mutable view of the cluster; every method is synchronous and idempotent.

    ``slots`` is the list of nodes, with None where one was removed; a node's index in it is called
    its slot. ``order`` lists the slots by a hash of the node name, so that any range of it is a
    fair sample of zones and node types. ``version`` increases with every change.
    ``image_node_counts`` counts the nodes that have each image.
    """

    def __init__(self) -> None:
        self.nodes: dict[str, NodeState] = {}
        self.slots: list[NodeState | None] = []
        self.order: list[int] = []
        self.equivalence_cache = EquivalenceCache()
        self.version = 0
        self._namespaces: dict[str, Mapping[str, str]] = {}
        self.topology_counts = TopologyCounts(self._namespaces)
        self._ranks: list[tuple[int, str]] = []
        self._free_slots: list[int] = []
        self._node_by_pod: dict[str, str] = {}
        self._assumed: dict[str, str] = {}
        self._pods_of_unknown_nodes: dict[str, dict[str, PodInfo]] = {}
        self._nominated: dict[str, str] = {}
        self._nominated_by_node: dict[str, dict[str, PodInfo]] = {}
        self._priorities: dict[int, int] = {}
        self._memo: dict[object, Any] = {}
        self._memo_version = 0
        self.image_node_counts: dict[str, int] = {}
        self.budgets = Budgets()
        self.services = Services()
        self.storage = Storage()
        self.devices = Inventory()
        self.custom: CustomRules | None = None

    def set_namespace(self, name: str, labels: Mapping[str, str] | None) -> None:
        """Set a namespace's labels, or remove the namespace with None."""
        before = self._namespaces.get(name)
        if labels is None:
            self._namespaces.pop(name, None)
        else:
            self._namespaces[name] = labels
        if before != labels:
            self.version += 1
            self.topology_counts.forget_scopes()

    def matches(self, scopes: Iterable[PodSelector], pod: InterPodConstraints) -> bool:
        """Check whether a pod matches every one of the given label and namespace selectors."""
        return all(scope.matches(pod, self._namespaces) for scope in scopes)

    def set_budget(self, old: Budget | None, new: Budget | None) -> None:
        """Add (``old`` is None), update or remove (``new`` is None) a disruption budget."""
        self.budgets.change(old, new)
        self.version += 1

    def set_node(self, info: NodeInfo) -> None:
        """Add or update a node in the cache, and add any of its pods that were seen before it."""
        state = self.nodes.get(info.name)
        if state is None:
            slot = self._free_slots.pop() if self._free_slots else len(self.slots)
            state = self.nodes[info.name] = NodeState(info, slot)
            if slot == len(self.slots):
                self.slots.append(state)
            else:
                self.slots[slot] = state
            rank = (crc32(info.name.encode()), info.name)
            position = bisect_left(self._ranks, rank)
            self._ranks.insert(position, rank)
            self.order.insert(position, slot)
        else:
            self._count_images(state.info, -1)
        self._count_images(info, 1)
        state.info = info
        self.topology_counts.set_node(state.slot, info, state.pods.values())
        self._invalidate(state)
        # A pod's watch event may arrive before its node's.
        for pod in self._pods_of_unknown_nodes.pop(info.name, {}).values():
            self._count(pod, state, 1)

    def remove_node(self, name: str) -> None:
        """Remove a node from the cache. Its pods are remembered, in case the node comes back."""
        state = self.nodes.get(name)
        if state is None:
            return
        if state.pods:
            self._pods_of_unknown_nodes[name] = dict(state.pods)
        for pod in list(state.pods.values()):
            self._count(pod, state, -1)
        self.topology_counts.set_node(state.slot, None)
        self._count_images(state.info, -1)
        self._invalidate(state)
        del self.nodes[name]
        self.slots[state.slot] = None
        self._free_slots.append(state.slot)
        position = bisect_left(self._ranks, (crc32(name.encode()), name))
        del self._ranks[position], self.order[position]

    def set_pod(self, pod: PodInfo) -> None:
        """Update the cache from a pod's watch event, so that a bound pod counts on its node.

        A finished pod is removed. So is an unbound pod, unless it is assumed on a node.
        """
        if pod.terminal or not pod.node_name:
            if pod.terminal or pod.uid not in self._assumed:
                self.remove_pod(pod.uid)
            return
        self._assumed.pop(pod.uid, None)
        self._unnominate(pod.uid)
        self._add_to_node(pod, pod.node_name)

    def assume(self, pod: PodInfo, node_name: str) -> None:
        """Count a pod on a node before its binding is confirmed."""
        self._assumed[pod.uid] = node_name
        self._add_to_node(pod, node_name)

    def forget(self, uid: str) -> None:
        """Undo ``assume`` after a pod's binding failed. A pod that is confirmed as bound is
        kept.
        """
        if self._assumed.pop(uid, None) is not None:
            self._remove_from_node(uid)

    def is_assumed(self, uid: str) -> bool:
        """Check whether a pod's binding is decided but not yet confirmed."""
        return uid in self._assumed

    def nominate(self, pod: PodInfo, node_name: str) -> None:
        """Reserve capacity for a pod on its nominated node; "" clears the nomination."""
        self._unnominate(pod.uid)
        if node_name:
            self._nominated[pod.uid] = node_name
            self._nominated_by_node.setdefault(node_name, {})[pod.uid] = pod
            self.version += 1

    def _unnominate(self, uid: str) -> None:
        if name := self._nominated.pop(uid, ""):
            remove_member(self._nominated_by_node, name, uid)
            self.version += 1

    def nomination(self, uid: str) -> str:
        """Return a pod's nominated node, or ""."""
        return self._nominated.get(uid, "")

    def nominated_pods_ahead_of(self, pod: PodInfo, node_name: str) -> Iterator[PodInfo]:
        """Yield the other pods that have a claim on a node's capacity ahead of ``pod``.

        These are the pods nominated to the node that have at least its priority.
        """
        for uid, other in self._nominated_by_node.get(node_name, {}).items():
            if other.priority >= pod.priority and uid != pod.uid and uid not in self._node_by_pod:
                yield other

    def slots_reserved_ahead_of(self, pod: PodInfo) -> set[int]:
        """Return the indexes of the nodes on which capacity is reserved ahead of ``pod``.

        These are the nodes to which another pod of at least its priority is nominated.
        """
        return {
            self.nodes[name].slot
            for name in self._nominated_by_node
            if name in self.nodes and any(self.nominated_pods_ahead_of(pod, name))
        }

    def remove_pod(self, uid: str) -> None:
        """Forget a pod, its assumption and its nomination."""
        self._assumed.pop(uid, None)
        self._unnominate(uid)
        self._remove_from_node(uid)

    def node_of(self, uid: str) -> str:
        """Return the node that a pod is assumed on or bound to, or ""."""
        return self._node_by_pod.get(uid, "")

    @property
    def least_priority(self) -> int | None:
        """The lowest priority of any placed pod; None without pods."""
        return min(self._priorities, default=None)

    def changed(self) -> None:
        """Invalidate cached results after a change to ``storage``, ``devices`` or ``services``."""
        self.version += 1

    def cache_result(self, key: object, result: object) -> None:
        """Cache ``result`` under ``key``, until the cluster state changes."""
        self._memo[key] = result

    def cached_result(self, key: object) -> Any:
        """Return a cached result, or None if there is none or the snapshot has changed."""
        if self._memo_version != self.version:
            self._memo_version = self.version
            self._memo.clear()
        return self._memo.get(key)

    @contextmanager
    def simulate_changes(self, node: NodeState) -> Iterator[Callable[[PodInfo, int], None]]:
        """Try out changes to a node's pods, and undo them when the ``with`` block ends.

        Yields a function that takes a pod and 1 to add it, or -1 to remove it. Cached results are
        not invalidated: callers must rerun the filters to see the difference.
        """
        changes: list[tuple[PodInfo, int]] = []

        def change(pod: PodInfo, by: int) -> None:
            node.count(pod, by)
            self.topology_counts.count(pod, node.slot, by)
            self.storage.count(pod, by)
            changes.append((pod, by))

        try:
            yield change
        finally:
            for pod, by in reversed(changes):
                node.count(pod, -by)
                self.topology_counts.count(pod, node.slot, -by)
                self.storage.count(pod, -by)

    def _remove_from_node(self, uid: str) -> None:
        name = self._node_by_pod.pop(uid, None)
        if name is None:
            return
        state = self.nodes.get(name)
        if state is not None:
            self._count(state.pods[uid], state, -1)
        else:
            remove_member(self._pods_of_unknown_nodes, name, uid)

    def _add_to_node(self, pod: PodInfo, node_name: str) -> None:
        before = self._node_by_pod.get(pod.uid)
        state = self.nodes.get(node_name)
        if before == node_name and state is not None:
            known = state.pods[pod.uid]
            if _same_for_scheduling(known, pod):
                # Only the binding was confirmed or the status changed: nothing to recount.
                state.pods[pod.uid] = pod
                return
        self._remove_from_node(pod.uid)
        self._node_by_pod[pod.uid] = node_name
        if state is not None:
            self._count(pod, state, 1)
        else:
            self._pods_of_unknown_nodes.setdefault(node_name, {})[pod.uid] = pod

    def _count(self, pod: PodInfo, state: NodeState, change: int) -> None:
        state.count(pod, change)
        self.topology_counts.count(pod, state.slot, change)
        self.storage.count(pod, change)
        left = self._priorities.get(pod.priority, 0) + change
        if left:
            self._priorities[pod.priority] = left
        else:
            del self._priorities[pod.priority]
        self._invalidate(state)

    def _count_images(self, info: NodeInfo, change: int) -> None:
        for name in info.images:
            self.image_node_counts[name] = self.image_node_counts.get(name, 0) + change

    def _invalidate(self, state: NodeState) -> None:
        self.version += 1
        self.equivalence_cache.invalidate(state.slot)


def _same_for_scheduling(one: PodInfo, other: PodInfo) -> bool:
    return (
        one.requirements == other.requirements
        and one.constraints == other.constraints
        and one.deleting == other.deleting
        and one.priority == other.priority
    )
