"""Cache records of claims, volumes and storage classes for the volume controller."""

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.storage import (
    NODE_PROVISIONERS,
    PROVISIONED_BY,
    SIMULATED_PROVISIONER,
    SIMULATED_VOLUMES,
    Claim,
    NetworkDisk,
    StorageClass,
    Volume,
    network_disk,
    project_claim,
    project_class,
    project_volume,
    size_of,
)
from kube_actors.controllers.loop import CachedObject, identity

PROVISIONER_ANNOTATIONS = (
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
)
"""The annotations that external provisioners wait for."""
BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
BIND_COMPLETED = "pv.kubernetes.io/bind-completed"


@frozen
class ClaimRecord(CachedObject):
    """A cached PVC, with the ``phase`` and ``capacity`` (bytes) from its status.

    ``provisioner`` names the external provisioner that was asked to create a volume for it.
    ``source`` is true if it has a ``dataSourceRef``, and ``completed`` if it has the bind-completed
    annotation.
    """

    claim: Claim
    phase: str
    capacity: int
    provisioner: str
    source: bool
    completed: bool


@frozen
class VolumeRecord(CachedObject):
    """A cached PersistentVolume; ``policy`` is its reclaim policy.

    ``provisioner`` names the provisioner that created the volume and is responsible for deleting
    it. ``chosen`` is true if this controller bound the volume, and false if its creator pre-bound
    it. ``disk`` is set if the volume may have to be attached.
    """

    volume: Volume
    phase: str
    policy: str
    capacity: str
    deleting: bool
    provisioner: str
    chosen: bool
    disk: NetworkDisk | None = None

    @property
    def made_here(self) -> bool:
        """Check whether a built-in provisioner created the volume."""
        return self.provisioner in (*NODE_PROVISIONERS, SIMULATED_PROVISIONER)


@frozen
class ClassRecord(CachedObject):
    """A cached StorageClass with its reclaim ``policy``.

    ``options`` means that it has parameters or mount options. ``simulated`` is the kind of volume
    that stands in for its provisioner's, or None.
    """

    storage_class: StorageClass
    policy: str
    options: bool
    simulated: str | None = None


def claim_record(claim: Object) -> ClaimRecord:
    """Build a PVC's cache record for volume binding."""
    status, annotations = claim.get("status") or {}, claim["metadata"].get("annotations") or {}
    return ClaimRecord(
        *identity(claim),
        claim=project_claim(claim),
        phase=status.get("phase") or "",
        capacity=size_of(status.get("capacity")),
        provisioner=annotations.get(PROVISIONER_ANNOTATIONS[0], ""),
        source="dataSourceRef" in claim.get("spec", {}),
        completed=BIND_COMPLETED in annotations,
    )


def volume_record(volume: Object) -> VolumeRecord:
    """Build a PersistentVolume's cache record for volume binding."""
    spec, annotations = volume.get("spec") or {}, volume["metadata"].get("annotations") or {}
    return VolumeRecord(
        *identity(volume),
        volume=project_volume(volume),
        phase=(volume.get("status") or {}).get("phase") or "",
        policy=spec.get("persistentVolumeReclaimPolicy") or "Retain",
        capacity=(spec.get("capacity") or {}).get("storage") or "0",
        deleting="deletionTimestamp" in volume["metadata"],
        provisioner=annotations.get(PROVISIONED_BY, ""),
        chosen=BOUND_BY_CONTROLLER in annotations,
        disk=network_disk(spec),
    )


def class_record(storage_class: Object) -> ClassRecord:
    """Build a StorageClass's cache record for provisioning."""
    policy = storage_class.get("reclaimPolicy") or "Delete"
    options = bool(storage_class.get("parameters") or storage_class.get("mountOptions"))
    kind = (storage_class["metadata"].get("annotations") or {}).get(SIMULATED_VOLUMES)
    projected = project_class(storage_class)
    return ClassRecord(*identity(storage_class), projected, policy, options, kind)
