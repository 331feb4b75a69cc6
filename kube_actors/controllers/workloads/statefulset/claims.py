"""StatefulSet PVCs: naming, creation and retention policy.

``persistentVolumeClaimRetentionPolicy`` is implemented with owner references and the garbage
collector: the set owns PVCs to be deleted with it, and a scaled-down pod owns those to be deleted
with it. Such a PVC must be gone before a pod of the same name is created again.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from kube_actors.api import Object, aggregate
from kube_actors.controllers.loop import (
    Announce,
    Create,
    Effect,
    Emit,
    OwnerReference,
    Patch,
    Reference,
    Round,
    independent,
)
from kube_actors.controllers.objects.pods import PodRecord
from kube_actors.controllers.workloads.statefulset.plan import (
    DesiredState,
    StatefulState,
    VolumeClaim,
    ordinal_of,
)


def claim_names(spec: Mapping[str, Any], pod: str) -> dict[str, str]:
    """Return a pod's PVC names, keyed by volume claim template name."""
    templates = spec.get("volumeClaimTemplates") or ()
    return {one["metadata"]["name"]: f"{one['metadata']['name']}-{pod}" for one in templates}


def must_wait(state: StatefulState, plan: DesiredState, name: str) -> bool:
    """Check whether pod ``name`` must wait for an old PVC of its own to be deleted."""
    found = (state.claims.get(claim) for claim in claim_names(plan.spec, name).values())
    return any(
        claim is not None and (claim.deleting or any(owner.kind == "Pod" for owner in claim.owners))
        for claim in found
    )


def missing_claims(state: StatefulState, plan: DesiredState, name: str) -> list[Effect]:
    """Return effects that create the missing PVCs of pod ``name``."""
    names = claim_names(plan.spec, name)
    labels = (plan.spec.get("selector") or {}).get("matchLabels") or {}
    made: list[Effect] = []
    for template in plan.spec.get("volumeClaimTemplates") or ():
        claim = names[template["metadata"]["name"]]
        if claim not in state.claims:
            text = f"create Claim {claim} Pod {name} in StatefulSet {plan.owner.name}"
            failed = f"{text.replace(' Pod ', ' for Pod ')} failed error: {{error}}"
            announcement = Announce(
                plan.owner, "SuccessfulCreate", f"{text} success", "FailedCreate", failed
            )
            made.append(Create(_claim(template, claim, plan, labels), announcement, exists_ok=True))
    return [*independent(*([each] for each in made))]


def claim_failures(plan: DesiredState, round_: Round) -> Iterator[Emit]:
    """Yield a FailedCreate event for each pod whose PVCs the last reconcile failed to create."""
    errors: dict[str, list[str]] = {}
    for each in round_.failures("create", kind="PersistentVolumeClaim"):
        pod = f"{plan.owner.name}-{ordinal_of(each.name)}"
        errors.setdefault(pod, []).append(f"failed to create PVC {each.name}: {each.message}")
    for pod, messages in errors.items():
        text = f"create Pod {pod} in StatefulSet {plan.owner.name} failed error: "
        yield Emit(plan.owner, "FailedCreate", text + aggregate(messages), "Warning")


def _claim(
    template: Mapping[str, Any], name: str, plan: DesiredState, labels: Mapping[str, str]
) -> Object:
    theirs = template.get("metadata") or {}
    meta = {**theirs, "name": name, "namespace": plan.owner.namespace}
    meta["labels"] = {**(theirs.get("labels") or {}), **labels}
    if _goes_with_the_set(plan):
        meta["ownerReferences"] = [plan.owner.as_controller()]
    spec = template.get("spec") or {}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec}


def _policy(plan: DesiredState) -> Mapping[str, str]:
    return plan.spec.get("persistentVolumeClaimRetentionPolicy") or {}


def _goes_with_the_set(plan: DesiredState) -> bool:
    return _policy(plan).get("whenDeleted") == "Delete"


def hand_over(state: StatefulState, plan: DesiredState) -> Iterator[Effect]:
    """Update the claims' owner references to match the retention policy."""
    for pod in state.pods:
        inside = plan.first <= ordinal_of(pod.name) < plan.end
        owner: Reference | None = plan.owner if _goes_with_the_set(plan) else None
        if not inside and _policy(plan).get("whenScaled") == "Delete":
            owner = pod.reference
        for name in claim_names(plan.spec, pod.name).values():
            claim = state.claims.get(name)
            if claim is not None and not claim.deleting:
                yield from _given(claim, owner, plan, pod)


def _given(
    claim: VolumeClaim, owner: Reference | None, plan: DesiredState, pod: PodRecord
) -> Iterator[Patch]:
    ours = [one for one in claim.owners if one.uid in (plan.owner.uid, pod.uid)]
    others = [one for one in claim.owners if one not in ours]
    if any(one.controller for one in others):
        owner = None  # An object has one controller at most, and this one decides about the claim.
    wanted = [] if owner is None else [(owner.uid, True)]
    if [(one.uid, one.controller) for one in ours] == wanted:
        return
    kept = [_as_written(one) for one in others]
    owners = kept if owner is None else [*kept, owner.as_controller()]
    yield claim.patch("PersistentVolumeClaim", metadata={"ownerReferences": owners})


def _as_written(owner: OwnerReference) -> Object:
    names = {"apiVersion": owner.api_version, "kind": owner.kind, "name": owner.name}
    flags = {"controller": owner.controller, "blockOwnerDeletion": owner.block_owner_deletion}
    return {**names, "uid": owner.uid, **{name: True for name, is_set in flags.items() if is_set}}
