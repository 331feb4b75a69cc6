"""Cache records of claims, volumes and storage classes for the volume controller."""

from attrs import frozen

from kube_actors.api import Object
from kube_actors.api.storage import (
    LOCAL_PROVISIONER,
    PROVISIONED_BY,
    Claim,
    StorageClass,
    Volume,
    project_claim,
    project_class,
    project_volume,
    size_of,
)
from kube_actors.controllers.loop import Record, identity

PROVISIONER_ASKED = (
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
)
"""The annotations that external provisioners wait for."""
BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
BIND_COMPLETED = "pv.kubernetes.io/bind-completed"


@frozen
class ClaimRecord(Record):
    """A claim; ``phase`` and ``capacity`` (bytes) as its status says.

    ``provisioner`` is who was asked for its volume; ``source`` says that it is to be a copy,
    ``completed`` that its binding was.
    """

    claim: Claim
    phase: str
    capacity: int
    provisioner: str
    source: bool
    completed: bool


@frozen
class VolumeRecord(Record):
    """A volume; ``policy`` says what becomes of it once its claim is gone.

    ``provisioner`` made it and takes it away; ``chosen`` says that it was not kept for its claim by
    its maker, but given to it here.
    """

    volume: Volume
    phase: str
    policy: str
    capacity: str
    deleting: bool
    provisioner: str
    chosen: bool

    @property
    def made_here(self) -> bool:
        """Return whether its provisioner is our own."""
        return self.provisioner == LOCAL_PROVISIONER


@frozen
class ClassRecord(Record):
    """A storage class; ``policy`` is that of its volumes, ``options`` whether it gives any."""

    storage_class: StorageClass
    policy: str
    options: bool


def claim_record(claim: Object) -> ClaimRecord:
    """Cache what binding needs of a claim."""
    status, annotations = claim.get("status") or {}, claim["metadata"].get("annotations") or {}
    return ClaimRecord(
        *identity(claim),
        claim=project_claim(claim),
        phase=status.get("phase") or "",
        capacity=size_of(status.get("capacity")),
        provisioner=annotations.get(PROVISIONER_ASKED[0], ""),
        source="dataSourceRef" in claim.get("spec", {}),
        completed=BIND_COMPLETED in annotations,
    )


def volume_record(volume: Object) -> VolumeRecord:
    """Cache what binding needs of a volume."""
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
    )


def class_record(storage_class: Object) -> ClassRecord:
    """Cache what making volumes needs of a class."""
    policy = storage_class.get("reclaimPolicy") or "Delete"
    options = bool(storage_class.get("parameters") or storage_class.get("mountOptions"))
    return ClassRecord(*identity(storage_class), project_class(storage_class), policy, options)
