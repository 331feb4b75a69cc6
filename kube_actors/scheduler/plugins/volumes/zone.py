"""VolumeZone: a volume whose labels name zones or regions is mounted by nodes in them only."""

from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.pods.pod import PodInfo

ZONE_CONFLICT = FilterFailure("VolumeZone", ("node(s) had no available volume zone",))
# The old names of the labels, and those that nodes have today.
LABELS = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region": "topology.kubernetes.io/region",
}


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Build the VolumeZone filter for a pod."""
    storage = snapshot.storage
    places: list[tuple[str, list[str]]] = []
    for name in pod.volumes.claims:
        claim = storage.claims.get((pod.namespace, name))
        volume = storage.volume_of(claim) if claim else None
        if volume is not None:
            # A replicated volume lists several zones in one value, separated by "__".
            places += [
                (key, volume.labels[key].split("__")) for key in LABELS if key in volume.labels
            ]

    def check(node: NodeState) -> FilterFailure | None:
        labels = node.info.labels
        if not any(key in labels for key in LABELS):
            return None
        for key, allowed in places:
            if labels.get(key, labels.get(LABELS[key])) not in allowed:
                return ZONE_CONFLICT
        return None

    return [PerNodeFilter(snapshot.slots, check)] if places else []
