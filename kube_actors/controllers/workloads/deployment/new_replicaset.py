"""Creates a Deployment's new ReplicaSet and maintains its revision and annotations.

If another template already has the name, that is a hash collision: ``status.collisionCount`` is
incremented, and the next reconcile computes a different name.
"""

from typing import Any

from kube_actors.api import find_condition
from kube_actors.controllers.loop import Create, Effect, Emit, Patch, Round, reference_to
from kube_actors.controllers.objects.statuses import write_status
from kube_actors.controllers.workloads.deployment import replicasets, rollout
from kube_actors.controllers.workloads.deployment import status as statuses
from kube_actors.controllers.workloads.deployment.rollout_state import RolloutState
from kube_actors.controllers.workloads.deployment.scaling import scaled_event


def revision_effects(situation: RolloutState, round_: Round) -> list[Effect]:
    """Return the patches that update the revision annotations of a Deployment's rollout.

    The new ReplicaSet's revision and other annotations are updated first, then the Deployment's
    revision.
    """
    new, deployment = situation.new, situation.deployment
    if new is None:
        return []
    number = replicasets.next_revision(situation.old)
    wanted = replicasets.wanted_annotations(deployment, new.annotations, number)
    min_ready_s = deployment["spec"].get("minReadySeconds", 0)
    if wanted != new.annotations or new.min_ready_s != min_ready_s:
        body: dict[str, Any] = {"metadata": {**new.guard, "annotations": wanted}}
        if new.min_ready_s != min_ready_s:
            body["spec"] = {"minReadySeconds": min_ready_s}
        return [Patch("ReplicaSet", new.namespace, new.name, body)]
    status = dict(deployment.get("status") or {})
    known = find_condition(status.get("conditions"), "Progressing")
    if statuses.has_deadline(deployment) and known is None:
        found = ("True", "FoundNewReplicaSet", f'Found new replica set "{new.name}"')
        status["conditions"] = statuses.put_condition(
            status.get("conditions") or (), statuses.condition("Progressing", *found, round_)
        )
    return [*write_status(deployment, status, {replicasets.REVISION: str(new.revision)})]


def make_new(situation: RolloutState, round_: Round) -> tuple[Effect, ...]:
    """Create the ReplicaSet for the current template, as large as the strategy allows."""
    deployment, plan = situation.deployment, situation.plan
    number = replicasets.next_revision(situation.old)
    replicas = rollout.new_size(plan, None, [one.size for one in situation.old])
    replicaset = replicasets.new_replicaset(
        deployment, situation.digest, situation.collisions, number, replicas, plan
    )
    name = replicaset["metadata"]["name"]
    status = dict(deployment.get("status") or {})
    failure = round_.failure
    failed = failure is not None and failure.verb == "create" and failure.kind == "ReplicaSet"
    taken = any(one.name == name for one in situation.old)
    if taken or (failed and failure is not None and failure.reason == "AlreadyExists"):
        status["collisionCount"] = situation.collisions + 1
        return write_status(deployment, status)
    if statuses.has_deadline(deployment):
        condition_fields = ("True", "NewReplicaSetCreated", f'Created new replica set "{name}"')
        progress = statuses.condition("Progressing", *condition_fields, round_)
        if failed and failure is not None:
            progress = statuses.creation_failure(name, failure, round_)
        conditions = status.get("conditions") or ()
        status["conditions"] = statuses.put_condition(conditions, progress)
    create = Create(replicaset)
    if failed and failure is not None:
        # Write the status first, so that it reports a create that keeps failing.
        reported = statuses.creation_failure(name, failure, round_)
        event = Emit(reference_to(deployment), reported["reason"], reported["message"], "Warning")
        return (event, *write_status(deployment, status), create)
    scaled = (scaled_event(situation, name, 0, replicas),) if replicas else ()
    written = write_status(deployment, status, {replicasets.REVISION: str(number)})
    return (create, *scaled, *written)
