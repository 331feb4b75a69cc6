"""The scheduler's picture of the cluster: nodes, the pods on them, and pods it has assumed.

An assumed pod counts on its node from the decision on, before the API server has confirmed the
binding: the next decision must not use the same room twice. Confirmation replaces it; a failed
binding forgets it. A nominated pod waits for room that it has others make on a node: pods less
important than it must not take that room first.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from zlib import crc32

from kube_actors.scheduler.devices import Inventory
from kube_actors.scheduler.picture.answers import AnswerBook
from kube_actors.scheduler.picture.budgets import Budget, Budgets
from kube_actors.scheduler.picture.census import Census
from kube_actors.scheduler.picture.node import NodeInfo, NodeState
from kube_actors.scheduler.picture.services import Services
from kube_actors.scheduler.picture.storage import Storage
from kube_actors.scheduler.pods import Company, PodInfo, Scope


class Snapshot:
    """Mutable, owned by one scheduler; every method is synchronous and idempotent.

    ``slots`` has a node or, where one was removed, None; ``order`` has the slots by a hash of the
    nodes' names, so that any run of it is a fair sample of zones and of kinds of nodes. ``version``
    grows with every change. ``image_holders`` says how many nodes have an image.
    """

    def __init__(self) -> None:
        self.nodes: dict[str, NodeState] = {}
        self.slots: list[NodeState | None] = []
        self.order: list[int] = []
        self.answers = AnswerBook()
        self.version = 0
        self._namespaces: dict[str, Mapping[str, str]] = {}
        self.census = Census(self._namespaces)
        self._ranks: list[tuple[int, str]] = []
        self._free_slots: list[int] = []
        self._where: dict[str, str] = {}
        self._assumed: dict[str, str] = {}
        self._stray: dict[str, dict[str, PodInfo]] = {}
        self._nominated: dict[str, str] = {}
        self._nominees: dict[str, dict[str, PodInfo]] = {}
        self._priorities: dict[int, int] = {}
        self._said: dict[object, Any] = {}
        self._said_at = 0
        self.image_holders: dict[str, int] = {}
        self.budgets = Budgets()
        self.services = Services()
        self.storage = Storage()
        self.devices = Inventory()

    def set_namespace(self, name: str, labels: Mapping[str, str] | None) -> None:
        """Learn of a namespace's labels, or (None) of its end."""
        before = self._namespaces.get(name)
        if labels is None:
            self._namespaces.pop(name, None)
        else:
            self._namespaces[name] = labels
        if before != labels:
            self.version += 1
            self.census.forget_scopes()

    def means(self, scopes: Iterable[Scope], pod: Company) -> bool:
        """Say whether all scopes mean a pod, by the namespaces' labels."""
        return all(scope.means(pod, self._namespaces) for scope in scopes)

    def set_budget(self, old: Budget | None, new: Budget | None) -> None:
        """Learn of a disruption budget (old is None), of its change, or (new is None) its end."""
        if old is not None:
            self.budgets.remove(old)
        if new is not None:
            self.budgets.put(new)
        self.version += 1

    def set_node(self, info: NodeInfo) -> None:
        """Learn of a node or of its change; pods heard of before it are counted on it now."""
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
        # Pods may be heard of before their node is: they waited here.
        for pod in self._stray.pop(info.name, {}).values():
            self._count(pod, state, 1)

    def remove_node(self, name: str) -> None:
        """Forget a node; its pods are kept, in case it comes back."""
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
        """Count a pod that the API server shows on a node."""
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
        """Take back an assumption whose binding failed; a confirmed pod stays."""
        if self._assumed.pop(uid, None) is not None:
            self._displace(uid)

    def is_assumed(self, uid: str) -> bool:
        """Tell whether a pod's binding is decided and not confirmed yet."""
        return uid in self._assumed

    def nominate(self, pod: PodInfo, node_name: str) -> None:
        """Keep room for a pod on the node where it has others make some; "" gives it up."""
        self._unnominate(pod.uid)
        if node_name:
            self._nominated[pod.uid] = node_name
            self._nominees.setdefault(node_name, {})[pod.uid] = pod
            self.version += 1

    def _unnominate(self, uid: str) -> None:
        if name := self._nominated.pop(uid, ""):
            del self._nominees[name][uid]
            if not self._nominees[name]:
                del self._nominees[name]
            self.version += 1

    def nomination(self, uid: str) -> str:
        """Name the node where room is kept for a pod, "" for none."""
        return self._nominated.get(uid, "")

    def nominated_beside(self, pod: PodInfo, node_name: str) -> Iterator[PodInfo]:
        """Give those, at least as important as ``pod``, for whom room is kept on a node."""
        for uid, other in self._nominees.get(node_name, {}).items():
            if other.priority >= pod.priority and uid != pod.uid and uid not in self._where:
                yield other

    def kept_from(self, pod: PodInfo) -> set[int]:
        """Give the slots of the nodes where there are such."""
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
        """Name the node that a pod is counted on, assumed or confirmed; "" for none."""
        return self._where.get(uid, "")

    @property
    def least_priority(self) -> int | None:
        """The priority of the least important pod on any node, None without pods."""
        return min(self._priorities, default=None)

    def changed(self) -> None:
        """Learn that ``storage`` is not what it was."""
        self.version += 1

    def remember(self, question: object, answer: object) -> None:
        """Keep what was answered, until anything changes."""
        self._said[question] = answer

    def recall(self, question: object) -> Any:
        """Give what was answered to the same question, None if something has changed since."""
        if self._said_at != self.version:
            self._said_at = self.version
            self._said.clear()
        return self._said.get(question)

    @contextmanager
    def imagine(self, node: NodeState) -> Iterator[Callable[[PodInfo, int], None]]:
        """Look at a node as if pods had come (1) or left (-1), until the block ends.

        What is known of the node stays as it is: it is for who asks anew to see the difference.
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
            return
        stray = self._stray[name]
        del stray[uid]
        if not stray:
            del self._stray[name]

    def _place(self, pod: PodInfo, node_name: str) -> None:
        before = self._where.get(pod.uid)
        state = self.nodes.get(node_name)
        if before == node_name and state is not None:
            known = state.pods[pod.uid]
            if _counts_alike(known, pod):
                # Its binding is confirmed, or its status has moved on: nothing to count anew.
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
