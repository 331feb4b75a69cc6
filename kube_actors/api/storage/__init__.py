"""Matching of claims to volumes, shared by the scheduler and the volume controller.

Holds frozen projections of PersistentVolumeClaim, PersistentVolume and StorageClass. A volume that
``suits`` a claim may still be on the wrong node.
"""

from kube_actors.api.storage.claims import (
    SELECTED_NODE,
    Claim,
    attributes_classes,
    capacity_of,
    project_claim,
    size_of,
)
from kube_actors.api.storage.classes import (
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    StorageClass,
    project_class,
)
from kube_actors.api.storage.volumes import Volume, project_volume, smallest

__all__ = [
    "Claim",
    "LOCAL_PROVISIONER",
    "NO_PROVISIONER",
    "PROVISIONED_BY",
    "SELECTED_NODE",
    "StorageClass",
    "Volume",
    "attributes_classes",
    "capacity_of",
    "project_claim",
    "project_class",
    "project_volume",
    "size_of",
    "smallest",
]
