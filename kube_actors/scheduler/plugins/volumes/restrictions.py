"""VolumeRestrictions: some disks and claims are for one pod, or one node, at a time."""

from kube_actors.scheduler.cache import FilterFailure, NodeState, Snapshot
from kube_actors.scheduler.plugins.rule import EachNode, Rule
from kube_actors.scheduler.pods import PodInfo

TAKEN = FilterFailure("VolumeRestrictions", ("node(s) had no available disk",), resolvable=True)
ONE_POD = FilterFailure(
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
            EachNode(
                snapshot.slots,
                lambda _: ONE_POD if any(key in storage.users for key in alone) else None,
            )
        )
    disks = pod.volumes.disks

    def check(node: NodeState) -> FilterFailure | None:
        for other in node.mounting.values():
            if any(disk.conflicts(theirs) for disk in disks for theirs in other.volumes.disks):
                return TAKEN
        return None

    if disks:
        found.append(EachNode(snapshot.slots, check))
    return found
