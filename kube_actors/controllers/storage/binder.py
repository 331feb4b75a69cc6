"""PersistentVolume controller: binds claims, provisions local volumes and reclaims volumes.

A claim gets the volume it names, the one pre-bound to it, or the smallest that matches. For a
WaitForFirstConsumer class the scheduler chooses. The built-in provisioner creates a directory on
the selected node. The volume is written before the claim, so that no volume is bound to two claims.
Source: ``pkg/controller/volume/persistentvolume``.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.storage import (
    DISK_PROVISIONERS,
    NO_PROVISIONER,
    NODE_PROVISIONERS,
    PROVISIONED_BY,
    SIMULATED_PROVISIONER,
    capacity_of,
    smallest,
)
from kube_actors.controllers.loop import (
    Announce,
    Controller,
    Create,
    Effect,
    Emit,
    Look,
    Patch,
    Reference,
    Round,
    View,
    Watch,
    key_of,
    own_key,
    split_key,
)
from kube_actors.controllers.storage.reclaiming import VolumeState, sync_volume
from kube_actors.controllers.storage.records import (
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    PROVISIONER_ANNOTATIONS,
    ClaimRecord,
    ClassRecord,
    VolumeRecord,
    claim_record,
    class_record,
    volume_record,
)
from kube_actors.controllers.storage.simulated import (
    HOSTNAME,
    Location,
    affinity,
    location,
    volume_source,
)

DIRECTORY = "/claims"
"""Parent path of provisioned volumes, resolved inside the node's own directory."""
CLAIMS, VOLUMES, CLASSES = "persistentvolumeclaims", "persistentvolumes", "storageclasses"


@frozen
class ClaimState:
    """The input for binding one PVC: the claim, its candidate volumes and its storage class.

    ``named`` is the volume in the claim's ``volumeName``. If the claim names none, ``suiting``
    lists the volumes that match it. ``nodes`` is filled only for a simulated class.
    """

    claim: ClaimRecord
    named: VolumeRecord | None
    suiting: Sequence[VolumeRecord]
    storage_class: ClassRecord | None
    nodes: Sequence[Location] = ()


def _gather(view: View, key: str) -> ClaimState | VolumeState | None:
    namespace, name = split_key(key)
    if not namespace:
        volume: VolumeRecord | None = view.get(VOLUMES, "", name)
        if volume is None:
            return None
        wanted = volume.volume.claimed
        found = view.get(CLAIMS, wanted[0], wanted[1]) if wanted else None
        own = found.claim if found and volume.volume.is_kept_for(found.claim) else None
        return VolumeState(volume, own)
    claim: ClaimRecord | None = view.get(CLAIMS, namespace, name)
    if claim is None:
        return None
    claim_spec = claim.claim
    if claim_spec.volume:
        return ClaimState(claim, view.get(VOLUMES, "", claim_spec.volume), (), None)
    storage_class = (
        view.get(CLASSES, "", claim_spec.storage_class) if claim_spec.storage_class else None
    )
    offered = (*view.indexed(VOLUMES, "kept", key), *view.indexed(VOLUMES, "kept", ""))
    suiting = [record for record in offered if record.volume.suits(claim_spec)]
    is_simulated = storage_class is not None and storage_class.simulated is not None
    nodes = view.values("nodes") if is_simulated else ()
    return ClaimState(claim, None, suiting, storage_class, nodes)


def reconcile(state: ClaimState | VolumeState, round_: Round) -> tuple[Effect, ...]:
    """Bind or provision one claim, or sync one volume's phase."""
    if isinstance(state, VolumeState):
        return sync_volume(state, round_)
    record = state.claim
    claim = record.claim
    if record.phase in ("Bound", "Lost"):
        return _kept_bound(record, state.named, round_)
    if claim.deleting:
        return ()
    if claim.volume:
        return () if state.named is None else _named(record, state.named)
    made_for = [one for one in state.suiting if one.volume.claimed]
    found = state.storage_class
    waits = found is not None and found.storage_class.waits
    offered = made_for if waits else state.suiting
    volume = smallest((one.volume for one in offered), fewest_modes=True)
    if volume is not None:
        return _bound(record, next(one for one in state.suiting if one.volume is volume))
    if waits and not claim.selected_node:
        text = "waiting for first consumer to be created before binding"
        return (Emit(_reference(record), "WaitForFirstConsumer", text),)
    if not claim.storage_class:
        text = "no persistent volumes available for this claim and no storage class is set"
        return (Emit(_reference(record), "FailedBinding", text),)
    if found is None:
        text = f'storageclass.storage.k8s.io "{claim.storage_class}" not found'
    elif found.simulated is not None:
        return _simulated(record, found, state.nodes)
    elif found.storage_class.provisioner == NO_PROVISIONER:
        text = f"no volume plugin matched name: {NO_PROVISIONER}"
    else:
        return _provisioned(record, found)
    return (Emit(_reference(record), "ProvisioningFailed", text, "Warning"),)


def _named(record: ClaimRecord, named: VolumeRecord) -> tuple[Effect, ...]:
    """Bind a claim to the volume it names, if that is pre-bound to it, or free and matching."""
    volume = named.volume
    if volume.is_kept_for(record.claim):
        return _bound(record, named)
    if volume.claimed is not None:
        text = f'volume "{named.name}" already bound to a different claim.'
        return (Emit(_reference(record), "FailedBinding", text, "Warning"),)
    going = f'the volume is marked for deletion "{named.name}"'
    if why := going if named.deleting else volume.mismatch(record.claim):
        text = f'Cannot bind to requested volume "{named.name}": {why}'
        return (Emit(_reference(record), "VolumeMismatch", text, "Warning"),)
    return _bound(record, named)


def _kept_bound(
    record: ClaimRecord, named: VolumeRecord | None, round_: Round
) -> tuple[Effect, ...]:
    """Mark a claim Lost if its volume is gone or bound elsewhere; rebind it if that returns."""
    claim = record.claim
    if named is not None and named.volume.claimed in (
        None,
        (claim.namespace, claim.name, claim.uid),
    ):
        whole = record.phase == "Bound" and named.volume.claimed
        return _expanded(record, named) if whole else _bound(record, named)
    if record.phase == "Lost":
        return ()
    # The volume cache may be stale, so confirm with a live read before marking the claim Lost.
    (found,) = round_.need(Look("PersistentVolume", "", claim.volume))
    if found is None:
        reason_and_message = (
            "ClaimLost",
            "Bound claim has lost its PersistentVolume. Data on the volume is lost!",
        )
    elif (found["spec"].get("claimRef") or {}).get("uid", claim.uid) != claim.uid:
        reason_and_message = (
            "ClaimMisbound",
            "Two claims are bound to the same volume, this one is bound incorrectly",
        )
    else:
        return ()
    lost = _claim_status(record, {"phase": "Lost", "accessModes": None, "capacity": None})
    return (lost, Emit(_reference(record), *reason_and_message, "Warning"))


def _provisioned(record: ClaimRecord, found: ClassRecord) -> tuple[Effect, ...]:
    provisioner = found.storage_class.provisioner
    if provisioner not in NODE_PROVISIONERS:
        if record.provisioner != provisioner:
            body = {
                "metadata": {"annotations": dict.fromkeys(PROVISIONER_ANNOTATIONS, provisioner)}
            }
            return (Patch("PersistentVolumeClaim", record.namespace, record.name, body),)
        text = (
            "Waiting for a volume to be created either by the external provisioner"
            f" '{provisioner}' or manually by the system administrator. If volume creation is"
            " delayed, please verify that the provisioner is running and correctly registered."
        )
        return (Emit(_reference(record), "ExternalProvisioning", text),)
    claim = record.claim
    if record.source or claim.block or claim.attributes_class or claim.selector or found.options:
        text = (
            f"{provisioner} only creates empty directories, and supports no dataSource, Block "
            "mode, attributes class, selector, parameters or mountOptions"
        )
    elif not claim.selected_node:
        # Every node would make a directory of its own, and pods would not see each other's files.
        text = (
            f"{provisioner} makes a directory on one node: its class needs "
            "volumeBindingMode: WaitForFirstConsumer"
        )
    else:
        return (_create_volume(record, found, provisioner, _directory(record)),)
    return (Emit(_reference(record), "ProvisioningFailed", text, "Warning"),)


def _simulated(
    record: ClaimRecord, found: ClassRecord, nodes: Sequence[Location]
) -> tuple[Effect, ...]:
    try:
        source = volume_source(found.simulated or "", record.claim, found.storage_class, nodes)
    except ValueError as error:
        return (Emit(_reference(record), "ProvisioningFailed", str(error), "Warning"),)
    return (_create_volume(record, found, SIMULATED_PROVISIONER, source),)


def _expanded(record: ClaimRecord, volume: VolumeRecord) -> tuple[Effect, ...]:
    """Expand a claim to its requested size; a local volume only needs its capacity updated."""
    size = record.claim.size
    if size <= record.capacity or record.claim.deleting:
        return ()
    if not volume.made_here:
        text = "waiting for an external controller to expand this PVC"
        return (Emit(_reference(record), "ExternalExpanding", text),)
    if volume.provisioner in DISK_PROVISIONERS:
        text = f"{volume.provisioner} cannot expand a volume; create a larger claim"
        return (Emit(_reference(record), "VolumeResizeFailed", text, "Warning"),)
    if volume.volume.size < size:
        return (
            Patch("PersistentVolume", "", volume.name, {"spec": {"capacity": capacity_of(size)}}),
        )
    return (_claim_status(record, {"capacity": {"storage": volume.capacity}}),)


def _bound(record: ClaimRecord, volume: VolumeRecord) -> tuple[Effect, ...]:
    """Take the next binding step: volume, claim, claim status. Preconditions prevent races."""
    if volume.volume.claimed != (record.namespace, record.name, record.uid):
        metadata: Object = {"resourceVersion": volume.guard["resourceVersion"]}
        if volume.volume.claimed is None:
            metadata["annotations"] = {BOUND_BY_CONTROLLER: "yes"}
        body = {"metadata": metadata, "spec": {"claimRef": _reference(record).to_object()}}
        # The claim is reconciled again once the cache shows the volume bound to it.
        return (Patch("PersistentVolume", "", volume.name, body),)
    if not (record.claim.volume and record.completed):
        done = (BIND_COMPLETED,) if record.claim.volume else (BIND_COMPLETED, BOUND_BY_CONTROLLER)
        body = {
            "metadata": {"uid": record.uid, "annotations": dict.fromkeys(done, "yes")},
            "spec": {"volumeName": volume.name},
        }
        return (Patch("PersistentVolumeClaim", record.namespace, record.name, body),)
    status = {
        "phase": "Bound",
        "accessModes": list(volume.volume.modes),
        "capacity": {"storage": volume.capacity},
    }
    if volume.volume.attributes_class:
        status["currentVolumeAttributesClassName"] = volume.volume.attributes_class
    return (_claim_status(record, status),)


def _claim_status(record: ClaimRecord, status: Object) -> Patch:
    return record.patch("PersistentVolumeClaim", "status", any_version=True, status=status)


def _reference(record: ClaimRecord) -> Reference:
    return Reference("v1", "PersistentVolumeClaim", record.namespace, record.name, record.uid)


def _directory(record: ClaimRecord) -> Object:
    path = {"path": f"{DIRECTORY}/pvc-{record.uid}", "type": "DirectoryOrCreate"}
    return {"hostPath": path, **affinity(HOSTNAME, record.claim.selected_node)}


def _create_volume(
    record: ClaimRecord, storage_class: ClassRecord, provisioner: str, source: Object
) -> Create:
    claim = record.claim
    spec: dict[str, Any] = {
        "capacity": capacity_of(claim.size),
        "accessModes": list(claim.modes),
        "persistentVolumeReclaimPolicy": storage_class.policy,
        "storageClassName": claim.storage_class,
        "claimRef": _reference(record).to_object(),
        **source,
    }
    if claim.block:
        spec["volumeMode"] = "Block"
    if claim.attributes_class:
        spec["volumeAttributesClassName"] = claim.attributes_class
    metadata = {"name": f"pvc-{record.uid}", "annotations": {PROVISIONED_BY: provisioner}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}
    claim_key = f"{record.namespace}/{record.name}"
    text = f"Error creating provisioned PV object for claim {claim_key}: {{error}}"
    failed = Announce(_reference(record), "", "", "ProvisioningFailed", text)
    return Create(volume, failed, exists_ok=True)


def _keys_of_volume(
    view: View, old: VolumeRecord | None, new: VolumeRecord | None
) -> Iterable[str]:
    """Enqueue a volume and its claims; for a free volume, also every unbound claim."""
    record = new or old
    assert record is not None
    yield record.name
    yield from (key_of(one.namespace, one.name) for one in view.indexed(CLAIMS, "of", record.name))
    claimed = record.volume.claimed
    if claimed:
        yield key_of(claimed[0], claimed[1])
    elif new is not None and (old is None or old.volume != new.volume):
        yield from (key_of(one.namespace, one.name) for one in view.indexed(CLAIMS, "open", "yes"))


def _keys_of_claim(view: View, old: ClaimRecord | None, new: ClaimRecord | None) -> Iterable[str]:
    """Enqueue a claim and the volumes whose ``claimRef`` names it."""
    (key,) = own_key(view, old, new)
    return (key, *(one.name for one in view.indexed(VOLUMES, "kept", key)))


def _kept(record: VolumeRecord) -> Iterable[str]:
    return (record.volume.kept_for,)


def _of(record: ClaimRecord) -> Iterable[str]:
    return (record.claim.volume,) if record.claim.volume else ()


def _open(record: ClaimRecord) -> Iterable[str]:
    return ("yes",) if record.phase != "Bound" else ()


def _open_claims(view: View, _old: Any, _new: Any) -> Iterable[str]:
    return [key_of(one.namespace, one.name) for one in view.indexed(CLAIMS, "open", "yes")]


VOLUME_BINDER: Controller[ClaimState | VolumeState] = Controller(
    name="persistentvolume-binder",
    source="persistentvolume-controller",
    account="persistent-volume-binder",
    watches=(
        Watch(
            CLAIMS, claim_record, _keys_of_claim, indexes={"open": _open, "of": _of}, updated=True
        ),
        Watch(VOLUMES, volume_record, _keys_of_volume, indexes={"kept": _kept}, updated=True),
        Watch(CLASSES, class_record, _open_claims),
        Watch("nodes", location, _open_claims, lazy=True),
    ),
    gather=_gather,
    reconcile=reconcile,
)
