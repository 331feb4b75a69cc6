"""Scheduler cache of PersistentVolumeClaims, PersistentVolumes, CSI limits and capacity.

Like an assumed pod, a volume chosen for a claim counts as taken from the decision on, so that the
next pod is not given the same volume.
"""

from collections.abc import Iterator, Mapping

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.selectors import NOTHING, LabelSelector, from_label_selector
from kube_actors.api.storage import Claim, StorageClass, Volume, size_of
from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.pods.pod import PodInfo

Key = tuple[str, str]
Texts = tuple[str, ...]


def project_limits(csi_node: Object) -> tuple[str, dict[str, int]]:
    """Read from a storage.k8s.io/v1 CSINode how many volumes of each driver its node can attach."""
    return csi_node["metadata"]["name"], {
        driver["name"]: driver["allocatable"]["count"]
        for driver in (csi_node.get("spec") or {}).get("drivers") or ()
        if (driver.get("allocatable") or {}).get("count") is not None
    }


@frozen
class Capacity:
    """A cached CSIStorageCapacity, which limits the size of newly provisioned volumes.

    ``size`` is the largest volume, in bytes, of ``storage_class`` that can be provisioned for the
    nodes that match the selector ``nodes``.
    """

    key: Key
    storage_class: str
    nodes: LabelSelector
    size: int

    @property
    def index_key(self) -> tuple[tuple[str, Texts], Texts]:
        """The two-level key under which this capacity is indexed, to find it by a node's labels.

        The first level is the storage class and the label keys for which the node selector allows
        exactly one value. The second level is those values.
        """
        fixed = [each for each in self.nodes.demands if len(each.values) == 1]
        values = tuple(value for each in fixed for value in each.values)
        return (self.storage_class, tuple(each.key for each in fixed)), values


def project_capacity(obj: Object) -> Capacity:
    """Read a CSIStorageCapacity; without ``nodeTopology`` it matches no node."""
    metadata, topology = obj["metadata"], obj.get("nodeTopology")
    largest = obj.get("maximumVolumeSize") or obj.get("capacity") or "0"
    return Capacity(
        (metadata["namespace"], metadata["name"]),
        obj["storageClassName"],
        NOTHING if topology is None else from_label_selector(topology),
        size_of({"storage": largest}),
    )


def project_driver(csi_driver: Object) -> tuple[str, bool]:
    """Read from a CSIDriver whether it publishes its capacity."""
    return csi_driver["metadata"]["name"], bool(csi_driver["spec"].get("storageCapacity"))


class Storage:
    """The scheduler's cache of PVCs, PersistentVolumes, StorageClasses and CSI objects.

    ``claim_ref_counts`` counts, for each PVC, the bound or assumed pods that mount it. ``assumed``
    maps each volume that the scheduler has chosen to its PVC, until the API shows the binding.
    ``capacity_drivers`` holds the CSI drivers that publish their storage capacity. ``selected``
    has, for each PVC that awaits provisioning, the node of the assumed pods that mount it, by pod
    UID.
    """

    def __init__(self) -> None:
        self.assumed: dict[str, Key] = {}
        self.selected: dict[Key, dict[str, str]] = {}
        self.claims: dict[Key, Claim] = {}
        self.volumes: dict[str, Volume] = {}
        self.classes: dict[str, StorageClass] = {}
        self.limits: dict[str, dict[str, int]] = {}
        self.capacity_drivers: set[str] = set()
        self.claim_ref_counts: dict[Key, int] = {}
        self._volumes_by_reservation: dict[str, dict[str, Volume]] = {}
        # By class and the labels that a node must have, and then by the values of these.
        self._capacities: dict[tuple[str, Texts], dict[Texts, dict[Key, Capacity]]] = {}

    def set_capacity(self, old: Capacity | None, new: Capacity | None) -> None:
        """Add (``old`` is None), update or remove (``new`` is None) a CSIStorageCapacity."""
        if old is not None:
            kind, values = old.index_key
            remove_member(self._capacities[kind], values, old.key)
            if not self._capacities[kind]:
                del self._capacities[kind]
        if new is not None:
            kind, values = new.index_key
            self._capacities.setdefault(kind, {}).setdefault(values, {})[new.key] = new

    def set_volume(self, name: str, new: Volume | None) -> None:
        """Add, update or (with None) remove a volume."""
        if (old := self.volumes.pop(name, None)) is not None:
            remove_member(self._volumes_by_reservation, old.kept_for, name)
        if new is not None:
            self.volumes[name] = self._volumes_by_reservation.setdefault(new.kept_for, {})[name] = (
                new
            )
        if new is None or new.claimed:
            self.assumed.pop(name, None)

    def count(self, pod: PodInfo, change: int) -> None:
        """Update how many pods use each of this pod's PVCs, by ``change`` (1 or -1)."""
        for name in pod.volumes.claims:
            key = (pod.namespace, name)
            left = self.claim_ref_counts.get(key, 0) + change
            if left:
                self.claim_ref_counts[key] = left
            else:
                self.claim_ref_counts.pop(key, None)

    def has_capacity(self, claim: Claim, labels: Mapping[str, str]) -> bool:
        """Check whether a claim's provisioner has capacity for a node with these labels."""
        if self.classes[claim.storage_class].provisioner not in self.capacity_drivers:
            return True
        return any(
            each.size >= claim.size and each.nodes.matches(labels)
            for (storage_class, keys), places in self._capacities.items()
            if storage_class == claim.storage_class
            for each in places.get(tuple(labels.get(key, "") for key in keys), {}).values()
        )

    def selected_node(self, claim: Claim) -> str:
        """Return the node for which a claim is, or is about to be, provisioned; else ""."""
        assumed = self.selected.get((claim.namespace, claim.name), {})
        return claim.selected_node or next(iter(assumed.values()), "")

    def volume_of(self, claim: Claim) -> Volume | None:
        """Return the volume that a claim is bound to, if it exists."""
        return self.volumes.get(claim.volume) if claim.volume else None

    def available_volumes(self, claim: Claim) -> Iterator[Volume]:
        """Yield the available volumes that match a claim."""
        key = (claim.namespace, claim.name)
        for kept_for in ("/".join(key), ""):
            for volume in self._volumes_by_reservation.get(kept_for, {}).values():
                if self.assumed.get(volume.name, key) == key and volume.suits(claim):
                    yield volume
