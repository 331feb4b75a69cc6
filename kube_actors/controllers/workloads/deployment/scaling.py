"""Deployment scaling: resizes ReplicaSets and emits the events.

A replica change is spread proportionally over the existing sets. Annotations record the scale each
set was sized for, which distinguishes scaling from a rollout.
"""

from typing import Any

from kube_actors.controllers.loop import Effect, Emit, Patch, reference_to
from kube_actors.controllers.workloads.deployment import replicasets, rollout
from kube_actors.controllers.workloads.deployment.replicasets import RevisionRecord
from kube_actors.controllers.workloads.deployment.rollout import Strategy
from kube_actors.controllers.workloads.deployment.rollout_state import RolloutState


def scale_changed(situation: RolloutState) -> bool:
    """Check whether a non-empty ReplicaSet was sized for a different ``spec.replicas``."""
    wanted = str(situation.plan.replicas)
    return any(
        replicaset.replicas > 0
        and replicaset.annotations.get(replicasets.DESIRED_REPLICAS, wanted) != wanted
        for replicaset in situation.everything
    )


def resize(
    situation: RolloutState, replicaset: RevisionRecord, replicas: int
) -> tuple[Effect, ...]:
    """Return the patch and event that resize a ReplicaSet, or () if it is up to date."""
    annotations = replicasets.scale_annotations(situation.plan)
    same = all(replicaset.annotations.get(key) == text for key, text in annotations.items())
    if replicaset.replicas == replicas and same:
        return ()
    body: dict[str, Any] = {"metadata": {**replicaset.guard, "annotations": annotations}}
    if replicaset.replicas == replicas:
        return (Patch("ReplicaSet", replicaset.namespace, replicaset.name, body),)
    body["spec"] = {"replicas": replicas}
    patch = Patch("ReplicaSet", replicaset.namespace, replicaset.name, body)
    return (patch, scaled_event(situation, replicaset.name, replicaset.replicas, replicas))


def scaled_event(situation: RolloutState, name: str, before: int, after: int) -> Emit:
    """Return the ``ScalingReplicaSet`` event for a resize."""
    direction = "up" if after > before else "down"
    text = f"Scaled {direction} replica set {name} from {before} to {after}"
    return Emit(reference_to(situation.deployment), "ScalingReplicaSet", text)


def scale_effects(situation: RolloutState) -> list[Effect]:
    """Scale the ReplicaSets to ``spec.replicas``, proportionally if several are active."""
    plan, new = situation.plan, situation.new
    active = [replicaset for replicaset in situation.everything if replicaset.replicas > 0]
    if len(active) <= 1:
        only = (
            active[0]
            if active
            else new
            or max(situation.old, key=lambda replicaset: replicaset.created_s, default=None)
        )
        return [] if only is None else list(resize(situation, only, plan.replicas))
    if (new is not None and _saturated(new, plan)) or not plan.rolling:
        sizes = {replicaset.name: 0 for replicaset in active if replicaset is not new}
    else:
        reported = int((situation.deployment.get("status") or {}).get("replicas", 0))
        sizes = rollout.proportional(plan, [one.size for one in active], reported)
    return resize_all(situation, sizes)


def resize_all(situation: RolloutState, sizes: dict[str, int]) -> list[Effect]:
    """Resize the ReplicaSets that ``sizes`` names, the old ones first."""
    return [
        effect
        for replicaset in situation.everything
        if replicaset.name in sizes
        for effect in resize(situation, replicaset, sizes[replicaset.name])
    ]


def _saturated(new: RevisionRecord, plan: Strategy) -> bool:
    desired = new.annotations.get(replicasets.DESIRED_REPLICAS)
    return new.replicas == plan.replicas == new.available and desired == str(plan.replicas)
