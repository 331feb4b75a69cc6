"""NodeVolumeLimits plugin: enforces each CSINode's limit on attached volumes per driver."""

from collections import Counter

from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.storage import Storage
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.pods.pod import PodInfo

MAX_VOLUME_COUNT_EXCEEDED = FilterFailure(
    "NodeVolumeLimits", ("node(s) exceed max volume count",), resolvable=True
)


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Build the NodeVolumeLimits filter for a pod."""
    storage = snapshot.storage
    wanted = _attached(pod, storage) if storage.limits else {}

    def check(node: NodeState) -> FilterFailure | None:
        limits = storage.limits.get(node.info.name)
        if not limits:
            return None
        there: dict[tuple[str, str], None] = {}
        for other in node.pods_with_volumes.values():
            there |= _attached(other, storage)
        # A volume that several pods of a node mount is attached once.
        counts = Counter(driver for driver, _ in there | wanted)
        over = any(counts[driver] > limits.get(driver, counts[driver]) for driver, _ in wanted)
        return MAX_VOLUME_COUNT_EXCEEDED if over and not wanted.keys() <= there.keys() else None

    return [PerNodeFilter(snapshot.slots, check)] if wanted else []


def _attached(pod: PodInfo, storage: Storage) -> dict[tuple[str, str], None]:
    """Return the CSI volumes of a pod as (driver, handle) keys."""
    found: dict[tuple[str, str], None] = {}
    for name in pod.volumes.claims:
        claim = storage.claims.get((pod.namespace, name))
        if claim is None:
            continue
        volume = storage.volume_of(claim)
        if volume is not None:
            if volume.driver:
                found[volume.driver, volume.handle] = None
        elif claim.storage_class in storage.classes:
            # Not provisioned yet: identify the volume by its provisioner and claim.
            provisioner = storage.classes[claim.storage_class].provisioner
            found[provisioner, f"{claim.namespace}/{claim.name}"] = None
    return found
