"""Matches PersistentVolumeClaims to volumes, for the scheduler and the volume controller.

Immutable records hold the fields that matching needs from a PersistentVolumeClaim, PersistentVolume
or StorageClass. Node affinity is checked separately, so a volume that fits a claim
(``Volume.suits``) may still be on the wrong node.
"""

from kube_actors.api.simulated import VOLUME_KINDS
from kube_actors.api.storage.claims import (
    SELECTED_NODE,
    Claim,
    attributes_classes,
    capacity_of,
    project_claim,
    size_of,
)
from kube_actors.api.storage.classes import (
    DISK_PROVISIONER,
    DISK_PROVISIONERS,
    FUSE_PROVISIONER,
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    NODE_PROVISIONERS,
    PROVISIONED_BY,
    SIMULATED_PROVISIONER,
    SIMULATED_VOLUMES,
    StorageClass,
    project_class,
)
from kube_actors.api.storage.disks import NetworkDisk, network_disk
from kube_actors.api.storage.volumes import Volume, project_volume, smallest

__all__ = [
    "Claim",
    "DISK_PROVISIONER",
    "DISK_PROVISIONERS",
    "FUSE_PROVISIONER",
    "NODE_PROVISIONERS",
    "LOCAL_PROVISIONER",
    "NO_PROVISIONER",
    "NetworkDisk",
    "PROVISIONED_BY",
    "SELECTED_NODE",
    "SIMULATED_PROVISIONER",
    "SIMULATED_VOLUMES",
    "StorageClass",
    "VOLUME_KINDS",
    "Volume",
    "attributes_classes",
    "capacity_of",
    "network_disk",
    "project_claim",
    "project_class",
    "project_volume",
    "size_of",
    "smallest",
]
