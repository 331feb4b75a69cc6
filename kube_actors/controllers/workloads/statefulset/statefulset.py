"""The StatefulSet controller: records revisions, writes the status and manages pods.

A pod's name never belongs to two pods at once: a replacement waits until the old one is gone.
"""

from typing import Any

from kube_actors.controllers.loop import (
    Controller,
    Effect,
    Key,
    Round,
    View,
    Watch,
    independent,
    key_of,
    own_key,
    reference_to,
    split_key,
)
from kube_actors.controllers.objects.claims import claim
from kube_actors.controllers.objects.owners import (
    BY_CLAIMANT,
    BY_OWNER,
    claimant,
    claimant_keys,
    orphan_in,
    owner_keys,
    workload,
    workload_selector,
)
from kube_actors.controllers.objects.pods import availability_wait, pod_record
from kube_actors.controllers.objects.statuses import write_status
from kube_actors.controllers.workloads.controller_revisions import (
    forget_old,
    record_template,
    template_revision,
)
from kube_actors.controllers.workloads.statefulset.claims import (
    claim_failures,
    claim_names,
    hand_over,
)
from kube_actors.controllers.workloads.statefulset.plan import (
    DesiredState,
    StatefulState,
    VolumeClaim,
    make_plan,
    ordinal_of,
    revision_of,
    volume_claim,
)
from kube_actors.controllers.workloads.statefulset.steps import next_steps

REVISION_HASH = "controller.kubernetes.io/hash"


def reconcile(state: StatefulState, round_: Round) -> tuple[Effect, ...]:
    """Adopt pods, record the revision, write the status, and create, delete or update pods."""
    statefulset = state.statefulset
    spec, owner = statefulset["spec"], reference_to(statefulset)
    plan = make_plan(state, owner, round_.now_s)
    status = write_status(statefulset, _status(state, plan))
    if statefulset["metadata"].get("deletionTimestamp"):
        return independent(hand_over(state, plan), status)
    selector = workload_selector(spec.get("selector"))
    claims = claim("Pod", owner, selector, state.pods, state.orphans, round_)
    if claims:
        return claims
    used = frozenset({plan.current, plan.update, *map(revision_of, state.pods)})
    return (
        *record_template(statefulset, state.revisions, hash_label=REVISION_HASH),
        *claim_failures(plan, round_),
        *independent(
            status,
            (*hand_over(state, plan), *next_steps(state, plan)),
            forget_old(state.revisions, used, spec.get("revisionHistoryLimit", 10)),
        ),
        *availability_wait(state.pods, plan.min_ready_s, round_.now_s),
    )


def _status(state: StatefulState, plan: DesiredState) -> dict[str, Any]:
    staying = [pod for pod in state.pods if not pod.deleting]
    ready = [pod for pod in state.pods if pod.phase == "Running" and pod.ready]
    updated = sum(1 for pod in staying if revision_of(pod) == plan.update)
    wanted, current = plan.end - plan.first, plan.current
    if plan.rolling is not None and (updated, len(ready), len(state.pods)) == (wanted,) * 3:
        current = plan.update
    numbers = {
        "readyReplicas": len(ready),
        "currentReplicas": sum(1 for pod in staying if revision_of(pod) == current),
        "updatedReplicas": updated,
    }
    available = sum(1 for pod in ready if pod.available(plan.min_ready_s, plan.now_s))
    return {
        "replicas": len(state.pods),
        **{name: number for name, number in numbers.items() if number},
        "availableReplicas": available,
        "currentRevision": current,
        "updateRevision": plan.update,
        "observedGeneration": state.statefulset["metadata"].get("generation", 0),
        "collisionCount": 0,
    }


def gather(view: View, key: Key) -> StatefulState | None:
    """Collect a StatefulSet, its pods, their PVCs, and its ControllerRevisions."""
    statefulset = workload(view, "statefulsets", key)
    if statefulset is None:
        return None
    namespace, name = split_key(key)
    uid, spec = statefulset["metadata"]["uid"], statefulset["spec"]
    pods = view.indexed("pods", "owner_uid", uid)
    names = {pod.name for pod in pods}
    if spec.get("volumeClaimTemplates"):
        first = (spec.get("ordinals") or {}).get("start", 0)
        names |= {f"{name}-{first + place}" for place in range(spec.get("replicas", 1))}
    claims: dict[str, VolumeClaim] = {}
    for pod in sorted(names):
        for claim_name in claim_names(spec, pod).values():
            found = view.get("persistentvolumeclaims", namespace, claim_name)
            if found is not None:
                claims[claim_name] = found
    orphans = view.indexed("pods", "orphan", namespace)
    named = [one for one in orphans if one.name == f"{name}-{ordinal_of(one.name)}"]
    revisions = view.indexed("controllerrevisions", "owner_uid", uid)
    return StatefulState(statefulset, pods, revisions, claims, named)


def _claim_keys(view: View, old: VolumeClaim | None, new: VolumeClaim | None) -> list[Key]:
    """Enqueue the StatefulSets that match a PVC's name, ``<template>-<set>-<ordinal>``."""
    record = new if new is not None else old
    if old == new or record is None or ordinal_of(record.name) < 0:
        return []
    base = record.name.rpartition("-")[0]
    sets = view.indexed("statefulsets", "namespace", record.namespace)
    return [key_of(one.namespace, one.name) for one in sets if base.endswith(f"-{one.name}")]


STATEFULSET: Controller[StatefulState] = Controller(
    name="statefulset",
    account="statefulset-controller",
    watches=(
        Watch("statefulsets", claimant, own_key, BY_CLAIMANT, updated=True),
        Watch("pods", pod_record, claimant_keys("statefulsets"), {**BY_OWNER, "orphan": orphan_in}),
        Watch("controllerrevisions", template_revision, owner_keys("statefulsets"), BY_OWNER),
        Watch("persistentvolumeclaims", volume_claim, _claim_keys, updated=True),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="statefulsets",
    interval_s=0.05,
)
