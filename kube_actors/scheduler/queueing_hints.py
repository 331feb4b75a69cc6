"""Queueing hints: which cluster events may make which unschedulable pods schedulable.

Freed capacity on a node helps pods that lacked it and would now fit there. Added or removed pods
help pods with a matching affinity or spread rule. Other events help pods rejected by a plugin that
reads the changed object. Pods that an event cannot help are not retried for it.
"""

from collections.abc import Iterator

from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.dynamic_resources import DEVICE_PLUGIN
from kube_actors.scheduler.plugins.inter_pod import INTER_POD_PLUGINS
from kube_actors.scheduler.plugins.node.runner import filter_node
from kube_actors.scheduler.plugins.volumes import VOLUME_PLUGINS
from kube_actors.scheduler.pods.affinity import InterPodConstraints, PodSelector
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.queue import SchedulingFailure

CAPACITY_PLUGINS = frozenset(
    {"NodePorts", "NodeResourcesFit", "NodeVolumeLimits", "VolumeRestrictions"}
)
"""Plugins that reject a node because of what its pods already use."""


class QueueingHints:
    """Collects cluster changes, and tells the queue which unschedulable pods they may help.

    An instance is falsy while it has recorded no change.
    """

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._nodes: dict[str, None] = {}
        self._freed_nodes: dict[str, None] = {}
        self._pod_constraints: dict[InterPodConstraints, None] = {}
        self._claims: set[tuple[str, str]] = set()
        self._plugins: set[str] = set()

    def __bool__(self) -> bool:
        return bool(
            self._nodes
            or self._freed_nodes
            or self._pod_constraints
            or self._claims
            or self._plugins
        )

    def node(self, name: str) -> None:
        """Note that a node was added or changed."""
        self._nodes[name] = None

    def capacity_freed(self, name: str) -> None:
        """Note that capacity was freed on a node."""
        self._freed_nodes[name] = None

    def pod_placed(self, pod: PodInfo) -> None:
        """Note that a pod was placed."""
        self._pod_constraints[pod.constraints] = None

    def pod_removed(self, pod: PodInfo, node_name: str) -> None:
        """Note that a pod has left a node, or will never come to it."""
        self._pod_constraints[pod.constraints] = None
        self._freed_nodes[node_name] = None
        # Its claims may be ReadWriteOncePod, which blocks pods on any node.
        self._claims.update((pod.namespace, name) for name in pod.volumes.claims)

    def claim(self, namespace: str, name: str) -> None:
        """Note that a PersistentVolumeClaim or ResourceClaim was added or changed."""
        self._claims.add((namespace, name))

    def plugins(self, *names: str) -> None:
        """Record a cluster change that may help the pods that the named filter plugins rejected."""
        self._plugins.update(names)

    def affects_plugins(self, plugins: frozenset[str]) -> bool:
        """Check whether the recorded changes affect any of the given filter plugins.

        If they do not, the queue skips all pods that only those plugins rejected.
        """
        return bool(
            self._nodes
            or (self._freed_nodes and not CAPACITY_PLUGINS.isdisjoint(plugins))
            or (self._pod_constraints and not INTER_POD_PLUGINS.isdisjoint(plugins))
            or (self._claims and not plugins.isdisjoint((*VOLUME_PLUGINS, DEVICE_PLUGIN)))
            or not self._plugins.isdisjoint(plugins)
        )

    def may_make_schedulable(self, rejection: SchedulingFailure) -> bool:
        """Check whether the recorded changes may make this rejected pod schedulable."""
        if not self._plugins.isdisjoint(rejection.plugins):
            return True
        pod = rejection.pod
        if self._claims and any(
            (pod.namespace, name) in self._claims
            for name in (*pod.volumes.claims, *dict(pod.devices))
        ):
            return True
        if not INTER_POD_PLUGINS.isdisjoint(rejection.plugins):
            constraints, matches = pod.constraints, self._snapshot.matches
            for other in self._pod_constraints:
                if any(matches((scope,), other) for scope in _scopes(constraints, self._snapshot)):
                    return True
                if any(matches((term.scope,), constraints) for term in other.anti_affinity):
                    return True
        nodes, requirements = self._snapshot.nodes, pod.requirements
        names = (
            self._nodes
            if CAPACITY_PLUGINS.isdisjoint(rejection.plugins)
            else self._nodes | self._freed_nodes
        )
        return any(
            name in nodes and filter_node(requirements, nodes[name]) is None for name in names
        )


def _scopes(constraints: InterPodConstraints, snapshot: Snapshot) -> Iterator[PodSelector]:
    """Yield the scopes of a pod's required affinity, anti-affinity and spread rules."""
    yield from (term.scope for term in constraints.affinity)
    yield from (term.scope for term in constraints.anti_affinity)
    yield from (each.scope for each in snapshot.services.spread(constraints) if each.hard)
