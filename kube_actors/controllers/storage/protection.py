"""In-use protection: finalizers for PVCs, PVs and VolumeAttributesClasses.

A pod uses a claim from when it is scheduled until it is deleted; unscheduled pods do not count.
Before a claim's finalizer is removed, pods are listed live because the cache may be stale. Source:
``pkg/controller/volume/pvcprotection`` and ``pvprotection``.
"""

import sys
from collections.abc import Iterable

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.storage import attributes_classes
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Patch,
    Round,
    Survey,
    View,
    Watch,
    identity,
    key_of,
    own_key,
    split_key,
)
from kube_actors.controllers.objects.pods import FINISHED_PHASES

CLAIM, VOLUME = "PersistentVolumeClaim", "PersistentVolume"
CLAIM_FINALIZER, VOLUME_FINALIZER = "kubernetes.io/pvc-protection", "kubernetes.io/pv-protection"
CLAIM_FIELDS = ("persistentVolumeClaim", "ephemeral")
"""A pod without these fields uses no claim."""


@frozen
class Protected(CachedObject):
    """A cached PVC, PV or VolumeAttributesClass; ``bound`` means its phase is Bound."""

    deleting: bool
    finalizers: tuple[str, ...]
    bound: bool


@frozen
class ClaimingPod(CachedObject):
    """A cached pod and the names of the PVCs it uses."""

    claims: tuple[str, ...]


@frozen
class ProtectionState:
    """The input for reconciling a protection finalizer: a PVC, PV or VolumeAttributesClass.

    ``used`` is true if the cache shows that the object is still in use.
    """

    kind: str
    finalizer: str
    record: Protected
    used: bool


def protected(obj: Object) -> Protected:
    """Build the cache record of an object with a protection finalizer."""
    meta = obj["metadata"]
    return Protected(
        *identity(obj),
        deleting=bool(meta.get("deletionTimestamp")),
        finalizers=tuple(map(sys.intern, meta.get("finalizers") or ())),
        bound=(obj.get("status") or {}).get("phase") == "Bound",
    )


def claims_of(pod: Object) -> tuple[str, ...]:
    """Return the names of the claims that a pod uses now."""
    spec, name = pod.get("spec") or {}, pod["metadata"]["name"]
    if not spec.get("nodeName"):
        return ()
    over = (pod.get("status") or {}).get("phase") in FINISHED_PHASES
    found = []
    for volume in spec.get("volumes") or ():
        if volume.get("persistentVolumeClaim"):
            found.append(volume["persistentVolumeClaim"]["claimName"])
        elif volume.get("ephemeral") is not None and not over:
            found.append(f"{name}-{volume['name']}")
    return tuple(found)


def claiming_pod(pod: Object) -> ClaimingPod:
    """Build a pod's cache record with the PVCs it uses."""
    return ClaimingPod(*identity(pod), claims=claims_of(pod))


def _claim_keys(pod: ClaimingPod) -> Iterable[str]:
    return [key_of(pod.namespace, claim) for claim in pod.claims]


def _keys_of_pod(_view: View, old: ClaimingPod | None, new: ClaimingPod | None) -> Iterable[str]:
    """Enqueue the claims that a pod no longer uses."""
    kept = new.claims if new is not None else ()
    return [key for key in (_claim_keys(old) if old else ()) if split_key(key)[1] not in kept]


def reconcile(state: ProtectionState, round_: Round) -> tuple[Effect, ...]:
    """Add the protection finalizer, or remove it from a deleted, unused object."""
    record, finalizer = state.record, state.finalizer
    if not record.deleting:
        if finalizer in record.finalizers:
            return ()
        return (finalized(state, (*record.finalizers, finalizer)),)
    if finalizer not in record.finalizers or state.used:
        return ()
    if state.kind == CLAIM:
        (pods,) = round_.need(Survey("Pod", record.namespace))
        if any(record.name in claims_of(pod) for pod in pods):
            return ()
    return (finalized(state, tuple(each for each in record.finalizers if each != finalizer)),)


def finalized(state: ProtectionState, finalizers: tuple[str, ...]) -> Patch:
    """Return a patch that replaces the object's finalizers."""
    record = state.record
    body = {"metadata": {"finalizers": list(finalizers) or None}}
    return Patch(state.kind, record.namespace, record.name, body, gone_ok=True)


def _claim(view: View, key: str) -> ProtectionState | None:
    found = view.get("persistentvolumeclaims", *split_key(key))
    if found is None:
        return None
    return ProtectionState(CLAIM, CLAIM_FINALIZER, found, bool(view.indexed("pods", "claim", key)))


def _volume(view: View, key: str) -> ProtectionState | None:
    found = view.get("persistentvolumes", "", key)
    return None if found is None else ProtectionState(VOLUME, VOLUME_FINALIZER, found, found.bound)


@frozen
class Attributed(CachedObject):
    """A cached PVC or PV with the names of its current and pending VolumeAttributesClasses."""

    classes: tuple[str, ...]


def _attributed(obj: Object) -> Attributed:
    return Attributed(*identity(obj), attributes_classes(obj))


def _classes_left(_view: View, old: Attributed | None, new: Attributed | None) -> Iterable[str]:
    return old.classes if old is not None and old != new else ()


def _attributes_class(view: View, key: str) -> ProtectionState | None:
    found = view.get("volumeattributesclasses", "", key)
    used = any(view.count(kind, "class", key) for kind in _ATTRIBUTED)
    return (
        None
        if found is None
        else ProtectionState("VolumeAttributesClass", "kubernetes.io/vac-protection", found, used)
    )


_ATTRIBUTED = ("persistentvolumeclaims", "persistentvolumes")
VAC_PROTECTION: Controller[ProtectionState] = Controller(
    name="volumeattributesclass-protection",
    account="volumeattributesclass-protection-controller",
    watches=(
        Watch("volumeattributesclasses", protected, own_key, updated=True),
        *(
            Watch(kind, _attributed, _classes_left, {"class": lambda each: each.classes})
            for kind in _ATTRIBUTED
        ),
    ),
    gather=_attributes_class,
    reconcile=reconcile,
    idle_without="volumeattributesclasses",
)
PVC_PROTECTION: Controller[ProtectionState] = Controller(
    name="persistentvolumeclaim-protection",
    account="pvc-protection-controller",
    watches=(
        Watch("persistentvolumeclaims", protected, own_key, updated=True),
        Watch("pods", claiming_pod, _keys_of_pod, {"claim": _claim_keys}, with_fields=CLAIM_FIELDS),
    ),
    gather=_claim,
    reconcile=reconcile,
    idle_without="persistentvolumeclaims",
)
PV_PROTECTION: Controller[ProtectionState] = Controller(
    name="persistentvolume-protection",
    account="pv-protection-controller",
    watches=(Watch("persistentvolumes", protected, own_key, updated=True),),
    gather=_volume,
    reconcile=reconcile,
)
