"""What has changed in the cluster, and whom it may help: kube-scheduler's queueing hints.

Room on a node helps whoever lacked room and would now be taken there; pods that come or go help who
has a rule about them; other changes help who was refused by a plugin that reads what has changed.
Whom nothing here helps is not tried again for it.
"""

from collections.abc import Iterator

from kube_actors.scheduler.picture import Snapshot
from kube_actors.scheduler.plugins import AROUND, DEVICE_PLUGIN, VOLUME_PLUGINS, refuse
from kube_actors.scheduler.pods import Company, PodInfo, Scope
from kube_actors.scheduler.queue import Refusal

ROOM = frozenset({"NodePorts", "NodeResourcesFit", "NodeVolumeLimits", "VolumeRestrictions"})
"""Who refuses a node for what is taken there."""


class News:
    """Changes since the queue was told last; false while there are none."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._nodes: dict[str, None] = {}
        self._room: dict[str, None] = {}
        self._companies: dict[Company, None] = {}
        self._claims: set[tuple[str, str]] = set()
        self._plugins: set[str] = set()

    def __bool__(self) -> bool:
        return bool(self._nodes or self._room or self._companies or self._claims or self._plugins)

    def node(self, name: str) -> None:
        """Note that a node is new, or not what it was."""
        self._nodes[name] = None

    def room(self, name: str) -> None:
        """Note that a node has more room than before."""
        self._room[name] = None

    def arrived(self, pod: PodInfo) -> None:
        """Note that a pod was placed."""
        self._companies[pod.company] = None

    def left(self, pod: PodInfo, node_name: str) -> None:
        """Note that a pod has left a node, or will never come to it."""
        self._companies[pod.company] = None
        self._room[node_name] = None
        # Its claims may have been for one pod at a time, wherever that is.
        self._claims.update((pod.namespace, name) for name in pod.volumes.claims)

    def claim(self, namespace: str, name: str) -> None:
        """Note that a claim of a volume or of devices is new or has changed."""
        self._claims.add((namespace, name))

    def plugins(self, *names: str) -> None:
        """Note that something has changed that these plugins read."""
        self._plugins.update(names)

    def concerns(self, plugins: frozenset[str]) -> bool:
        """Say whether anybody whom these plugins have refused may find a node now."""
        return bool(
            self._nodes
            or (self._room and not ROOM.isdisjoint(plugins))
            or (self._companies and not AROUND.isdisjoint(plugins))
            or (self._claims and not plugins.isdisjoint((*VOLUME_PLUGINS, DEVICE_PLUGIN)))
            or not self._plugins.isdisjoint(plugins)
        )

    def helps(self, refusal: Refusal) -> bool:
        """Say whether who was refused so may find a node now."""
        if not self._plugins.isdisjoint(refusal.plugins):
            return True
        pod = refusal.pod
        if self._claims and any(
            (pod.namespace, name) in self._claims
            for name in (*pod.volumes.claims, *dict(pod.devices))
        ):
            return True
        if not AROUND.isdisjoint(refusal.plugins):
            about, means = pod.company, self._snapshot.means
            for other in self._companies:
                if any(means((scope,), other) for scope in _scopes(about, self._snapshot)):
                    return True
                if any(means((term.scope,), about) for term in other.anti_affinity):
                    return True
        nodes, needs = self._snapshot.nodes, pod.needs
        names = self._nodes if ROOM.isdisjoint(refusal.plugins) else self._nodes | self._room
        return any(name in nodes and refuse(needs, nodes[name]) is None for name in names)


def _scopes(company: Company, snapshot: Snapshot) -> Iterator[Scope]:
    """Name everybody that a pod's hard rules are about."""
    yield from (term.scope for term in company.affinity)
    yield from (term.scope for term in company.anti_affinity)
    yield from (each.scope for each in snapshot.services.spread(company) if each.hard)
