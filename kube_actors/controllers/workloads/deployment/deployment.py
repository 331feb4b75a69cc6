"""Deployment controller: rolls out pod templates through ReplicaSets.

Each reconcile takes at most one step: adopt, create the new ReplicaSet, apply a replica change,
scale up, or scale down. The resulting event triggers the next reconcile. A rollout therefore
survives a controller crash, and ``maxSurge`` and ``maxUnavailable`` hold at every step. Rollback,
restart and resume are only template or flag changes. No pods are watched: each ReplicaSet's status
counts its active and terminating pods.
"""

from collections.abc import Sequence

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Controller,
    Delete,
    Effect,
    RequeueAfter,
    Round,
    View,
    Watch,
    independent,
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
    workload,
    workload_selector,
)
from kube_actors.controllers.objects.statuses import write_status
from kube_actors.controllers.workloads.deployment import rollout
from kube_actors.controllers.workloads.deployment import status as statuses
from kube_actors.controllers.workloads.deployment.new_replicaset import make_new, revision_effects
from kube_actors.controllers.workloads.deployment.replicasets import RevisionRecord, revision_record
from kube_actors.controllers.workloads.deployment.rollout_state import RolloutState, survey
from kube_actors.controllers.workloads.deployment.scaling import (
    resize,
    resize_all,
    scale_changed,
    scale_effects,
)


@frozen
class DeploymentState:
    """A Deployment, the ReplicaSets it controls, and the orphaned ones in its namespace."""

    deployment: Object
    owned: Sequence[RevisionRecord] = ()
    orphans: Sequence[RevisionRecord] = ()


def gather(view: View, key: str) -> DeploymentState | None:
    """Collect a Deployment, its ReplicaSets and the orphans it could adopt."""
    deployment = workload(view, "deployments", key)
    if deployment is None:
        return None
    return DeploymentState(
        deployment,
        tuple(view.indexed("replicasets", "owner_uid", deployment["metadata"]["uid"])),
        tuple(view.indexed("replicasets", "orphan", split_key(key)[0])),
    )


def reconcile(state: DeploymentState, round_: Round) -> tuple[Effect, ...]:
    """Take the next rollout step of a Deployment and write its status."""
    deployment = state.deployment
    selector = workload_selector(deployment["spec"].get("selector"))
    if selector is None:
        return ()
    if deployment["metadata"].get("deletionTimestamp"):
        situation = survey(deployment, state.owned)
        return write_status(deployment, statuses.base_status(situation, round_))
    owner, owned = reference_to(deployment), state.owned
    claims = claim("ReplicaSet", owner, selector, owned, state.orphans, round_)
    if claims:
        return claims
    situation = survey(deployment, state.owned)
    paused = statuses.paused_condition(deployment, round_)
    if paused is not None:
        status = dict(deployment.get("status") or {})
        status["conditions"] = statuses.put_condition(status.get("conditions") or (), paused)
        return write_status(deployment, status)
    if deployment["spec"].get("paused") or scale_changed(situation):
        return _scale(situation, round_)
    if situation.plan.rolling:
        return _rolling_update(situation, round_)
    return _recreate(situation, round_)


def _write_rollout(situation: RolloutState, round_: Round) -> tuple[Effect, ...]:
    status = statuses.rollout_status(situation, round_)
    after_s = statuses.recheck_after_s(situation.deployment, status, round_)
    later = () if after_s is None else (RequeueAfter(after_s),)
    return (*write_status(situation.deployment, status), *later)


def _scale(situation: RolloutState, round_: Round) -> tuple[Effect, ...]:
    """Resize the existing ReplicaSets to a changed replica count, without rolling out."""
    effects = [
        *revision_effects(situation, round_),
        *scale_effects(situation),
    ]
    if effects:
        return tuple(effects)
    status = write_status(situation.deployment, statuses.base_status(situation, round_))
    return independent(*_clean_up(situation), status)


def _rolling_update(situation: RolloutState, round_: Round) -> tuple[Effect, ...]:
    new = situation.new
    if new is None:
        return make_new(situation, round_)
    numbered = revision_effects(situation, round_)
    if numbered:
        return tuple(numbered)
    old_sizes = [one.size for one in situation.old]
    status = _write_rollout(situation, round_)
    wanted = rollout.new_size(situation.plan, new.size, old_sizes)
    if wanted != new.replicas:
        return (*resize(situation, new, wanted), *status)
    smaller = rollout.scale_down_old(situation.plan, new.size, old_sizes)
    if smaller:
        return (*resize_all(situation, smaller), *status)
    return independent(*_clean_up(situation), status)


def _recreate(situation: RolloutState, round_: Round) -> tuple[Effect, ...]:
    """Stop every old pod, wait until none is left, then start the new ones."""
    status = _write_rollout(situation, round_)
    shrink = resize_all(situation, {one.name: 0 for one in situation.old if one.replicas > 0})
    if shrink:
        return (*shrink, *status)
    if any(_has_pods(one) for one in situation.old):
        return status
    if situation.new is None:
        return make_new(situation, round_)
    numbered = revision_effects(situation, round_)
    if numbered:
        return tuple(numbered)
    if situation.new.replicas != situation.plan.replicas:
        return (*resize(situation, situation.new, situation.plan.replicas), *status)
    return independent(*_clean_up(situation), status)


def _has_pods(replicaset: RevisionRecord) -> bool:
    """Check whether a ReplicaSet has pods, even terminating; assume so if its status is stale."""
    terminating = int(replicaset.status.get("terminatingReplicas", 0))
    return not replicaset.observed or replicaset.actual > 0 or terminating > 0


def _clean_up(situation: RolloutState) -> tuple[list[Effect], ...]:
    """Delete the oldest empty ReplicaSets beyond the history limit, in independent branches.

    Nothing is deleted during a rollout, which may still need to be undone.
    """
    deployment = situation.deployment
    counts = statuses.counts(situation)
    if not deployment["spec"].get("paused") and not statuses.is_complete(deployment, counts):
        return ()
    limit = deployment["spec"].get("revisionHistoryLimit", 10)
    alive = [one for one in situation.old if not one.deleting]
    surplus = len(alive) - limit
    if surplus <= 0:
        return ()
    ordered = sorted(alive, key=lambda one: (one.revision, one.created_s, one.name))
    return tuple(
        [Delete("ReplicaSet", one.namespace, one.name, one.uid)]
        for one in ordered[:surplus]
        if one.replicas == 0 and one.actual == 0 and one.observed
    )


def _orphan_index_keys(replicaset: RevisionRecord) -> tuple[str, ...]:
    return () if replicaset.owner_uid or replicaset.deleting else (replicaset.namespace,)


DEPLOYMENT: Controller[DeploymentState] = Controller(
    name="deployment",
    account="deployment-controller",
    watches=(
        Watch("deployments", claimant, own_key, BY_CLAIMANT, updated=True),
        Watch(
            "replicasets",
            revision_record,
            claimant_keys("deployments"),
            {**BY_OWNER, "orphan": _orphan_index_keys},
        ),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="deployments",
    workers=5,
)
