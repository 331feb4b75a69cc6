"""Computes a PersistentVolume's phase and applies its reclaim policy once its claim is gone.

The functions are pure. Only volumes from the built-in provisioner are deleted here; others are left
to their provisioner. If nothing can apply the policy, the volume becomes Failed. Source:
``syncVolume`` in ``pkg/controller/volume/persistentvolume``.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api.storage import Claim
from kube_actors.controllers.loop import Delete, Effect, Emit, Look, Reference, Round
from kube_actors.controllers.storage.records import BOUND_BY_CONTROLLER, VolumeRecord

_KIND = "PersistentVolume"
_UNFOLLOWED = {
    "Delete": (
        "VolumeFailedDelete",
        "this volume was not created by a provisioner, so no provisioner can delete it",
    ),
    "Recycle": ("VolumeFailedRecycle", "No recycler plugin found for the volume!"),
}


@frozen
class VolumeState:
    """A volume and the claim in its ``claimRef``, if cached."""

    volume: VolumeRecord
    claim: Claim | None


def sync_volume(state: VolumeState, round_: Round) -> tuple[Effect, ...]:
    """Update a volume's phase, and reclaim it if its claim is gone."""
    record, wanted = state.volume, state.volume.volume.claimed
    if not wanted or not wanted[2]:
        return _in_phase(record, "Available")
    if state.claim is None:
        # Reclaiming may destroy data and the cache may be stale, so read the claim live first.
        (found,) = round_.need(Look("PersistentVolumeClaim", wanted[0], wanted[1]))
        there = found and found["metadata"]["uid"] == wanted[2]
        return _in_phase(record, "Bound") if there else _reclaimed(record)
    if state.claim.volume in ("", record.name):
        return _in_phase(record, "Bound")
    # The claim is bound to another volume, and that binding never changes.
    if record.provisioner and record.policy == "Delete":
        return _reclaimed(record)
    if record.chosen:
        metadata = {"annotations": {BOUND_BY_CONTROLLER: None}}
        return (record.patch(_KIND, metadata=metadata, spec={"claimRef": None}),)
    return (record.patch(_KIND, spec={"claimRef": {"uid": None}}),)


def _reclaimed(record: VolumeRecord) -> tuple[Effect, ...]:
    deleted = record.policy == "Delete" and record.provisioner
    if deleted and record.made_here and not record.deleting:
        return (Delete(_KIND, "", record.name, record.uid),)
    if deleted or record.policy not in _UNFOLLOWED:
        return _in_phase(record, "Released")
    reason, text = _UNFOLLOWED[record.policy]
    failed = _in_phase(record, "Failed", text)
    about = Reference("v1", _KIND, "", record.name, record.uid)
    return (*failed, Emit(about, reason, text, "Warning")) if failed else ()


def _in_phase(record: VolumeRecord, phase: str, message: str | None = None) -> tuple[Effect, ...]:
    if phase == record.phase:
        return ()
    status = {"phase": phase, "message": message}
    return (record.patch(_KIND, "status", any_version=True, status=status),)
