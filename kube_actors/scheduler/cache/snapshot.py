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
from kube_actors.scheduler.devices import Inventory
from kube_actors.scheduler.pods import InterPodConstraints, PodInfo, Scope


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
    fair sample of zones and node types. ``version`` increases with every change. ``image_holders``
    counts the nodes that have each image.
    """

    def __init__(self) -> None:
        self.nodes: dict[str, NodeState] = {}
        self.slots: list[NodeState | None] = []
        self.order: list[int] = []
        self.answers = EquivalenceCache()
        self.version = 0
        self._namespaces: dict[str, Mapping[str, str]] = {}
        self.census = TopologyCounts(self._namespaces)
        self._ranks: list[tuple[int, str]] = []
        self._free_slots: list[int] = []
        self._where: dict[str, str] = {}
        self._assumed: dict[str, str] = {}
        self._stray: dict[str, dict[str, PodInfo]] = {}
        self._nominated: dict[str, str] = {}
        self._nominees: dict[str, dict[str, PodInfo]] = {}
        self._priorities: dict[int, int] = {}
        self._memo: dict[object, Any] = {}
        self._memo_version = 0
        self.image_holders: dict[str, int] = {}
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
            self.census.forget_scopes()

    def means(self, scopes: Iterable[Scope], pod: InterPodConstraints) -> bool:
        """Check whether a pod matches every one of the given label and namespace selectors."""
        return all(scope.means(pod, self._namespaces) for scope in scopes)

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
        self.census.set_node(state.slot, info, state.pods.values())
        self._touch(state)
        # A pod's watch event may arrive before its node's.
        for pod in self._stray.pop(info.name, {}).values():
            self._count(pod, state, 1)

    def remove_node(self, name: str) -> None:
        """Remove a node from the cache. Its pods are remembered, in case the node comes back."""
        state = self.nodes.get(name)
        if state is None:
            return
        if state.pods:
            self._stray[name] = dict(state.pods)
        for pod in list(state.pods.values()):
            self._count(pod, state, -1)
        self.census.set_node(state.slot, None)
        self._count_images(state.info, -1)
        self._touch(state)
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
        self._place(pod, pod.node_name)

    def assume(self, pod: PodInfo, node_name: str) -> None:
        """Count a pod on a node before its binding is confirmed."""
        self._assumed[pod.uid] = node_name
        self._place(pod, node_name)

    def forget(self, uid: str) -> None:
        """Undo ``assume`` after a pod's binding failed. A pod that is confirmed as bound is
        kept.
        """
        if self._assumed.pop(uid, None) is not None:
            self._displace(uid)

    def is_assumed(self, uid: str) -> bool:
        """Check whether a pod's binding is decided but not yet confirmed."""
        return uid in self._assumed

    def nominate(self, pod: PodInfo, node_name: str) -> None:
        """Reserve capacity for a pod on its nominated node; "" clears the nomination."""
        self._unnominate(pod.uid)
        if node_name:
            self._nominated[pod.uid] = node_name
            self._nominees.setdefault(node_name, {})[pod.uid] = pod
            self.version += 1

    def _unnominate(self, uid: str) -> None:
        if name := self._nominated.pop(uid, ""):
            remove_member(self._nominees, name, uid)
            self.version += 1

    def nomination(self, uid: str) -> str:
        """Return a pod's nominated node, or ""."""
        return self._nominated.get(uid, "")

    def nominated_beside(self, pod: PodInfo, node_name: str) -> Iterator[PodInfo]:
        """Yield the other pods that have a claim on a node's capacity ahead of ``pod``.

        These are the pods nominated to the node that have at least its priority.
        """
        for uid, other in self._nominees.get(node_name, {}).items():
            if other.priority >= pod.priority and uid != pod.uid and uid not in self._where:
                yield other

    def kept_from(self, pod: PodInfo) -> set[int]:
        """Return the indexes of the nodes on which capacity is reserved ahead of ``pod``.

        These are the nodes to which another pod of at least its priority is nominated.
        """
        return {
            self.nodes[name].slot
            for name in self._nominees
            if name in self.nodes and any(self.nominated_beside(pod, name))
        }

    def remove_pod(self, uid: str) -> None:
        """Forget a pod, its assumption and its nomination."""
        self._assumed.pop(uid, None)
        self._unnominate(uid)
        self._displace(uid)

    def node_of(self, uid: str) -> str:
        """Return the node that a pod is assumed on or bound to, or ""."""
        return self._where.get(uid, "")

    @property
    def least_priority(self) -> int | None:
        """The lowest priority of any placed pod; None without pods."""
        return min(self._priorities, default=None)

    def changed(self) -> None:
        """Invalidate cached results after a change to ``storage``, ``devices`` or ``services``."""
        self.version += 1

    def remember(self, question: object, answer: object) -> None:
        """Cache the result ``answer`` under the key ``question``, until the cluster state
        changes.
        """
        self._memo[question] = answer

    def recall(self, question: object) -> Any:
        """Return a cached result, or None if there is none or the snapshot has changed."""
        if self._memo_version != self.version:
            self._memo_version = self.version
            self._memo.clear()
        return self._memo.get(question)

    @contextmanager
    def imagine(self, node: NodeState) -> Iterator[Callable[[PodInfo, int], None]]:
        """Try out changes to a node's pods, and undo them when the ``with`` block ends.

        Yields a function that takes a pod and 1 to add it, or -1 to remove it. Cached results are
        not invalidated: callers must rerun the filters to see the difference.
        """
        changes: list[tuple[PodInfo, int]] = []

        def change(pod: PodInfo, by: int) -> None:
            node.count(pod, by)
            self.census.count(pod, node.slot, by)
            self.storage.count(pod, by)
            changes.append((pod, by))

        try:
            yield change
        finally:
            for pod, by in reversed(changes):
                node.count(pod, -by)
                self.census.count(pod, node.slot, -by)
                self.storage.count(pod, -by)

    def _displace(self, uid: str) -> None:
        name = self._where.pop(uid, None)
        if name is None:
            return
        state = self.nodes.get(name)
        if state is not None:
            self._count(state.pods[uid], state, -1)
        else:
            remove_member(self._stray, name, uid)

    def _place(self, pod: PodInfo, node_name: str) -> None:
        before = self._where.get(pod.uid)
        state = self.nodes.get(node_name)
        if before == node_name and state is not None:
            known = state.pods[pod.uid]
            if _counts_alike(known, pod):
                # Only the binding was confirmed or the status changed: nothing to recount.
                state.pods[pod.uid] = pod
                return
        self._displace(pod.uid)
        self._where[pod.uid] = node_name
        if state is not None:
            self._count(pod, state, 1)
        else:
            self._stray.setdefault(node_name, {})[pod.uid] = pod

    def _count(self, pod: PodInfo, state: NodeState, change: int) -> None:
        state.count(pod, change)
        self.census.count(pod, state.slot, change)
        self.storage.count(pod, change)
        left = self._priorities.get(pod.priority, 0) + change
        if left:
            self._priorities[pod.priority] = left
        else:
            del self._priorities[pod.priority]
        self._touch(state)

    def _count_images(self, info: NodeInfo, change: int) -> None:
        for name in info.images:
            self.image_holders[name] = self.image_holders.get(name, 0) + change

    def _touch(self, state: NodeState) -> None:
        self.version += 1
        self.answers.touch(state.slot)


def _counts_alike(one: PodInfo, other: PodInfo) -> bool:
    return (
        one.needs == other.needs
        and one.company == other.company
        and one.deleting == other.deleting
        and one.priority == other.priority
    )
