"""VolumeRestrictions: some disks and claims are for one pod, or one node, at a time."""

from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.pods.pod import PodInfo

DISK_CONFLICT = FilterFailure(
    "VolumeRestrictions", ("node(s) had no available disk",), resolvable=True
)
READ_WRITE_ONCE_POD_CONFLICT = FilterFailure(
    "VolumeRestrictions",
    (
        "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access"
        " mode",
    ),
    resolvable=True,
)


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Build the filters for ReadWriteOncePod claims and conflicting disks."""
    found: list[Rule] = []
    storage = snapshot.storage
    keys = [(pod.namespace, name) for name in pod.volumes.claims]
    alone = [k for k in keys if k in storage.claims and storage.claims[k].one_pod]
    if alone:
        # Check on every call: preemption simulates removing the other pod.
        found.append(
            PerNodeFilter(
                snapshot.slots,
                lambda _: (
                    READ_WRITE_ONCE_POD_CONFLICT
                    if any(key in storage.claim_ref_counts for key in alone)
                    else None
                ),
            )
        )
    disks = pod.volumes.disks

    def check(node: NodeState) -> FilterFailure | None:
        for other in node.pods_with_volumes.values():
            if any(disk.conflicts(theirs) for disk in disks for theirs in other.volumes.disks):
                return DISK_CONFLICT
        return None

    if disks:
        found.append(PerNodeFilter(snapshot.slots, check))
    return found
