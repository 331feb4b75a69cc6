"""Gives claims their volumes, makes local ones, and lets volumes go whose claim is gone.

A claim gets the volume that it names, or that is kept for it, or the smallest that suits; of a
class that waits for its first consumer the scheduler chooses. Of a class whose provisioner is ours,
a directory is made on the node that was chosen. Both sides are written, the volume first, so that
no volume can be two claims'. Source: ``pkg/controller/volume/persistentvolume``.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from attrs import frozen

from kube_actors.api import Object
from kube_actors.api.storage import (
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    capacity_of,
    smallest,
)
from kube_actors.controllers.loop import (
    Controller,
    Create,
    Delete,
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
from kube_actors.controllers.storage.records import (
    PROVISIONER_ASKED,
    ClaimRecord,
    ClassRecord,
    VolumeRecord,
    claim_record,
    class_record,
    volume_record,
)

DIRECTORY = "/claims"
"""Below the directory of the node that has the volume, which no controller knows."""
BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
BIND_COMPLETED = "pv.kubernetes.io/bind-completed"
CLAIMS, VOLUMES, CLASSES = "persistentvolumeclaims", "persistentvolumes", "storageclasses"


@frozen
class Wanting:
    """A claim, the volume it names, and else those that suit it."""

    claim: ClaimRecord
    named: VolumeRecord | None
    suiting: Sequence[VolumeRecord]
    storage_class: ClassRecord | None


@frozen
class Offered:
    """A volume, and whether the claim it is kept for is there."""

    volume: VolumeRecord
    claimed: bool


def _gather(view: View, key: str) -> Wanting | Offered | None:
    namespace, name = split_key(key)
    if not namespace:
        volume: VolumeRecord | None = view.get(VOLUMES, "", name)
        if volume is None:
            return None
        wanted = volume.volume.claimed
        found = view.get(CLAIMS, wanted[0], wanted[1]) if wanted else None
        same = found is not None and wanted is not None and wanted[2] in ("", found.uid)
        return Offered(volume, same)
    claim: ClaimRecord | None = view.get(CLAIMS, namespace, name)
    if claim is None:
        return None
    asked = claim.claim
    if asked.volume:
        return Wanting(claim, view.get(VOLUMES, "", asked.volume), (), None)
    storage_class = view.get(CLASSES, "", asked.storage_class) if asked.storage_class else None
    offered = (*view.indexed(VOLUMES, "kept", key), *view.indexed(VOLUMES, "kept", ""))
    suiting = [record for record in offered if record.volume.suits(asked)]
    return Wanting(claim, None, suiting, storage_class)


def reconcile(state: Wanting | Offered, round_: Round) -> tuple[Effect, ...]:
    """Decide about one claim or one volume."""
    if isinstance(state, Offered):
        return _volume(state, round_)
    record = state.claim
    claim = record.claim
    if claim.deleting or record.phase in ("Bound", "Lost"):
        if record.phase != "Bound":
            return ()
        if state.named is not None:
            return _expanded(record, state.named)
        # The view of volumes may be behind: a claim is not lost for that.
        look = Look("PersistentVolume", "", claim.volume)
        if not round_.asked(look):
            return (look,)
        gone = round_.answers[look] is None
        return (_claim_status(record, {"phase": "Lost"}),) if gone else ()
    if claim.volume:
        if state.named is None or not _may_have(record, state.named):
            return ()
        return _bound(record, state.named)
    made_for = [one for one in state.suiting if one.volume.claimed]
    found = state.storage_class
    waits = found is not None and found.storage_class.waits
    volume = smallest(one.volume for one in (made_for if waits else state.suiting))
    if volume is not None:
        return _bound(record, next(one for one in state.suiting if one.volume is volume))
    if waits and not claim.selected_node:
        text = "waiting for first consumer to be created before binding"
        return (Emit(_reference(record), "WaitForFirstConsumer", text),)
    if found is None or found.storage_class.provisioner == NO_PROVISIONER:
        text = "no persistent volumes available for this claim and no storage class is set"
        return (Emit(_reference(record), "FailedBinding", text),)
    return _provisioned(record, found)


def _provisioned(record: ClaimRecord, found: ClassRecord) -> tuple[Effect, ...]:
    provisioner = found.storage_class.provisioner
    if provisioner != LOCAL_PROVISIONER:
        if record.provisioner != provisioner:
            body = {"metadata": {"annotations": dict.fromkeys(PROVISIONER_ASKED, provisioner)}}
            return (Patch("PersistentVolumeClaim", record.namespace, record.name, body),)
        text = (
            "Waiting for a volume to be created either by the external provisioner"
            f" '{provisioner}' or manually by the system administrator."
        )
        return (Emit(_reference(record), "ExternalProvisioning", text),)
    if record.source or record.claim.block or record.claim.attributes_class:
        text = (
            f"{provisioner} makes empty directories: no dataSource, Block mode or attributes class"
        )
        return (Emit(_reference(record), "ProvisioningFailed", text, "Warning"),)
    return (Create(_local_volume(record, found), exists_ok=True),)


def _expanded(record: ClaimRecord, volume: VolumeRecord) -> tuple[Effect, ...]:
    """Give a claim the more that it asks for: a directory is as large as it is said to be."""
    size = record.claim.size
    if size <= record.capacity or record.claim.deleting:
        return ()
    if not volume.made_here:
        text = "waiting for an external controller to expand this PVC"
        return (Emit(_reference(record), "ExternalExpanding", text),)
    if volume.volume.size < size:
        return (
            Patch("PersistentVolume", "", volume.name, {"spec": {"capacity": capacity_of(size)}}),
        )
    return (_claim_status(record, {"capacity": {"storage": volume.capacity}}),)


def _may_have(record: ClaimRecord, volume: VolumeRecord) -> bool:
    wanted = volume.volume.claimed
    return wanted is None or (
        wanted[:2] == (record.namespace, record.name) and wanted[2] in ("", record.uid)
    )


def _bound(record: ClaimRecord, volume: VolumeRecord) -> tuple[Effect, ...]:
    """Write both sides; each is guarded, so that a volume given away since is not given twice."""
    if volume.volume.claimed != (record.namespace, record.name, record.uid):
        metadata = {"resourceVersion": volume.guard["resourceVersion"]}
        body = {"metadata": metadata, "spec": {"claimRef": _claim_reference(record)}}
        # The claim is asked about again once the volume is seen to be its own.
        return (Patch("PersistentVolume", "", volume.name, body),)
    if record.claim.volume != volume.name:
        body = {
            "metadata": {
                "uid": record.uid,
                "annotations": {BOUND_BY_CONTROLLER: "yes", BIND_COMPLETED: "yes"},
            },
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


def _volume(state: Offered, round_: Round) -> tuple[Effect, ...]:
    record, wanted = state.volume, state.volume.volume.claimed
    phase = "Bound" if state.claimed else "Available"
    if wanted and wanted[2] and not state.claimed:
        # Data may go with the volume, and the view of claims may be behind: they are asked for.
        look = Look("PersistentVolumeClaim", wanted[0], wanted[1])
        if not round_.asked(look):
            return (look,)
        found = round_.answers[look]
        phase = "Bound" if found and found["metadata"]["uid"] == wanted[2] else "Released"
    if (
        phase == "Released"
        and record.policy == "Delete"
        and record.made_here
        and not record.deleting
    ):
        return (Delete("PersistentVolume", "", record.name, record.uid),)
    if phase == record.phase:
        return ()
    body = {"metadata": {"uid": record.uid}, "status": {"phase": phase}}
    return (Patch("PersistentVolume", "", record.name, body, subresource="status", gone_ok=True),)


def _claim_status(record: ClaimRecord, status: Object) -> Patch:
    body = {"metadata": {"uid": record.uid}, "status": status}
    return Patch(
        "PersistentVolumeClaim",
        record.namespace,
        record.name,
        body,
        subresource="status",
        gone_ok=True,
    )


def _reference(record: ClaimRecord) -> Reference:
    return Reference("v1", "PersistentVolumeClaim", record.namespace, record.name, record.uid)


def _claim_reference(record: ClaimRecord) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "namespace": record.namespace,
        "name": record.name,
        "uid": record.uid,
    }


def _local_volume(record: ClaimRecord, storage_class: ClassRecord) -> Object:
    claim = record.claim
    spec: dict[str, Any] = {
        "capacity": capacity_of(claim.size),
        "accessModes": list(claim.modes),
        "persistentVolumeReclaimPolicy": storage_class.policy,
        "storageClassName": claim.storage_class,
        "claimRef": _claim_reference(record),
        "hostPath": {
            "path": f"{DIRECTORY}/pvc-{record.uid}",
            "type": "DirectoryOrCreate",
        },
    }
    if claim.selected_node:
        here = {
            "key": "kubernetes.io/hostname",
            "operator": "In",
            "values": [claim.selected_node],
        }
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}
    metadata = {"name": f"pvc-{record.uid}", "annotations": {PROVISIONED_BY: LOCAL_PROVISIONER}}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}


def _keys_of_volume(
    view: View, old: VolumeRecord | None, new: VolumeRecord | None
) -> Iterable[str]:
    """A volume concerns itself, its claim, and when it is free every claim that has none."""
    record = new or old
    assert record is not None
    yield record.name
    claimed = record.volume.claimed
    if claimed:
        yield key_of(claimed[0], claimed[1])
    elif new is not None and (old is None or old.volume != new.volume):
        yield from (key_of(one.namespace, one.name) for one in view.indexed(CLAIMS, "open", "yes"))


def _keys_of_claim(_view: View, old: ClaimRecord | None, new: ClaimRecord | None) -> Iterable[str]:
    yield from own_key(_view, old, new)
    yield from {one.claim.volume: None for one in (old, new) if one and one.claim.volume}


def _kept(record: VolumeRecord) -> Iterable[str]:
    return (record.volume.kept_for,)


def _open(record: ClaimRecord) -> Iterable[str]:
    return ("yes",) if record.phase != "Bound" else ()


def _open_claims(view: View, _old: Any, _new: Any) -> Iterable[str]:
    return [key_of(one.namespace, one.name) for one in view.indexed(CLAIMS, "open", "yes")]


VOLUME_BINDER: Controller[Wanting | Offered] = Controller(
    name="persistentvolume-binder",
    account="persistent-volume-binder",
    watches=(
        Watch(CLAIMS, claim_record, _keys_of_claim, indexes={"open": _open}, updated=True),
        Watch(VOLUMES, volume_record, _keys_of_volume, indexes={"kept": _kept}, updated=True),
        Watch(CLASSES, class_record, _open_claims),
    ),
    gather=_gather,
    reconcile=reconcile,
)
