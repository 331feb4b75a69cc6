"""The fields of a StorageClass that volume binding and scheduling need."""

from kube_actors._base.frozen import frozen
from kube_actors.api.kinds import Object
from kube_actors.api.selectors import NodeTerm, node_term
from kube_actors.api.simulated import SIMULATE_PREFIX

NO_PROVISIONER = "kubernetes.io/no-provisioner"
LOCAL_PROVISIONER = "kube-actors.io/local"
"""The built-in provisioner: a directory on the first consumer's node."""
DISK_PROVISIONER = "kube-actors.io/disk"
"""Like the local provisioner, but each volume is a file system that can fill up and lose power."""
FUSE_PROVISIONER = "kube-actors.io/fuse"
"""Like the disk provisioner, but root too gets FUSE instead of ext4, and so all disk faults."""
DISK_PROVISIONERS = (DISK_PROVISIONER, FUSE_PROVISIONER)
NODE_PROVISIONERS = (LOCAL_PROVISIONER, *DISK_PROVISIONERS)
"""The built-in provisioners, whose volumes are on one node."""
SIMULATED_VOLUMES = f"{SIMULATE_PREFIX}volumes"
"""The annotation of a StorageClass whose provisioner is simulated: one of ``VOLUME_KINDS``."""
SIMULATED_PROVISIONER = "kube-actors.io/simulated"
"""The provisioner that the volumes of such a class name."""
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"


@frozen
class StorageClass:
    """A StorageClass's provisioner, volume binding mode and allowed topologies.

    ``waits`` is true for WaitForFirstConsumer. ``topologies`` is None if any node is allowed.
    """

    name: str
    provisioner: str
    waits: bool
    topologies: tuple[NodeTerm, ...] | None


def project_class(storage_class: Object) -> StorageClass:
    """Extract the fields that scheduling needs from a storage.k8s.io/v1 StorageClass."""
    topologies = storage_class.get("allowedTopologies")
    terms = [
        {
            "matchExpressions": [
                {"key": each["key"], "operator": "In", "values": each["values"]}
                for each in topology.get("matchLabelExpressions") or ()
            ]
        }
        for topology in topologies or ()
    ]
    return StorageClass(
        storage_class["metadata"]["name"],
        storage_class.get("provisioner", ""),
        storage_class.get("volumeBindingMode") == "WaitForFirstConsumer",
        tuple(map(node_term, terms)) if terms else None,
    )
