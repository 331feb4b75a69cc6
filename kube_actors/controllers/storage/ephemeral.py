"""Generic ephemeral volume controller: creates the PVCs of a pod's volumes (KEP-1698).

The pod owns the claim, so the garbage collector deletes it. An existing claim of that name with
another owner is left alone and reported in an event; the pod waits.
"""

from collections.abc import Iterable
from typing import Any

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    Announce,
    CachedObject,
    Controller,
    Create,
    Effect,
    Emit,
    Reference,
    Round,
    View,
    Watch,
    controller_uid,
    identity,
    key_of,
    own_key,
    split_key,
)


@frozen
class EphemeralPod(CachedObject):
    """A cached pod; ``templates`` holds (PVC name, template as JSON) per ephemeral volume."""

    templates: tuple[tuple[str, bytes], ...]
    deleting: bool


@frozen
class OwnedClaim(CachedObject):
    """A cached PVC and the UID of its controlling owner."""

    owner: str


@frozen
class PodClaims:
    """The input for creating the PVCs of one pod's ephemeral volumes.

    ``owners`` has one entry per volume: the UID of its PVC's controlling owner, or None if the PVC
    does not exist.
    """

    pod: EphemeralPod
    owners: tuple[str | None, ...]


def ephemeral_pod(pod: Object) -> EphemeralPod:
    """Build a pod's cache record with its ephemeral volume templates."""
    name = pod["metadata"]["name"]
    templates = tuple(
        (f"{name}-{volume['name']}", kept_json(volume["ephemeral"]["volumeClaimTemplate"]))
        for volume in (pod.get("spec") or {}).get("volumes") or ()
        if volume.get("ephemeral") is not None
    )
    return EphemeralPod(*identity(pod), templates, "deletionTimestamp" in pod["metadata"])


def owned_claim(claim: Object) -> OwnedClaim:
    """Build a PVC's cache record with its controlling owner."""
    return OwnedClaim(*identity(claim), controller_uid(claim))


def _gather(view: View, key: str) -> PodClaims | None:
    pod: EphemeralPod | None = view.get("pods", *split_key(key))
    if pod is None or pod.deleting or not pod.templates:
        return None
    claims = [view.get("persistentvolumeclaims", pod.namespace, name) for name, _ in pod.templates]
    return PodClaims(pod, tuple(claim and claim.owner for claim in claims))


def reconcile(state: PodClaims, round_: Round) -> tuple[Effect, ...]:
    """Create a pod's missing ephemeral PVCs, and report those with another owner."""
    pod = state.pod
    about = Reference("v1", "Pod", pod.namespace, pod.name, pod.uid)
    effects: list[Effect] = []
    for (name, template), owner in zip(pod.templates, state.owners, strict=True):
        volume = f"ephemeral volume {name.removeprefix(f'{pod.name}-')}"
        if owner is None:
            text = f"{volume}: create PVC {name}: {{error}}"
            failed = Announce(about, failed_reason="FailedBinding", failed_message=text)
            effects.append(Create(_claim(pod, name, orjson.loads(template)), failed))
        elif owner != pod.uid:
            whole = f"{pod.namespace}/{name}"
            text = f"{volume}: PVC {whole} was not created for pod {pod.namespace}/{pod.name}"
            effects.append(Emit(about, "FailedBinding", f"{text} (pod is not owner)", "Warning"))
    return tuple(effects)


def _claim(pod: EphemeralPod, name: str, template: Object) -> Object:
    given = template.get("metadata") or {}
    owner = Reference("v1", "Pod", pod.namespace, pod.name, pod.uid).as_controller()
    metadata = {
        "name": name,
        "namespace": pod.namespace,
        "ownerReferences": [owner],
        **{key: given[key] for key in ("labels", "annotations") if given.get(key)},
    }
    kind = {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
    return {**kind, "metadata": metadata, "spec": template["spec"]}


def _keys_of_claim(_view: View, old: Any, new: Any) -> Iterable[str]:
    """Enqueue the pod of a deleted PVC, so that the PVC is recreated."""
    if new is not None:
        return ()
    return [
        key_of(pod.namespace, pod.name)
        for pod in _view.indexed("pods", "claim", key_of(old.namespace, old.name))
    ]


def _claims(pod: EphemeralPod) -> Iterable[str]:
    return [key_of(pod.namespace, name) for name, _ in pod.templates]


EPHEMERAL_VOLUMES: Controller[PodClaims] = Controller(
    name="ephemeral-volume",
    source="ephemeral_volume",
    account="ephemeral-volume-controller",
    watches=(
        Watch("pods", ephemeral_pod, own_key, {"claim": _claims}, with_fields=("ephemeral",)),
        Watch("persistentvolumeclaims", owned_claim, _keys_of_claim),
    ),
    gather=_gather,
    reconcile=reconcile,
)
